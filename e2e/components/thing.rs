//! A component whose spec contains its objects and its settings.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, Client, ResourceExt};
use kube_derive::CustomResource;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_component::dependent::ProvidedType;
use windlass_component::policy::{MissingNamespaces, Policies};
use windlass_component::reference::{
    ConfigMapKeyReference, ConfigMapReference, NotOnDeletion, Ref, Reference, Referrer,
    SecretKeyReference,
};
use windlass_component::{
    Component, ComponentStatus, Context, Controller, Error, Hook, Moment, Settings,
};
use windlass_status::Digest;

/// The prefix of labels, annotations and the finalizer.
pub(super) const RECONCILER: &str = "things.parts.example.com";

#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "parts.example.com",
    version = "v1",
    kind = "Thing",
    namespaced,
    status = "ThingStatus",
    schema = "disabled"
)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ThingSpec {
    /// The component's objects. `$(secret)` in them is replaced with the value that `secret` refers to.
    objects: Vec<Value>,
    /// The number of additional ConfigMaps.
    copies: usize,
    timeout_ms: Option<u64>,
    requeue_ms: Option<u64>,
    retry_ms: Option<u64>,
    reapply_ms: Option<u64>,
    /// Whether to skip creating missing namespaces.
    no_namespaces: bool,
    namespace: Option<String>,
    suspended: bool,
    /// Additional kinds of the group `parts.example.com` that the component provides.
    provides: Vec<String>,
    config: Option<ConfigMapKeyReference>,
    secret: Option<SecretKeyReference>,
    whole: Option<NotOnDeletion<ConfigMapReference>>,
    holder: Option<Ref<Holder>>,
    many: Vec<ConfigMapReference>,
    /// The error that the generator returns instead of objects.
    fails: Option<String>,
    /// The hook that fails, such as `PreReconcile`.
    stops_at: Option<String>,
}

#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub(super) struct ThingStatus {
    #[serde(flatten)]
    framework: ComponentStatus,
    /// A note that a hook sets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    note: Option<String>,
}

impl AsRef<ComponentStatus> for ThingStatus {
    fn as_ref(&self) -> &ComponentStatus {
        &self.framework
    }
}

impl AsMut<ComponentStatus> for ThingStatus {
    fn as_mut(&mut self) -> &mut ComponentStatus {
        &mut self.framework
    }
}

/// A reference to the holder of a Lease. An empty name means the component's name.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
pub(super) struct Holder {
    lease: String,
}

impl Reference for Holder {
    const KIND: &'static str = "Holder";
    type Content = String;

    fn load_for<'a>(
        &'a self,
        client: &'a Client,
        referrer: Referrer<'a>,
    ) -> BoxFuture<'a, Result<String, Error>> {
        async move {
            let leases: Api<Lease> = Api::namespaced(client.clone(), referrer.namespace());
            let thing = referrer.component::<Thing>();
            let own = thing.and_then(|thing| thing.metadata.name.as_deref());
            let name = match self.lease.as_str() {
                "" => own.unwrap_or_default(),
                name => name,
            };
            let lease = leases.get_opt(name).await;
            let lease = lease.map_err(|error| Error::retriable(error.to_string(), None))?;
            let holder = lease
                .and_then(|lease| lease.spec)
                .and_then(|spec| spec.holder_identity);
            holder.ok_or_else(|| Error::retriable("nobody holds it", Duration::from_millis(300)))
        }
        .boxed()
    }

    fn digest(content: &String) -> Digest {
        Digest::of_bytes(content.as_bytes())
    }
}

impl Component for Thing {
    fn settings(&self) -> Settings {
        let spec = &self.spec;
        let time = |millis: Option<u64>| millis.map(Duration::from_millis);
        let mut policies = Policies::default();
        policies.reapply = time(spec.reapply_ms).unwrap_or(policies.reapply);
        if spec.no_namespaces {
            policies.missing_namespaces = MissingNamespaces::DoNotCreate;
        }
        let provided = |kind: &String| ProvidedType {
            group: "parts.example.com".to_owned(),
            kind: kind.clone(),
        };
        Settings {
            namespace: spec.namespace.clone(),
            timeout: time(spec.timeout_ms),
            requeue: time(spec.requeue_ms),
            retry: time(spec.retry_ms),
            policies,
            managed_types: spec.provides.iter().map(provided).collect(),
            is_suspended: spec.suspended,
            ..Settings::default()
        }
    }
}

/// The calls of the generator and the hooks, by component. Each entry is the state that the generator saw, or the
/// hook's moment.
static ASKED: Mutex<Option<HashMap<String, Vec<String>>>> = Mutex::new(None);

fn note_asked(name: &str, what: String) {
    let mut all = ASKED.lock().unwrap_or_else(PoisonError::into_inner);
    let all = all.get_or_insert_default();
    all.entry(name.to_owned()).or_default().push(what);
}

/// The recorded calls for a component.
pub(super) fn asked(name: &str) -> Vec<String> {
    let all = ASKED.lock().unwrap_or_else(PoisonError::into_inner);
    let all = all.as_ref().and_then(|all| all.get(name).cloned());
    all.unwrap_or_default()
}

/// How often a component has been reconciled, with its references loaded and its finalizer in place.
pub(super) fn reconciles(name: &str) -> usize {
    let asked = asked(name);
    asked.iter().filter(|what| *what == "PreReconcile").count()
}

/// Forgets the components of an earlier fixture, which had the same names.
pub(super) fn forget_asked() {
    *ASKED.lock().unwrap_or_else(PoisonError::into_inner) = None;
}

fn objects(of: &Context<'_, Thing>) -> Result<Vec<Value>, Error> {
    let spec = &of.component.spec;
    let status = of.component.status.as_ref();
    let state = status.and_then(|status| status.framework.state);
    note_asked(
        &of.component.name_any(),
        state.map_or("none", |state| state.as_str()).to_owned(),
    );
    match spec.fails.as_deref().map(|text| text.split_once(": ")) {
        // Panics without printing a message.
        Some(Some(("panic", text))) => std::panic::resume_unwind(Box::new(text.to_owned())),
        Some(Some(("passing", text))) => return Err(Error::retriable(text, None)),
        Some(Some((_, text))) => return Err(Error::Failed(text.to_owned())),
        _ => {}
    }
    let mut text = json!(spec.objects).to_string();
    if let Some(secret) = &spec.secret {
        let value = String::from_utf8_lossy(of.loaded.secret_key(secret)?).into_owned();
        text = text.replace("$(secret)", &value);
    }
    if let Some(config) = &spec.config {
        text = text.replace("$(config)", of.loaded.config_map_key(config)?);
    }
    if let Some(holder) = &spec.holder {
        text = text.replace("$(holder)", of.loaded.content(holder)?);
    }
    let mut all: Vec<Value> = serde_json::from_str(&text).unwrap();
    let name = of.component.name_any();
    all.extend((0..spec.copies).map(|n| {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": format!("{name}-{n}")}})
    }));
    Ok(all)
}

fn hook(moment: Moment) -> Hook<Thing> {
    Arc::new(move |of, status| {
        async move {
            let moment = format!("{moment:?}");
            note_asked(&of.component.name_any(), moment.clone());
            if of.component.spec.stops_at.as_ref() == Some(&moment) {
                return Err(Error::retriable(
                    format!("stopped at {moment}"),
                    Duration::from_millis(200),
                ));
            }
            if moment == "PostReconcile" {
                status.note = Some("all is well".to_owned());
            }
            Ok(())
        }
        .boxed()
    })
}

/// The controller of the Things in a namespace.
pub(super) fn controller(client: Client, namespace: &str) -> Controller<Thing> {
    let all = [
        Moment::PostRead,
        Moment::PreReconcile,
        Moment::PostReconcile,
        Moment::PreDelete,
        Moment::PostDelete,
    ];
    let controller = Controller::new(RECONCILER, client, objects)
        .reference::<Holder>()
        .in_namespace(namespace);
    all.into_iter().fold(controller, |controller, moment| {
        controller.hook(moment, hook(moment))
    })
}
