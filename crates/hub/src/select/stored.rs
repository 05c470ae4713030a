//! Checks whether a resource snapshot contains the current selection, whichever hub has made it.
//!
//! | hash of the snapshot | result |
//! |---|---|
//! | that of the selection, in any format | it contains the selection |
//! | any other | its objects are compared, in any order and parts. An object may also have the form of the snapshot's [`Edition`] |
//!
//! KubeFleet's rules leave out some things that people write, such as node ports. These wait for the next version. If
//! somebody changes one of them while this process runs, that makes the next version.
//!
//! The replicas of a workload with a selected autoscaler don't count. The autoscaler also sets them on the hub, and
//! clusters don't apply them. Neither does `creationTimestamp: null`, which API servers before Kubernetes 1.34 add to
//! templates. Otherwise, an upgrade of the hub cluster would create a new version of every workload. The tracking
//! marks of Argo CD and Flux don't count either, because clusters don't get them.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use kube::ResourceExt;
use parking_lot::Mutex;
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::scoped::Snapshot;
use windlass_cluster::ApiError;
use windlass_member::ignored::{self, without_replicas};
use windlass_migrate::snapshot::{Edition, is_former_hash};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::secret_values::concealed;
use windlass_plan::selection::left_out::LeftOut;
use windlass_plan::selection::outcome::Selection;
use windlass_plan::selection::{sanitise, waiting};
use windlass_plan::snapshots::Group;
use windlass_status::digest::Digest;

use super::Resources;
use crate::caches::scoped::get_live;
use crate::secret_values;

/// The cached check of each placement's last snapshot, with the snapshot's UID.
#[derive(Default)]
pub(super) struct SnapshotCheckCache {
    held: Mutex<HashMap<ObjectKey, (String, StoredSnapshotContent)>>,
    /// The digests of the objects that waited for the next version at the first check.
    waiting: Mutex<HashMap<ObjectKey, (String, Vec<Digest>)>>,
}

/// The content of a snapshot.
#[derive(Clone)]
enum StoredSnapshotContent {
    /// A complete selection with this hash.
    Selection {
        hash: Digest,
        /// The digest from [`digest_ignoring_autoscaling`].
        contents: Digest,
    },
    /// The digests of the snapshot's individual objects.
    Objects(Arc<HashMap<ManifestId, StoredSnapshotObject>>),
}

struct StoredSnapshotObject {
    digest: Digest,
    /// The digest of the [`normalize_manifest`] object.
    normalized: Digest,
    /// The digest of the object without its replicas, if it has any.
    unscaled: Option<Digest>,
}

impl StoredSnapshotContent {
    fn of(objects: Vec<Value>, edition: Edition) -> Self {
        let objects = objects.into_iter().map(|mut object| {
            if !edition.places_what_authors_wrote() {
                sanitise::selected(&mut object);
            }
            edition.upgrade_namespace(&mut object);
            let manifest = Manifest::of_snapshot(object);
            let held = StoredSnapshotObject {
                digest: manifest.digest,
                normalized: normalize_manifest(&manifest).digest,
                unscaled: without_replicas(&normalize_manifest(&manifest).object),
            };
            (manifest.id, held)
        });
        Self::Objects(Arc::new(objects.collect()))
    }

    /// Whether a snapshot contains the current selection.
    fn matches_selection(&self, selection: &Selection, edition: Edition) -> bool {
        let objects = match self {
            Self::Selection { contents: held, .. } => {
                return *held == digest_ignoring_autoscaling(selection);
            }
            Self::Objects(objects) => objects,
        };
        let scaled = autoscaled_workloads(selection);
        let mut found = 0;
        for manifest in &selection.manifests {
            let former = selection.former.get(&manifest.id);
            let by_rules = match former {
                Some(former) => former.in_edition(edition, manifest.digest),
                None => Some(manifest.digest),
            };
            let Some(held) = objects.get(&manifest.id) else {
                match by_rules {
                    Some(_) => return false,
                    None => continue,
                }
            };
            let manifest = normalize_manifest(manifest);
            let is_same = held.normalized == manifest.digest
                || Some(held.digest) == by_rules
                || (held.unscaled.is_some()
                    && scaled.contains(&manifest.id.any_version())
                    && held.unscaled == without_replicas(&manifest.object));
            if !is_same {
                return false;
            }
            found += 1;
        }
        found == objects.len()
    }
}

/// The manifest without tracking marks, without `creationTimestamp: null` in its templates, and with references in
/// place of the values of Secrets, which a command may be unable to read.
fn normalize_manifest(manifest: &Manifest) -> Cow<'_, Manifest> {
    fn strip_null_timestamps(value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(strip_null_timestamps),
            Value::Object(fields) => fields.retain(|name, field| {
                strip_null_timestamps(field);
                name != "creationTimestamp" || !field.is_null()
            }),
            _ => {}
        }
    }
    let is_old = ["/spec/template", "/spec/jobTemplate", "/template"]
        .iter()
        .any(|path| {
            let template = manifest.object.pointer(path);
            template.is_some_and(|template| {
                template["metadata"].get("creationTimestamp") == Some(&Value::Null)
            })
        });
    let mut manifest = manifest.without_tracking_marks();
    if let Cow::Owned(object) = concealed(&manifest.object) {
        manifest = Cow::Owned(manifest.with_object(object));
    }
    if !is_old {
        return manifest;
    }
    let mut object = Value::clone(&manifest.object);
    strip_null_timestamps(&mut object);
    Cow::Owned(Manifest::of_snapshot(object))
}

/// The workloads that the autoscalers in a selection scale.
fn autoscaled_workloads(selection: &Selection) -> HashSet<ManifestId> {
    ignored::scaled(selection.manifests.iter().map(|manifest| &**manifest))
}

/// Digest of the selection without the replicas that an autoscaler sets.
fn digest_ignoring_autoscaling(selection: &Selection) -> Digest {
    let scaled = autoscaled_workloads(selection);
    let mut all = String::new();
    for manifest in &selection.manifests {
        let manifest = normalize_manifest(manifest);
        let unscaled = scaled
            .contains(&manifest.id.any_version())
            .then(|| without_replicas(&manifest.object));
        all += &unscaled.flatten().unwrap_or(manifest.digest).to_string();
    }
    Digest::of_bytes(all.as_bytes())
}

impl SnapshotCheckCache {
    fn get(&self, placement: &ObjectKey, uid: &str) -> Option<StoredSnapshotContent> {
        let known = self.held.lock();
        let (of, held) = known.get(placement)?;
        (of == uid).then(|| held.clone())
    }

    fn insert(&self, placement: &ObjectKey, uid: String, held: StoredSnapshotContent) {
        self.held.lock().insert(placement.clone(), (uid, held));
    }

    /// Whether somebody has changed an object that waits for the next version since the first check of a snapshot.
    fn is_edited(&self, placement: &ObjectKey, uid: &str, now: Vec<Digest>) -> bool {
        let mut waiting = self.waiting.lock();
        match waiting.get(placement) {
            Some((of, first)) if of == uid => *first != now,
            _ => {
                waiting.insert(placement.clone(), (uid.to_owned(), now));
                false
            }
        }
    }

    pub(super) fn forget(&self, placement: &ObjectKey) {
        self.held.lock().remove(placement);
        self.waiting.lock().remove(placement);
    }
}

impl Resources {
    async fn fetch_snapshot_parts(&self, group: &Group) -> Result<Vec<Snapshot>, ApiError> {
        let client = self.inner.watches.client();
        let mut parts = Vec::new();
        for part in group.objects() {
            let namespace = part.metadata.namespace.as_deref().unwrap_or_default();
            if let Some(mut part) =
                get_live::<Snapshot>(client, namespace, &part.name_any()).await?
            {
                secret_values::reveal_snapshot(client, &mut part).await?;
                parts.push(part);
            }
        }
        Ok(parts)
    }

    /// Reads the latest snapshot of a placement, so that [`Self::hash_in`] does not have to read it again.
    pub async fn fetch_and_cache_parts(
        &self,
        placement: &ObjectKey,
        group: &Group,
    ) -> Result<Vec<Snapshot>, ApiError> {
        let parts = self.fetch_snapshot_parts(group).await?;
        let uid = group.master.as_ref().and_then(|master| master.uid());
        let held = StoredSnapshotContent::of(
            objects_in(parts.clone()),
            Edition::of(group.master.as_deref()),
        );
        let stored = &self.inner.stored;
        stored.insert(placement, uid.unwrap_or_default(), held);
        Ok(parts)
    }

    /// The hash of the latest snapshot of a placement if that contains the selection; otherwise the hash of a new
    /// snapshot.
    ///
    /// # Errors
    /// The hub's API server did not return the objects of the snapshot.
    pub async fn hash_in(
        &self,
        placement: &ObjectKey,
        latest: Option<&Group>,
        selection: &Selection,
    ) -> Result<Digest, ApiError> {
        let reported = latest
            .and_then(Group::hash)
            .and_then(|hash| hash.parse().ok());
        let (Some(group), Some(reported)) = (latest, reported) else {
            return Ok(selection.hash);
        };
        let stored = &self.inner.stored;
        let master = group.master.as_ref();
        let uid = master.and_then(|master| master.uid()).unwrap_or_default();
        let edition = Edition::of(group.master.as_deref());
        let is_edited = !edition.places_what_authors_wrote() && {
            let waiting = waiting::objects(selection, edition).map(|manifest| manifest.digest);
            stored.is_edited(placement, &uid, waiting.collect())
        };
        if is_hash_of(reported, selection) {
            let is_noted = |held| {
                matches!(
                    held, StoredSnapshotContent::Selection { hash, .. } if hash == selection.hash
                )
            };
            if !stored.get(placement, &uid).is_some_and(is_noted) {
                let held = StoredSnapshotContent::Selection {
                    hash: selection.hash,
                    contents: digest_ignoring_autoscaling(selection),
                };
                stored.insert(placement, uid, held);
            }
            return Ok(reported);
        }
        let held = match stored.get(placement, &uid) {
            Some(held) => held,
            None => {
                let held = StoredSnapshotContent::of(
                    objects_in(self.fetch_snapshot_parts(group).await?),
                    edition,
                );
                stored.insert(placement, uid, held.clone());
                held
            }
        };

        Ok(
            if !is_edited && held.matches_selection(selection, edition) {
                reported
            } else {
                selection.hash
            },
        )
    }
}

/// The content that waits for the next version, if `hash` from [`Resources::hash_in`] is the latest snapshot's.
pub fn content_awaiting_next_version(
    latest: Option<&Group>,
    selection: &Selection,
    hash: Digest,
) -> Vec<LeftOut> {
    match latest.filter(|group| group.hash() == Some(&hash.to_string())) {
        Some(group) => waiting::left_out(selection, Edition::of(group.master.as_deref())),
        None => Vec::new(),
    }
}

fn objects_in(parts: Vec<Snapshot>) -> Vec<Value> {
    let raw = parts
        .into_iter()
        .flat_map(|part| part.spec.selected_resources);
    raw.map(|raw| raw.0).collect()
}

/// Whether a hash is that of a selection, in any form.
pub(super) fn is_hash_of(hash: Digest, selection: &Selection) -> bool {
    let objects = selection.manifests.iter().map(|it| (&it.object, it.digest));
    hash == selection.hash || is_former_hash(hash, objects)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn null_creation_timestamp_in_templates_does_not_change_the_digest() {
        let digest = |metadata: Value| {
            let template = json!({"metadata": metadata});
            let object = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a"},
                "spec": {"template": template, "volumeClaimTemplates": [template]}});
            normalize_manifest(&Manifest::of_snapshot(object)).digest
        };
        let old = digest(json!({"name": "a", "creationTimestamp": null}));
        assert_eq!(old, digest(json!({"name": "a"})));
        assert_ne!(old, digest(json!({"name": "b", "creationTimestamp": null})));
    }
}
