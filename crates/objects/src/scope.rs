//! Decides which manifests and patches are confined to a namespace.
//!
//! Users with rights in one hub namespace write the content of a namespaced placement, but the hub applies it with its
//! own rights. The same is true for a ResourceEnvelope or a ResourceOverride in a ClusterResourcePlacement: the
//! administrator selected the namespace, but does not control what others write there later.

use crate::confine::Confinement;
use crate::error::RenderError;
use crate::object::ObjectId;
use crate::{Part, View};

/// The scope of the objects that a placement can contain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope<'a> {
    /// A ClusterResourcePlacement can contain cluster-scoped objects, and objects in any namespace.
    Cluster,
    /// A ResourcePlacement can contain only objects in this namespace.
    Namespace(&'a str),
}

/// Returns an error for each object that the placement must not contain.
pub(crate) fn confinement_errors(view: &View<'_>, parts: &[Part<'_>]) -> Vec<RenderError> {
    let refused = parts.iter().filter_map(|part| {
        let why = refusal(view.scope, view.confinement, part)?;
        let id = ObjectId::of(part.object);
        Some(RenderError {
            cluster: view.cluster.name.to_owned(),
            object: Some(id.to_string()),
            envelope: part.envelope.cloned(),
            by: None,
            rule: None,
            path: None,
            why,
        })
    });
    refused.collect()
}

/// Returns why a placement must not contain an object, or `None` if it may.
#[must_use]
pub fn refusal(scope: Scope<'_>, confinement: &Confinement, part: &Part<'_>) -> Option<String> {
    match confinement.object(author_namespace(scope, part)?, part.object) {
        Err(refusal) => Some(refusal.to_string()),
        Ok(()) if part.envelope.is_none() => None,
        Ok(()) => confinement.check_enveloped_object(part.object).err(),
    }
}

/// Whether the manifest's author may have rights in only one namespace. The hub's admission may not have checked such a
/// manifest.
#[must_use]
pub fn is_confined(scope: Scope<'_>, part: &Part<'_>) -> bool {
    author_namespace(scope, part).is_some()
}

/// The namespace to which the rights of a manifest's author may be limited.
fn author_namespace<'a>(scope: Scope<'a>, part: &Part<'a>) -> Option<&'a str> {
    match scope {
        Scope::Namespace(own) => Some(own),
        Scope::Cluster if part.vouched => None,
        Scope::Cluster => part.envelope?.namespace.as_deref(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use windlass_api::placement::EnvelopeIdentifier;

    use super::*;

    #[test]
    fn namespaced_placements_and_user_resource_envelopes_are_confined() {
        let cluster = EnvelopeIdentifier::default();
        let namespaced = EnvelopeIdentifier {
            namespace: Some("web".to_owned()),
            ..EnvelopeIdentifier::default()
        };
        let own = Scope::Namespace("web");
        for (scope, envelope, vouched, confined) in [
            (Scope::Cluster, None, false, false),
            (Scope::Cluster, Some(&cluster), false, false),
            (Scope::Cluster, Some(&namespaced), false, true),
            (Scope::Cluster, Some(&namespaced), true, false),
            (own, None, false, true),
            (own, Some(&namespaced), false, true),
            (own, Some(&namespaced), true, true),
        ] {
            let part = Part {
                object: &Value::Null,
                envelope,
                vouched,
            };
            assert_eq!(
                is_confined(scope, &part),
                confined,
                "{scope:?} {envelope:?} {vouched}"
            );
        }
    }
}
