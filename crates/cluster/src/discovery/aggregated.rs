//! Reads the answers of aggregated discovery. Most members of a fleet give the same ones, so they are decoded once,
//! and the members share the result.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use kube::client::{APIGroupDiscoveryList, APIResourceDiscovery};
use kube::core::GroupVersion;
use parking_lot::Mutex;
use serde::Deserialize;

use super::{DiscoveredKinds, KnownKind, KnownKinds, insert, known_kind};
use crate::error::ApiError;
use crate::exchange::decode;

/// How many different answers are remembered.
const REMEMBERED: usize = 32;

/// The latest answers that differ, newest first.
static RECENT: Mutex<Vec<DecodedDiscovery>> = Mutex::new(Vec::new());

struct DecodedDiscovery {
    answers: [String; 2],
    known: Weak<KnownKinds>,
    silent: Vec<GroupVersion>,
}

/// Decodes only the `kind` field of a response.
#[derive(Deserialize)]
struct KindOnlyResponse {
    #[serde(default)]
    kind: String,
}

/// The kinds in the answers for `/apis` and `/api`.
pub(super) fn decode_kinds_cached(answers: [String; 2]) -> Result<DiscoveredKinds, ApiError> {
    let kinds = |known, silent| DiscoveredKinds {
        known,
        silent,
        complete: false,
        fetched: true,
    };
    let recalled = RECENT
        .lock()
        .iter()
        .find(|it| it.answers == answers)
        .and_then(|it| Some(kinds(it.known.upgrade()?, it.silent.clone())));
    if let Some(recalled) = recalled {
        return Ok(recalled);
    }
    let (known, silent) = decode_kinds(&answers)?;
    let mut recent = RECENT.lock();
    recent.retain(|it| it.known.strong_count() > 0);
    // Answers can differ in details that the kinds don't have.
    let equal = recent
        .iter()
        .filter_map(|it| it.known.upgrade())
        .find(|other| **other == known);
    let known = equal.unwrap_or_else(|| Arc::new(known));
    recent.insert(
        0,
        DecodedDiscovery {
            answers,
            known: Arc::downgrade(&known),
            silent: silent.clone(),
        },
    );
    recent.truncate(REMEMBERED);
    Ok(kinds(known, silent))
}

/// The kinds, and the group versions whose kinds are unknown.
fn decode_kinds(answers: &[String; 2]) -> Result<(KnownKinds, Vec<GroupVersion>), ApiError> {
    let groups = [decode_groups(&answers[0])?, decode_groups(&answers[1])?];
    let (mut known, mut silent) = (HashMap::new(), Vec::new());
    for group in groups.into_iter().flat_map(|list| list.items) {
        let name = group
            .metadata
            .and_then(|metadata| metadata.name)
            .unwrap_or_default();
        let mut version_of = HashMap::<String, String>::new();
        // Versions are in the order of preference, so the first one with a kind is the preferred one for it.
        for version in group.versions {
            let gv = GroupVersion::gv(&name, version.version.as_deref().unwrap_or_default());
            if version.freshness.as_deref() == Some("Stale") && version.resources.is_empty() {
                silent.push(gv.clone());
            }
            for mut served in version.resources.iter().filter_map(|it| kind_of(&gv, it)) {
                let preferred = version_of
                    .entry(served.resource.kind.clone())
                    .or_insert_with(|| gv.version.clone());
                served.preferred = *preferred == gv.version;
                insert(&mut known, served);
            }
        }
    }
    Ok((known, silent))
}

fn decode_groups(answer: &str) -> Result<APIGroupDiscoveryList, ApiError> {
    // A server without support for the new format answers in the old one.
    if decode::<KindOnlyResponse>(answer)?.kind != "APIGroupDiscoveryList" {
        return Err(ApiError::Rejected(
            "the server does not support aggregated discovery; use Kubernetes 1.30 or newer"
                .to_owned(),
        ));
    }
    decode(answer)
}

fn kind_of(gv: &GroupVersion, resource: &APIResourceDiscovery) -> Option<KnownKind> {
    let kind = resource.response_kind.as_ref()?.kind.as_deref()?;
    let namespaced = resource.scope.as_deref() == Some("Namespaced");
    let plural = resource.resource.as_deref()?;
    let mut subresources = resource.subresources.iter();
    Some(KnownKind {
        has_status: subresources.any(|it| it.subresource.as_deref() == Some("status")),
        ..known_kind(gv, kind, plural, namespaced, &resource.verbs)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn answers(kind: &str, short_name: &str) -> [String; 2] {
        let resource = json!({"resource": "things", "responseKind": {"kind": kind}, "shortNames": [short_name]});
        let group = json!({"metadata": {"name": "example.com"}, "versions": [{"version": "v1", "resources": [resource]}]});
        [json!([group]), json!([])]
            .map(|items| json!({"kind": "APIGroupDiscoveryList", "items": items}).to_string())
    }

    #[test]
    fn servers_share_their_kinds_only_if_they_are_equal() {
        let first = decode_kinds_cached(answers("Thing", "t")).unwrap().known;
        for (kind, short_name, is_shared) in [
            ("Thing", "t", true),
            ("Thing", "th", true),
            ("Other", "t", false),
        ] {
            let known = decode_kinds_cached(answers(kind, short_name))
                .unwrap()
                .known;
            assert_eq!(
                Arc::ptr_eq(&first, &known),
                is_shared,
                "{kind} {short_name}"
            );
            assert_eq!(Vec::from_iter(known.keys().map(|it| &it.kind)), [kind]);
        }
    }
}
