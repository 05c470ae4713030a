//! Keeps an app's Secrets out of Git: its files can have what creates them on the hub, where its placement selects them.

use serde_json::Value;
use windlass_api::registry::keys;
use windlass_api::text;
use windlass_files::located::LocatedManifest;
use windlass_objects::app_overrides::may_set_secret_values;
use windlass_objects::fields::{annotation, decode_base64_text, is_secret, unannotate};
use windlass_objects::replicas::entry;
use windlass_objects::{ObjectId, pointer};
use windlass_plan::selection::app_secrets::source_label;

use super::placement::PlacementFile;

/// The end of a message about a Secret in the files.
pub(super) const ADVICE: &str = "let SOPS, Sealed Secrets or External Secrets create the Secret on the hub, and select \
                                 it in the placement among the app's files: {group: \"\", version: v1, kind: Secret, name: NAME}";

/// Whether SOPS has encrypted an object.
pub(crate) fn is_encrypted(object: &Value) -> bool {
    !object["sops"].is_null()
}

/// The Secret that an object creates.
struct CreatedSecret<'a> {
    name: &'a str,
    /// JSON pointer to the labels and annotations that the Secret gets.
    metadata: &'static str,
    /// Whether each change of the object reaches the Secret.
    follows_source: bool,
}

impl<'a> CreatedSecret<'a> {
    fn of(object: &'a Value) -> Option<Self> {
        let id = ObjectId::of(object);
        let own = Self {
            name: id.name,
            metadata: "/metadata",
            follows_source: true,
        };
        match (id.group, id.kind) {
            ("", "Secret") if is_encrypted(object) => Some(own),
            ("bitnami.com", "SealedSecret") => Some(Self {
                metadata: "/spec/template/metadata",
                ..own
            }),
            ("external-secrets.io", "ExternalSecret") => {
                let target = &object["spec"]["target"];
                Some(Self {
                    name: target["name"]
                        .as_str()
                        .filter(|it| !it.is_empty())
                        .unwrap_or(own.name),
                    metadata: match target["template"] {
                        Value::Null => own.metadata,
                        _ => "/spec/target/template/metadata",
                    },
                    follows_source: rewrites_its_secret(&object["spec"]),
                })
            }
            _ => None,
        }
    }
}

/// Whether an ExternalSecret is its Secret's only writer, and writes it more than once.
fn rewrites_its_secret(spec: &Value) -> bool {
    let is_zero = |it: &str| !it.contains(|digit| ('1'..='9').contains(&digit));
    let refreshes = match spec["refreshPolicy"].as_str() {
        Some("OnChange") => true,
        Some("Periodic") | None => !spec["refreshInterval"].as_str().is_some_and(is_zero),
        Some(_) => false,
    };
    refreshes
        && matches!(
            spec["target"]["creationPolicy"].as_str(),
            Some("Owner" | "Orphan") | None
        )
}

/// Whether an object is for the hub, because it creates a Secret that the placement selects in `namespace`.
pub(super) fn creates_selected_secret(
    object: &Value,
    placement: &PlacementFile,
    namespace: &str,
) -> bool {
    CreatedSecret::of(object).is_some_and(|secret| {
        let id = ObjectId {
            group: "",
            kind: "Secret",
            name: secret.name,
            ..ObjectId::of(object)
        };
        id.namespace == Some(namespace)
            && placement.selects(
                &id,
                object
                    .pointer(&format!("{}/labels", secret.metadata))
                    .unwrap_or(&Value::Null),
            )
    })
}

/// If a source is a hook, makes its Secret that hook, too, so that a migration finds it on each cluster.
pub(super) fn pass_hook_on(source: &mut Value) {
    let Some(metadata) = CreatedSecret::of(source).map(|it| it.metadata) else {
        return;
    };
    // The workloads may need the Secret after the hooks.
    unannotate(source, keys::HOOK_DELETE_POLICY);
    for key in [keys::HOOK, keys::HOOK_WEIGHT] {
        let value = annotation(source, key).map(Value::from);
        let path = format!("{metadata}/annotations/{}", pointer::escape(key));
        if let Some(value) = value
            && let Some(field) = entry(source, &path)
        {
            *field = value;
        }
    }
}

/// Lets a source label its Secret, so that the hub knows when a new value has arrived. Returns the label's value.
pub(super) fn label_source(source: &mut Value) -> Option<String> {
    let secret = CreatedSecret::of(source).filter(|it| it.follows_source)?;
    let value = source_label(secret.name, source);
    let path = format!(
        "{}/labels/{}",
        secret.metadata,
        pointer::escape(keys::SECRET_SOURCE)
    );
    *entry(source, &path)? = value.as_str().into();
    Some(value)
}

/// Why an object would be of no use on the clusters. `sources` are for the hub, and `placed` are all other objects.
pub(super) fn misplaced_reason(
    object: &Value,
    sources: &[LocatedManifest],
    placed: &[LocatedManifest],
) -> Option<String> {
    let id = ObjectId::of(object);
    let uses_it = |user: &LocatedManifest| {
        let store = &user.value["spec"]["secretStoreRef"];
        store["name"] == id.name && store["kind"].as_str().unwrap_or("SecretStore") == id.kind
    };
    if id.group == "external-secrets.io"
        && sources.iter().any(uses_it)
        && !placed.iter().any(uses_it)
    {
        return Some(format!(
            "only the hub needs {id}; apply it there with its credentials, and keep it out of the app's files"
        ));
    }
    let data = object["data"].as_object().filter(|_| is_secret(object))?;
    let mut values = data
        .values()
        .filter_map(|it| decode_base64_text(it.as_str()?));
    values.any(|it| it.contains("ENC[AES256_GCM,")).then(|| {
        format!(
            "{id} has values that SOPS has encrypted, and nothing would decrypt them; encrypt a whole Secret instead \
             of the input of a secretGenerator. Then {ADVICE}"
        )
    })
}

/// A warning if any of the objects is a Secret with values, or an override that sets some.
pub(crate) fn plain_text_warning<'a>(objects: impl Iterator<Item = &'a Value>) -> Option<String> {
    let has_values = |secret: &Value| {
        let mut maps = ["data", "stringData"]
            .iter()
            .map(|it| secret[it].as_object());
        maps.any(|it| it.is_some_and(|it| !it.is_empty()))
    };
    let secrets = objects.filter(|it| is_secret(it) && has_values(it) || may_set_secret_values(it));
    let names = Vec::from_iter(secrets.map(ObjectId::of));
    (!names.is_empty()).then(|| {
        format!(
            "the output has {} unencrypted; to keep that out of Git, {ADVICE}",
            text::some_of(&names, 5)
        )
    })
}
