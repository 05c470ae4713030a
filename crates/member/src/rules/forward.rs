//! What Kubernetes lets change in only one direction. The cluster keeps it, and the rest of the manifest is applied.
//! This doesn't ask why a manifest goes back, because a revert looks like any other version. Pure.
//!
//! | the manifest | what is sent |
//! |---|---|
//! | has a smaller size than the claim | the claim's size; but not a size that its volume can't get |
//! | lacks API versions in which a definition may have stored resources | also those, and their conversion webhook if the manifest has none. If one is the storage version, it stays that |
//! | is not `immutable`, and the ConfigMap or Secret is | `immutable: true` |

use std::borrow::Cow;

use kube::core::DynamicObject;
use serde_json::Value;
use windlass_api::quantity;
use windlass_objects::deletion::is_crd;
use windlass_objects::forward::OneWay;
use windlass_objects::manifest::Manifest;
use windlass_objects::replicas::copy;

const SIZE: &str = "/spec/resources/requests/storage";
const VERSIONS: &str = "/spec/versions";
const CONVERSION: &str = "/spec/conversion";
const IMMUTABLE: &str = "/immutable";

/// What an object keeps if it gets this manifest, with the pointer to that field.
pub(crate) fn kept(manifest: &Manifest, live: &DynamicObject) -> Option<(&'static str, OneWay)> {
    let (id, wanted, live) = (&manifest.id, &manifest.object, &live.data);
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "PersistentVolumeClaim") => Some((SIZE, larger_size(wanted, live)?)),
        ("", "ConfigMap" | "Secret") => (live["immutable"] == true && wanted["immutable"] != true)
            .then_some((IMMUTABLE, OneWay::Immutable)),
        _ if is_crd(id) => Some((VERSIONS, stored_versions(wanted, live)?)),
        _ => None,
    }
}

/// Puts what the object keeps into the manifest.
pub(crate) fn keep(manifest: &mut Cow<'_, Manifest>, live: &DynamicObject) {
    match kept(manifest, live) {
        Some((VERSIONS, _)) => add_stored_versions(&mut manifest.to_mut().object, &live.data),
        Some((pointer, _)) => copy(pointer, &live.data, &mut manifest.to_mut().object),
        None => {}
    }
}

/// Whether a definition has an API version that it no longer has to keep. Only its status has changed then.
pub(crate) fn has_spare_version(sent: &Manifest, live: &DynamicObject) -> bool {
    is_crd(&sent.id) && versions(&live.data).any(|it| !has_version(&sent.object, it))
}

fn larger_size(wanted: &Value, live: &Value) -> Option<OneWay> {
    let text = |object: &Value, pointer: &str| match object.pointer(pointer)? {
        Value::String(text) => Some(text.clone()),
        number => Some(number.to_string()),
    };
    let amount = |object: &Value, pointer: &str| quantity::nanos(&text(object, pointer)?);
    let (asked, size) = (amount(wanted, SIZE)?, text(live, SIZE)?);
    // A smaller request is the way out of an expansion that has failed.
    let resize = live["status"]["allocatedResourceStatuses"]["storage"].as_str();
    let recovers = resize.is_some_and(|it| it.ends_with("Infeasible") || it.ends_with("Failed"))
        && Some(asked) > amount(live, "/status/capacity/storage");
    (asked < quantity::nanos(&size)? && !recovers).then_some(OneWay::Size(size))
}

fn versions(definition: &Value) -> impl Iterator<Item = &Value> {
    definition["spec"]["versions"]
        .as_array()
        .into_iter()
        .flatten()
}

fn has_version(definition: &Value, version: &Value) -> bool {
    versions(definition).any(|it| it["name"] == version["name"])
}

/// The stored versions that the manifest lacks, with their positions on the cluster.
fn missing_versions<'a>(wanted: &Value, live: &'a Value) -> Vec<(usize, &'a Value)> {
    let stored = live["status"]["storedVersions"].as_array();
    let is_stored = |version: &Value| stored.is_some_and(|it| it.contains(&version["name"]));
    let all = versions(live).enumerate();
    all.filter(|(_, it)| is_stored(it) && !has_version(wanted, it))
        .collect()
}

fn stored_versions(wanted: &Value, live: &Value) -> Option<OneWay> {
    // A definition without versions is a mistake, which the cluster must report.
    versions(wanted).next()?;
    let missing = missing_versions(wanted, live);
    let name = |(_, it): &(usize, &Value)| it["name"].as_str().unwrap_or_default().to_owned();
    match missing.iter().find(|(_, it)| it["storage"] == true) {
        Some(storage) => Some(OneWay::StorageVersion(name(storage))),
        None if missing.is_empty() => None,
        None => Some(OneWay::StoredVersions(missing.iter().map(name).collect())),
    }
}

fn add_stored_versions(wanted: &mut Value, live: &Value) {
    let missing = missing_versions(wanted, live);
    // Without the webhook, the cluster would drop the fields that one of the versions lacks.
    let has_webhook = |it: &Value| it["spec"]["conversion"]["strategy"] == "Webhook";
    if has_webhook(live) && !has_webhook(wanted) {
        copy(CONVERSION, live, wanted);
    }
    let Some(all) = wanted.pointer_mut(VERSIONS).and_then(Value::as_array_mut) else {
        return;
    };
    if missing.iter().any(|(_, it)| it["storage"] == true) {
        for version in all.iter_mut().filter_map(Value::as_object_mut) {
            version.insert("storage".to_owned(), false.into());
        }
    }
    for (at, version) in missing {
        all.insert(at.min(all.len()), version.clone());
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// What is sent, and what the note is about.
    fn apply(kind: &str, mut object: Value, mut live: Value) -> (Value, Option<OneWay>) {
        let (version, kind) = kind.split_once(' ').unwrap();
        (object["apiVersion"], object["kind"]) = (json!(version), json!(kind));
        live["metadata"] = json!({"name": "a"});
        let live = serde_json::from_value(live).unwrap();
        let manifest = Manifest::of_snapshot(object);
        let mut sent = Cow::Borrowed(&manifest);
        keep(&mut sent, &live);
        (sent.object.clone(), kept(&manifest, &live).map(|it| it.1))
    }

    const CRD: &str = "apiextensions.k8s.io/v1 CustomResourceDefinition";

    /// A star marks the storage version.
    fn definition(versions: &str, stored: &str) -> Value {
        let version =
            |it: &str| json!({"name": it.trim_end_matches('*'), "storage": it.ends_with('*')});
        json!({"spec": {"versions": Value::from_iter(versions.split_whitespace().map(version))},
            "status": {"storedVersions": Value::from_iter(stored.split_whitespace())}})
    }

    #[test]
    fn definition_keeps_the_versions_in_which_resources_may_be_stored() {
        let storage = |it: &str| Some(OneWay::StorageVersion(it.to_owned()));
        let stored = |it: &str| {
            Some(OneWay::StoredVersions(
                it.split(' ').map(Into::into).collect(),
            ))
        };
        // the manifest; the cluster's versions, and the stored ones; what is sent; the note
        #[rustfmt::skip]
        let rows = [
            ("v1*", "v1 v2*", "v1 v2", "v1 v2*", storage("v2")),
            ("v1*", "v2* v1", "v2", "v2* v1", storage("v2")),
            ("v1*", "v2*", "v2", "v2* v1", storage("v2")),
            ("v1*", "v1 v2 v3*", "v1 v3", "v1 v3*", storage("v3")),
            ("v3*", "v1 v2 v3*", "v1 v2 v3", "v1 v2 v3*", stored("v1 v2")),
            ("v1*", "v1* v2", "v1", "v1*", None),
            ("v1* v2", "v1 v2*", "v1 v2", "v1* v2", None),
            ("v1 v2*", "v1*", "v1", "v1 v2*", None),
            ("", "v1*", "v1", "", None),
        ];
        for (wanted, has, stores, expected, note) in rows {
            let (sent, kept) = apply(CRD, definition(wanted, ""), definition(has, stores));
            let expected = (&definition(expected, "")["spec"], note);
            assert_eq!((&sent["spec"], kept), expected, "{wanted} over {has}");
        }
    }

    #[test]
    fn kept_version_keeps_its_webhook_unless_the_manifest_has_one() {
        let webhook =
            |url| json!({"strategy": "Webhook", "webhook": {"clientConfig": {"url": url}}});
        let none = || json!({"strategy": "None"});
        for (versions, conversion, expected) in [
            ("v1*", Value::Null, webhook("new")),
            ("v1*", none(), webhook("new")),
            ("v1*", webhook("old"), webhook("old")),
            ("v1* v2", none(), none()),
        ] {
            let (mut wanted, mut live) = (definition(versions, ""), definition("v1 v2*", "v1 v2"));
            (wanted["spec"]["conversion"], live["spec"]["conversion"]) =
                (conversion, webhook("new"));
            assert_eq!(apply(CRD, wanted, live).0["spec"]["conversion"], expected);
        }
    }

    #[test]
    fn claim_shrinks_only_to_leave_a_failed_expansion() {
        let claim = |size: &str| json!({"spec": {"resources": {"requests": {"storage": size}}}});
        // the manifest of a claim that asks for 5Gi and has 2Gi; its expansion; what is sent
        for (wanted, expansion, expected) in [
            ("1Gi", "", "5Gi"),
            ("3Gi", "ControllerResizeInProgress", "5Gi"),
            ("5120Mi", "", "5120Mi"),
            ("6Gi", "", "6Gi"),
            ("3Gi", "ControllerResizeInfeasible", "3Gi"),
            ("2Gi", "ControllerResizeInfeasible", "5Gi"),
        ] {
            let mut live = claim("5Gi");
            live["status"] = json!({"capacity": {"storage": "2Gi"}, "allocatedResourceStatuses": {"storage": expansion}});
            let (sent, kept) = apply("v1 PersistentVolumeClaim", claim(wanted), live);
            assert_eq!(sent["spec"], claim(expected)["spec"], "{wanted}");
            assert_eq!(
                kept,
                (wanted != expected).then(|| OneWay::Size("5Gi".into()))
            );
        }
    }

    #[test]
    fn immutable_configuration_stays_immutable() {
        for (kind, wanted, has, is_kept) in [
            ("v1 ConfigMap", None, Some(true), true),
            ("v1 Secret", Some(false), Some(true), true),
            ("v1 Secret", Some(true), Some(true), false),
            ("v1 Secret", None, Some(false), false),
            ("example.com/v1 Secret", None, Some(true), false),
        ] {
            let (sent, kept) = apply(
                kind,
                json!({"immutable": wanted}),
                json!({"immutable": has}),
            );
            assert_eq!(
                sent["immutable"],
                json!(if is_kept { has } else { wanted }),
                "{kind}"
            );
            assert_eq!(kept, is_kept.then_some(OneWay::Immutable), "{kind}");
        }
    }
}
