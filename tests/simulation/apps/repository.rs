//! What Git has of the app `shop`, and what a tool makes of it.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use windlass_simulator::text;

use super::listed::{label_envelope, listing};
use super::{API, class_object, definition, rolling};
use crate::oracle::data::DISPOSABLE_DATA;
use crate::oracle::synced::{FLUX_NAME, FLUX_NAMESPACE, TRACKING_ID};
use crate::script::synced::{Files, Habit, SHOP, SyncedApp, Tool};
use crate::sharing::objects::claim_spec;

#[derive(Clone)]
pub(crate) struct Repository {
    pub app: SyncedApp,
    /// The tag of the image, which is also the number in the ConfigMap.
    pub revision: u64,
    pub placement: String,
    pub removed: BTreeSet<Files>,
    /// The placement has `whenToTakeOver: Always`.
    pub overwrites: bool,
}

fn object(version: &str, kind: &str, name: &str, mut rest: Value) -> Value {
    (rest["apiVersion"], rest["kind"]) = (json!(version), json!(kind));
    rest["metadata"] = json!({ "name": name, "namespace": SHOP });
    rest
}

pub(crate) fn namespace() -> Value {
    json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": SHOP } })
}

/// What a tenant of Flux has in its namespace, after the definitions.
fn flux_objects() -> [Value; 7] {
    let source = json!({ "spec": { "url": "https://git.example/apps", "secretRef": { "name": "git-auth" } } });
    let applier = json!({ "spec": { "sourceRef": { "kind": "GitRepository", "name": "apps" }, "prune": true,
        "decryption": { "provider": "sops", "secretRef": { "name": "sops-age" } } } });
    [
        definition(
            "source.toolkit.fluxcd.io",
            "GitRepository",
            "gitrepositories",
        ),
        definition(
            "kustomize.toolkit.fluxcd.io",
            "Kustomization",
            "kustomizations",
        ),
        namespace(),
        object("v1", "Secret", "git-auth", json!({})),
        object("v1", "Secret", "sops-age", json!({})),
        object(
            "source.toolkit.fluxcd.io/v1",
            "GitRepository",
            "apps",
            source,
        ),
        object(
            "kustomize.toolkit.fluxcd.io/v1",
            "Kustomization",
            SHOP,
            applier,
        ),
    ]
}

impl Repository {
    pub(crate) fn new(app: &SyncedApp) -> Self {
        Self {
            app: app.clone(),
            revision: 1,
            placement: SHOP.to_owned(),
            removed: BTreeSet::new(),
            overwrites: false,
        }
    }

    pub(crate) fn has(&self, files: Files) -> bool {
        !self.removed.contains(&files)
            && !self.removed.contains(&Files::All)
            && (files != Files::Kept || self.app.has(Habit::Kept))
    }

    fn is_tenant(&self) -> bool {
        self.app.tool == Tool::Flux && self.app.has(Habit::OwnObjects)
    }

    fn is_unmarked(&self) -> bool {
        self.app.tool == Tool::ArgoCd && self.app.has(Habit::Unmarked)
    }

    pub(crate) fn field_manager(&self) -> &'static str {
        match self.app.tool {
            _ if self.app.has(Habit::OtherManager) && !self.is_unmarked() => "deployer",
            Tool::ArgoCd => "argocd-controller",
            Tool::Flux => "kustomize-controller",
        }
    }

    /// Adds the tool's tracking marks.
    pub(crate) fn tracked(&self, mut object: Value) -> Value {
        if self.app.tool == Tool::Flux {
            let labels = &mut object["metadata"]["labels"];
            labels[FLUX_NAME] = json!(SHOP);
            labels[FLUX_NAMESPACE] = json!(if self.is_tenant() {
                SHOP
            } else {
                "flux-system"
            });
        } else if self.is_unmarked() {
            object["metadata"]["labels"]["app.kubernetes.io/instance"] = json!(SHOP);
        } else {
            let (group, _) = text(&object, "/apiVersion")
                .split_once('/')
                .unwrap_or_default();
            let (kind, name) = (text(&object, "/kind"), text(&object, "/metadata/name"));
            let id = format!("{SHOP}:{group}/{kind}:{SHOP}/{name}");
            object["metadata"]["annotations"][TRACKING_ID] = json!(id);
        }
        object
    }

    /// What an administrator creates on the hub before the first sync.
    pub(crate) fn prerequisites(&self) -> Vec<Value> {
        let mut all = Vec::from_iter(flux_objects().into_iter().filter(|_| self.is_tenant()));
        if self.app.has(Habit::AutoRuns) {
            all.push(class_object(
                SHOP,
                &json!({ "autoRun": { "strategyName": SHOP } }),
            ));
            all.push(json!({ "apiVersion": API, "kind": "ClusterStagedUpdateStrategy", "metadata": { "name": SHOP },
                "spec": { "stages": [{ "name": "all", "labelSelector": {} }] } }));
        }
        all
    }

    fn containers(&self) -> Value {
        json!([{ "name": "c", "image": format!("i:{}", self.revision) }])
    }

    pub(crate) fn deployment(&self) -> Value {
        let labels = json!({ "app": "app" });
        let spec = json!({ "spec": { "replicas": 1, "selector": { "matchLabels": labels },
            "template": { "metadata": { "labels": labels }, "spec": { "containers": self.containers() } } } });
        object("apps/v1", "Deployment", "app", spec)
    }

    pub(crate) fn hook(&self) -> Option<Value> {
        let pod = json!({ "restartPolicy": "Never", "containers": self.containers() });
        let mut job = object(
            "batch/v1",
            "Job",
            "migrate",
            json!({ "spec": { "template": { "spec": pod } } }),
        );
        job["metadata"]["annotations"] = json!({ "argocd.argoproj.io/hook": "PreSync" });
        (self.app.tool == Tool::ArgoCd && self.app.has(Habit::OwnObjects))
            .then(|| self.tracked(job))
    }

    pub(crate) fn config(&self) -> Value {
        let config = json!({ "data": { "version": self.revision.to_string() } });
        object("v1", "ConfigMap", "app", config)
    }

    /// The objects in the app's namespace.
    fn content(&self) -> Vec<Value> {
        let claim = json!({ "spec": claim_spec("standard") });
        let mut kept = object("v1", "ConfigMap", "kept", json!({}));
        kept["metadata"]["annotations"] = match self.app.tool {
            Tool::ArgoCd => {
                json!({ "argocd.argoproj.io/sync-options": "Prune=false,Delete=false" })
            }
            Tool::Flux => json!({ "kustomize.toolkit.fluxcd.io/prune": "disabled" }),
        };
        let all = [
            (Files::Config, self.config()),
            (Files::Kept, kept),
            (
                Files::Claim,
                object("v1", "PersistentVolumeClaim", "app", claim),
            ),
            (Files::All, self.deployment()),
        ];
        let all = all.into_iter();
        all.filter_map(|(files, it)| self.has(files).then_some(it))
            .collect()
    }

    /// An object with the placement's name and scope.
    fn scoped(&self, kind: &str, rest: Value) -> Value {
        let mut scoped = object(API, kind, &self.placement, rest);
        if !self.app.has(Habit::Namespaced) {
            scoped["kind"] = json!(format!("Cluster{kind}"));
            scoped["metadata"] = json!({ "name": self.placement });
        }
        scoped
    }

    fn envelope(&self) -> Value {
        let own = (!self.app.has(Habit::Namespaced)).then(namespace);
        let objects = own.into_iter().chain(self.content());
        let data = Value::from_iter(objects.enumerate().map(|(at, it)| (at.to_string(), it)));
        label_envelope(
            self.scoped("ResourceEnvelope", json!({ "data": data })),
            &self.placement,
        )
    }

    fn selectors(&self) -> Value {
        let all =
            |group: &str, kind: &str| json!({ "group": group, "version": "v1", "kind": kind });
        if self.app.has(Habit::Printed) {
            json!([listing(&[self.envelope()], &self.placement, None)])
        } else if self.app.has(Habit::Namespaced) {
            json!([
                all("apps", "Deployment"),
                all("batch", "Job"),
                all("", "ConfigMap"),
                all("", "Secret"),
                all("", "PersistentVolumeClaim")
            ])
        } else {
            json!([{ "group": "", "version": "v1", "kind": "Namespace", "name": SHOP }])
        }
    }

    pub(crate) fn placement_manifest(&self) -> Value {
        let spec = json!({ "spec": { "resourceSelectors": self.selectors(), "strategy": rolling(&json!(1)) } });
        let mut placement = self.scoped("ResourcePlacement", spec);
        if self.app.has(Habit::AutoRuns) {
            placement["metadata"]["annotations"]["windlass.dev/class"] = json!(SHOP);
        }
        if self.overwrites {
            placement["spec"]["strategy"]["applyStrategy"] = json!({ "whenToTakeOver": "Always" });
        }
        if self.app.has(Habit::Protected) {
            placement["metadata"]["annotations"]["windlass.dev/deletion-protection"] =
                json!("true");
        }
        if self.app.has(Habit::Disposable) {
            placement["metadata"]["annotations"][DISPOSABLE_DATA] = json!("true");
        }
        placement
    }

    /// What the tool applies, in its order.
    pub(crate) fn manifests(&self) -> Vec<Value> {
        if !self.has(Files::All) {
            return Vec::new();
        }
        let mut all = Vec::from_iter((!self.is_tenant()).then(namespace));
        match self.app.has(Habit::Printed) {
            true => all.push(self.envelope()),
            false => all.extend(self.content()),
        }
        all.extend(
            self.has(Files::Placement)
                .then(|| self.placement_manifest()),
        );
        all.into_iter().map(|it| self.tracked(it)).collect()
    }
}
