//! A Namespace that several placements place. The first one owns it, and hands it over when it leaves.
//!
//! The others share it. Each adds the labels and annotations that the Namespace lacks, and records them in an
//! annotation, so that they are removed again. If a value differs, that of the owner stays, and the other placement
//! reports drift. It does not fail: during a change, two placements would otherwise wait for each other's rollout.
//!
//! Placements also share a CRD whose spec suits all of them. That needs no write, so the planner alone handles it.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::ResourceExt;
use kube::core::DynamicObject;
use serde::{Deserialize, Serialize};
use serde_json::json;
use windlass_api::gitops::is_tracking_mark;
use windlass_api::registry::keys;
use windlass_cluster::ApiError;
use windlass_objects::differences::DiffKind;
use windlass_status::digest::Digest;

use crate::client::works::AppliedWorkStore;
use crate::client::writer::MemberWriter;
use crate::join::lock_client::OwnershipLockClient;
use crate::rules::changed_fields::{between, comparable};
use crate::rules::marks::{Marks, as_json, marked, precondition_op};
use crate::sync::facts::SyncContext;
use crate::sync::item::SyncItem;
use crate::watch::memory::{CachedComparison, Memory};

type MetadataPairs = BTreeMap<String, String>;

/// The keys that a placement has added.
#[derive(Default, Deserialize, Serialize)]
struct AddedMetadataKeys {
    work: String,
    labels: Vec<String>,
    annotations: Vec<String>,
}

/// The labels and annotations of a Namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct NamespaceMetadata {
    labels: MetadataPairs,
    annotations: MetadataPairs,
}

impl NamespaceMetadata {
    fn of(object: &DynamicObject) -> Self {
        Self {
            labels: object.labels().clone(),
            annotations: object.annotations().clone(),
        }
    }

    /// Removes what the matching AppliedWorks have added, except keys of `wanted`. Returns all keys that they added.
    fn remove_added_keys(
        &mut self,
        wanted: &Self,
        matches: impl Fn(&str) -> bool,
    ) -> AddedMetadataKeys {
        let mut all = AddedMetadataKeys::default();
        self.annotations.retain(|key, text| {
            let record = key
                .starts_with(keys::SHARED_BY_PREFIX)
                .then(|| serde_json::from_str::<AddedMetadataKeys>(text).ok());
            let Some(added) = record.flatten().filter(|added| matches(&added.work)) else {
                return true;
            };
            all.labels.extend(added.labels);
            all.annotations.extend(added.annotations);
            false
        });
        self.labels
            .retain(|key, _| wanted.labels.contains_key(key) || !all.labels.contains(key));
        self.annotations.retain(|key, _| {
            wanted.annotations.contains_key(key) || !all.annotations.contains(key)
        });
        all
    }

    /// The metadata with the additions of a placement that shares the Namespace.
    fn with_added_keys(mut self, wanted: &Self, work: &str) -> Self {
        let before = self.remove_added_keys(wanted, |other| other == work);
        let added = AddedMetadataKeys {
            work: work.to_owned(),
            labels: add_missing_pairs(&mut self.labels, &wanted.labels, &before.labels),
            annotations: add_missing_pairs(
                &mut self.annotations,
                &wanted.annotations,
                &before.annotations,
            ),
        };
        if !added.labels.is_empty() || !added.annotations.is_empty() {
            let hash = Digest::of_bytes(work.as_bytes()).to_string();
            let key = format!("{}{}", keys::SHARED_BY_PREFIX, &hash[..8]);
            self.annotations.insert(key, json!(added).to_string());
        }
        self
    }
}

/// Adds the missing pairs. Returns their keys, and those that were added before and still have the wanted value. A
/// value is never changed, because the owner may want it by now: it is removed, and the next sync adds it if the owner
/// has not.
fn add_missing_pairs(
    live: &mut MetadataPairs,
    wanted: &MetadataPairs,
    before: &[String],
) -> Vec<String> {
    let mut added = Vec::new();
    for (key, value) in wanted {
        match live.get(key) {
            None => drop(live.insert(key.clone(), value.clone())),
            Some(found) if before.contains(key) && found == value => {}
            Some(_) if before.contains(key) => {
                live.remove(key);
                continue;
            }
            Some(_) => continue,
        }
        added.push(key.clone());
    }
    added
}

/// Updates the shared Namespaces of one sync.
pub(crate) struct SharedNamespaceUpdater<'a> {
    pub writer: &'a MemberWriter,
    pub works: &'a AppliedWorkStore,
    pub lock_client: &'a OwnershipLockClient,
    pub memory: &'a Memory,
    pub facts: &'a SyncContext,
}

impl SharedNamespaceUpdater<'_> {
    /// Updates the Namespaces that this placement shares, and removes outdated additions from those that it owns.
    pub(super) async fn run(&self, items: &mut [SyncItem<'_>]) -> Result<(), ApiError> {
        for item in items
            .iter_mut()
            .filter(|item| item.is_namespace() && item.problem.is_none())
        {
            match self.update_namespace(item).await {
                Ok(()) => {}
                Err(ApiError::Conflict(_) | ApiError::NotFound(_)) => {
                    item.mark_waiting(
                        "the Namespace has changed on the cluster; the hub will retry".to_owned(),
                    );
                }
                Err(error) => {
                    let message = error.message().to_owned();
                    item.fail_write(self.memory, self.facts, error, message)?;
                }
            }
        }
        Ok(())
    }

    async fn update_namespace(&self, item: &mut SyncItem<'_>) -> Result<(), ApiError> {
        let (Some(mut live), Some(kind)) = (item.live.clone(), &item.kind) else {
            return Ok(());
        };
        let has_additions = || {
            live.annotations()
                .keys()
                .any(|key| key.starts_with(keys::SHARED_BY_PREFIX))
        };
        if !(item.is_shared || has_additions() && self.facts.owns(item.id(), &live)) {
            return Ok(());
        }
        let (work, id) = (self.facts.work_name(), item.id());
        let manifest = item.manifest_with_live_values(&live);
        let wanted = marked(&manifest.object, &Marks::default());
        let mut wanted = wanted
            .as_ref()
            .map(NamespaceMetadata::of)
            .unwrap_or_default();
        for pairs in [&mut wanted.labels, &mut wanted.annotations] {
            pairs.retain(|key, _| !is_tracking_mark(key));
        }
        let now = NamespaceMetadata::of(&live);
        let mut next = now.clone();
        if item.is_shared {
            next = next.with_added_keys(&wanted, work);
        } else {
            next.remove_added_keys(&wanted, |other| {
                other == work || !self.works.may_exist(other)
            });
        }
        if next != now {
            self.lock_client.check_write_allowed().await?;
            // The cache omits some annotations, so the patch names only the keys that change.
            let document = |of: &NamespaceMetadata| {
                json!({
                    "metadata": {"labels": of.labels, "annotations": of.annotations}
                })
            };
            let mut patch = json_patch::diff(&document(&now), &document(&next));
            let version = precondition_op(&live);
            patch.0.splice(0..0, serde_json::from_value(version).ok());
            let patched = self.writer.json_patch_dyn(&kind.resource, id, &patch);
            live = Arc::new(patched.await?);
        }
        if item.is_shared {
            let (hub, member) = (
                comparable(&manifest, &manifest.object),
                comparable(&manifest, &as_json(&live)),
            );
            let mut fields = between(id, &hub, &member);
            fields.listed.retain(|field| field.value_in_hub.is_some());
            let inputs = manifest.digest;
            item.comparison = Some(CachedComparison {
                inputs,
                fields: Arc::new(fields),
            });
            item.listed_as = Some(DiffKind::Drift);
        }
        item.live = Some(live);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labelled(pairs: &[(&str, &str)]) -> NamespaceMetadata {
        let pairs = pairs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        NamespaceMetadata {
            labels: pairs.collect(),
            ..NamespaceMetadata::default()
        }
    }

    #[test]
    fn sharing_a_namespace_adds_labels_but_overwrites_none() {
        let wanted = labelled(&[("team", "b"), ("mesh", "on")]);
        let shared = labelled(&[("team", "a")]).with_added_keys(&wanted, "b");
        assert_eq!(
            shared.labels,
            labelled(&[("team", "a"), ("mesh", "on")]).labels
        );
        assert_eq!(shared.clone().with_added_keys(&wanted, "b"), shared);
    }

    #[test]
    fn added_namespace_label_is_updated_and_removed_with_its_manifest() {
        let owned = labelled(&[("team", "a")]);
        let shared = owned
            .clone()
            .with_added_keys(&labelled(&[("mesh", "on")]), "b");
        assert_eq!(
            shared
                .clone()
                .with_added_keys(&NamespaceMetadata::default(), "b"),
            owned
        );
        let changed = labelled(&[("mesh", "off")]);
        let twice = shared
            .with_added_keys(&changed, "b")
            .with_added_keys(&changed, "b");
        assert_eq!(twice.labels["mesh"], "off");
    }

    #[test]
    fn namespace_owner_removes_labels_of_a_departed_placement() {
        let mut live = NamespaceMetadata::default()
            .with_added_keys(&labelled(&[("mesh", "on"), ("team", "a")]), "b");
        let owned = labelled(&[("team", "a")]);
        live.remove_added_keys(&owned, |work| work == "c");
        assert_eq!(live.labels.len(), 2);
        live.remove_added_keys(&owned, |work| work == "b");
        assert_eq!(live, owned);
    }
}
