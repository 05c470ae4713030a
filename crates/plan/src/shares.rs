//! Puts a binding's share of divided replicas into its digest and its manifests (docs/reference/replicas.md).

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_api::division::{DEFAULT_PATH, Share, Shares, workload_key};
use windlass_api::registry::keys;
use windlass_api::registry::keys::{DIVIDE_REPLICAS, DIVIDED_FIELD, REPLICAS};
use windlass_api::scoped::Binding;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::replicas::{entry, may_be_divided};
use windlass_objects::revision;
use windlass_status::assignment::Assignment;
use windlass_status::digest::Digest;

use crate::record::{self, ParsedShares, UnreadableShares};
use crate::render::Refusal;

/// Takes the place of a count while overrides are applied. No override sets a negative count, so any change of the
/// field shows, even one to the value that the snapshot happens to have.
const PLACEHOLDER: i32 = i32::MIN;

type Manifests = Arc<[Arc<Manifest>]>;

/// The key of an object in [`Shares`].
#[must_use]
pub fn key_of(id: &ManifestId) -> String {
    let namespace = id.namespace.as_deref().unwrap_or_default();
    workload_key(&id.group, &id.kind, namespace, &id.name)
}

/// Extends the digest of a binding's version by its counts. Without a record, the digest stays the same.
#[must_use]
pub(crate) fn digest(version: Digest, binding: &Binding) -> Digest {
    digest_with_shares(version, record::REPLICAS.get(binding).as_ref())
}

pub(crate) fn digest_with_shares(version: Digest, counts: Option<&ParsedShares>) -> Digest {
    let counts = match counts {
        None => return version,
        Some(Err(unreadable)) => json!(unreadable.text),
        Some(Ok(shares)) => json!([shares.serial, shares_as_json(shares)]),
    };
    Digest::of_json(&json!(["windlass-shares-1", version, counts]))
}

fn shares_as_json(shares: &Shares) -> Value {
    let all = shares.workloads.iter();
    Value::from_iter(all.map(|(key, share)| json!([key, share.count, path_of(share)])))
}

/// A binding's counts as its cluster records them. The content is that of the rendered `manifests`, because a snapshot
/// has the total from when the division began, which a new hub does not know.
#[must_use]
pub fn revision_counts(
    binding: &Binding,
    manifests: &[Arc<Manifest>],
) -> Option<revision::ReplicaCountsRevision> {
    let shares = record::shares_of(binding)?;
    let objects = Vec::from_iter(manifests.iter().map(|it| it.digest));
    let content = Digest::of_json(&json!([
        objects,
        Assignment::of(&binding.spec).apply.to_strategy()
    ]));
    Some(revision::ReplicaCountsRevision::new(
        shares.serial,
        Digest::of_json(&shares_as_json(&shares)),
        content,
    ))
}

/// Whether two states of a binding ask for different counts.
#[must_use]
pub fn differ(old: &Binding, new: &Binding) -> bool {
    let version = Digest::of_hash([0; 32]);
    record::REPLICAS.differs(old, new) && digest(version, old) != digest(version, new)
}

/// The manifests of a snapshot with a binding's counts, and no other change. A workload is equal to the hub's object
/// if the cluster has its latest version and all of its replicas.
#[must_use]
pub fn counted(binding: &Binding, manifests: &Manifests) -> Manifests {
    let Some(shares) = record::shares_of(binding) else {
        return Arc::clone(manifests);
    };
    let counted = edit_divided_workloads(&shares, manifests, |_, share, object| {
        *entry(object, path_of(share)).ok_or(())? = share.count.into();
        Ok::<(), ()>(())
    });
    counted.unwrap_or_else(|()| Arc::clone(manifests))
}

/// Renders the manifests for a binding with a record: applies the overrides with `render`, and then writes the counts.
pub(crate) fn render_with_shares(
    counts: &ParsedShares,
    cluster: &str,
    manifests: &Manifests,
    render: impl FnOnce(&Manifests) -> Result<Manifests, Refusal>,
) -> Result<Manifests, Refusal> {
    let shares = counts.as_ref().map_err(|UnreadableShares { why, .. }| {
        Refusal::Content(format!(
            "cluster {cluster}: the binding's annotation {REPLICAS} can't be read ({why}); remove the annotation, \
             so that the hub writes it again"
        ))
    })?;
    let reserved = edit_divided_workloads(shares, manifests, |id, share, object| {
        let path = path_of(share);
        *entry(object, path).ok_or_else(|| {
            Refusal::Content(format!(
                "cluster {cluster}, {id}: this version has no place for the replica count at {path}; roll out the \
                 latest version"
            ))
        })? = PLACEHOLDER.into();
        Ok(())
    })?;
    edit_divided_workloads(shares, &render(&reserved)?, |id, share, object| {
        let path = path_of(share);
        let count = entry(object, path).ok_or_else(|| {
            Refusal::Override(format!(
                "cluster {cluster}, {id}: an override leaves no place for the replica count at {path}; remove that \
                 patch, or the annotation {DIVIDE_REPLICAS}"
            ))
        })?;
        // The share wins, so that the conflict holds back no other change.
        let is_overridden = std::mem::replace(count, share.count.into()) != PLACEHOLDER;
        if let Some(Value::Object(annotations)) = annotations_of(object) {
            annotations.insert(DIVIDED_FIELD.to_owned(), path.into());
            annotations
                .extend(is_overridden.then(|| (keys::COUNT_OVERRIDDEN.to_owned(), "true".into())));
        }
        Ok(())
    })
}

fn annotations_of(object: &mut Value) -> Option<&mut Value> {
    let annotations = entry(object, "/metadata/annotations")?;
    if annotations.is_null() {
        *annotations = json!({});
    }
    Some(annotations)
}

fn path_of(share: &Share) -> &str {
    share.path.as_deref().unwrap_or(DEFAULT_PATH)
}

/// Edits the workloads that have a share. Objects in an Addon's envelopes have none, even if their names match.
fn edit_divided_workloads<E>(
    shares: &Shares,
    manifests: &[Arc<Manifest>],
    edit: impl Fn(&ManifestId, &Share, &mut Value) -> Result<(), E>,
) -> Result<Manifests, E> {
    let changed = |manifest: &Arc<Manifest>| {
        let share = shares.workloads.get(&key_of(&manifest.id));
        let Some(share) = share.filter(|_| may_be_divided(manifest)) else {
            return Ok(Arc::clone(manifest));
        };
        let mut changed = Manifest::clone(manifest);
        edit(&manifest.id, share, &mut changed.object)?;
        changed.digest = Digest::of_json(&changed.object);
        Ok(Arc::new(changed))
    };
    manifests.iter().map(changed).collect()
}

#[cfg(test)]
mod tests {
    use kube_core::ResourceExt;
    use windlass_api::binding::BindingSpec;

    use super::*;

    fn binding(record: Option<&str>) -> Binding {
        let mut binding = Binding::new("b", BindingSpec::default());
        let record = record.map(|text| (REPLICAS.to_owned(), text.to_owned()));
        binding.annotations_mut().extend(record);
        binding
    }

    fn record(serial: u64, share: &str) -> String {
        format!(r#"{{"serial":{serial},"workloads":{{"Deployment.apps/shop/web":{share}}}}}"#)
    }

    /// Renders a Deployment with 10 replicas, with `patch` as its override.
    fn rendered(record: &str, patch: fn(&mut Value)) -> Result<Value, Refusal> {
        let web = json!({"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"namespace": "shop", "name": "web"}, "spec": {"replicas": 10}});
        let manifests = [Arc::new(Manifest::of_snapshot(web))].into();
        let all = render_with_shares(
            &record::AnnotationValue::parse(record).unwrap(),
            "a",
            &manifests,
            |all| {
                let mut object = all[0].object.clone();
                patch(&mut object);
                Ok([Arc::new(Manifest::of_snapshot(object))].into())
            },
        )?;
        assert_eq!(all[0].digest, Digest::of_json(&all[0].object));
        Ok(all[0].object.clone())
    }

    #[test]
    fn digest_covers_what_reaches_the_cluster() {
        let version = Digest::of_bytes(b"version");
        assert_eq!(digest(version, &binding(None)), version);
        let before = binding(Some(&record(1, r#"{"count":3}"#)));
        for (after, differs) in [
            (Some(record(1, r#"{"count":3,"from":1}"#)), false),
            (Some(record(1, r#"{"count":4}"#)), true),
            (Some(record(2, r#"{"count":3}"#)), true),
            (Some(record(1, r#"{"count":3,"path":"/spec/size"}"#)), true),
            (Some("{".to_owned()), true),
            (None, true),
        ] {
            let found = differ(&before, &binding(after.as_deref()));
            assert_eq!(found, differs, "{after:?}");
        }
    }

    #[test]
    fn count_is_written_after_overrides_of_other_fields() {
        let zero = record(1, r#"{"count":0}"#);
        let object = rendered(&zero, |it| it["spec"]["paused"] = true.into()).unwrap();
        assert_eq!(object["spec"], json!({"replicas": 0, "paused": true}));
        let marked = windlass_objects::replicas::divided_field(&object);
        assert_eq!(marked, Some(DEFAULT_PATH));
    }

    #[test]
    fn share_replaces_any_count_from_an_override_and_marks_the_object() {
        let patches: [fn(&mut Value); 4] = [
            |it| it["spec"]["replicas"] = 7.into(),
            |it| it["spec"]["replicas"] = 10.into(),
            |it| it["spec"]["replicas"] = 3.into(),
            |it| it["spec"] = json!({}),
        ];
        for patch in patches {
            let found = rendered(&record(1, r#"{"count":3}"#), patch);
            let found = found.unwrap();
            assert_eq!(found["spec"]["replicas"], 3);
            assert_eq!(
                found["metadata"]["annotations"][keys::COUNT_OVERRIDDEN],
                "true"
            );
        }
        let found = rendered(&record(1, r#"{"count":3}"#), |it| it["spec"] = 1.into());
        assert!(matches!(found, Err(Refusal::Override(_))), "{found:?}");
    }

    #[test]
    fn unusable_record_never_gives_the_total() {
        for record in [
            "{".to_owned(),
            record(1, r#"{"count":-1}"#),
            record(1, r#"{"count":1,"path":"/kind/size"}"#),
        ] {
            let found = rendered(&record, |_| {});
            assert!(matches!(found, Err(Refusal::Content(_))), "{record}");
        }
    }
}
