//! The state of one manifest during a pass.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use kube::core::DynamicObject;
use serde_json::json;
use windlass_api::conditions::ManifestReason;
use windlass_api::placement::ApplyStrategyType;
use windlass_api::work::{AppliedWork, Origin};
use windlass_cluster::discovery::KnownKind;
use windlass_render::availability::assess;
use windlass_render::manifest::{Manifest, ManifestId, Problem, is_own};
use windlass_render::report::ManifestOutcome;
use windlass_render::revision::{Record, Revision, text_of};
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use crate::ignored::{self, REPLICAS, with_live_values};
use crate::inventory::Inventory;
use crate::object::state_of;
use crate::outcome::Desired;

/// How long to wait for another object before the next look, if no change is reported.
pub(crate) const WAIT: Duration = Duration::from_millis(500);

/// Facts that all manifests of a pass share.
pub(crate) struct Facts {
    pub work: AppliedWork,
    pub work_uid: String,
    pub inventory: Inventory,
    pub apply: EffectiveApply,
    pub digest: Digest,
    /// The version to deliver, if the caller tracks versions.
    pub revision: Option<Revision>,
    /// The existing objects were not placed by this placement.
    pub is_taken: bool,
    /// The placement is protected against deletion.
    pub is_protected: bool,
}

impl Facts {
    /// The record to write after everything is applied. An equal record stays as it is, so a snapshot with the same
    /// content costs no write. A record without a version gets one: otherwise a hub that is restored from a backup
    /// would not detect that the cluster has a later version.
    pub fn record(&self) -> String {
        let text = text_of(&self.work).unwrap_or_default();
        let digest = self.digest.to_string();
        let known = Record::parse(text);
        let is_recorded = known.digest.as_ref() == Some(&digest) && known.revision.is_some();
        match &self.revision {
            None => digest,
            Some(_) if !self.is_taken && is_recorded => text.to_owned(),
            Some(revision) => Record::new(Some(self.digest), revision).to_string(),
        }
    }

    /// The record to write while some objects are not applied yet, because the cluster no longer has the complete
    /// earlier version.
    pub fn begun(&self) -> Option<String> {
        let Some(revision) = &self.revision else {
            return text_of(&self.work).map(str::to_owned);
        };
        let mut record = Record::new(None, revision);
        record.is_taking = self.is_taken;
        Some(record.to_string())
    }

    /// Whether an apply takes over fields that others own. The API's client-side apply takes over every field in the
    /// manifest, like a forced apply.
    pub fn takes_fields(&self) -> bool {
        self.apply.type_ != ApplyStrategyType::ServerSideApply || self.apply.force_conflicts
    }

    /// Name of the AppliedWork. Failures are stored under it.
    pub fn work_name(&self) -> &str {
        self.work.metadata.name.as_deref().unwrap_or_default()
    }
}

/// What an item needs.
pub(crate) enum Todo {
    /// Nothing: it is up to date, or nothing can be done now.
    Nothing,
    /// The object itself must be read.
    Read,
    /// It must be applied.
    Apply(Basis),
}

/// The starting point of an apply.
#[derive(Default)]
pub(crate) struct Basis {
    /// The object does not exist.
    pub absent: bool,
    /// The origin to record first.
    pub note: Option<Origin>,
    /// A patch that first moves the ownership of fields to the hub.
    pub migration: Option<json_patch::Patch>,
    /// It reverts a change by somebody else.
    pub put_back: bool,
    /// Somebody had removed its owner reference.
    pub disowned: bool,
    /// The object already existed, and the hub takes over the manifest's fields.
    pub takes_fields: bool,
}

/// See the module.
pub(crate) struct Item<'a> {
    pub ordinal: usize,
    pub manifest: &'a Manifest,
    /// Fields that the placement leaves to the cluster.
    pub ignored: BTreeSet<String>,
    /// An autoscaler on the cluster changes its replicas.
    pub is_scaled: bool,
    pub kind: Option<KnownKind>,
    pub live: Option<Arc<DynamicObject>>,
    pub todo: Todo,
    /// It was applied in this pass.
    pub applied: bool,
    /// The object existed although the hub expected to create it.
    pub met: bool,
    /// Other managers lost the manifest's fields.
    pub took_fields: bool,
    pub problem: Option<Problem>,
    /// When to look again even if nothing changes.
    pub retry: Option<Duration>,
    /// An error that may mean that the cluster is unreachable.
    pub outage: bool,
}

/// The manifests of a desired state. If two are for the same object, the first one counts.
pub(crate) fn items(desired: &Desired) -> Vec<Item<'_>> {
    let mut seen: HashMap<ManifestId, usize> = HashMap::new();
    let scaled = ignored::scaled(desired.manifests.iter().map(|manifest| &**manifest));
    let mut items = Vec::with_capacity(desired.manifests.len());
    for (ordinal, manifest) in desired.manifests.iter().enumerate() {
        let mut item = Item {
            ordinal,
            manifest,
            ignored: ignored::fields_of(&manifest.id, &desired.ignored, &scaled),
            is_scaled: false,
            kind: None,
            live: None,
            todo: Todo::Nothing,
            applied: false,
            met: false,
            took_fields: false,
            problem: manifest.problem.clone(),
            retry: None,
            outage: false,
        };
        if item.problem.is_none() {
            let first = *seen.entry(manifest.id.any_version()).or_insert(ordinal);
            if first != ordinal {
                let message = format!(
                    "{} is in the placement more than once; the hub uses the one at position {first}",
                    manifest.id
                );
                item.stop(ManifestReason::Duplicated, message, None);
            }
        }
        if item.problem.is_none() && is_own(&manifest.id) {
            let message = format!(
                "{} is needed by the hub on the cluster and can't be placed; remove it from the placement",
                manifest.id
            );
            item.stop(ManifestReason::ManifestApplyFailed, message, None);
        }
        items.push(item);
    }
    items
}

impl Item<'_> {
    /// Skips the item in this pass.
    pub fn stop(&mut self, reason: ManifestReason, message: String, retry: Option<Duration>) {
        self.problem = Some(Problem { reason, message });
        self.todo = Todo::Nothing;
        self.retry = retry;
    }

    /// Skips the item until another change has happened.
    pub fn wait(&mut self, message: String) {
        self.stop(ManifestReason::PreparingToProcess, message, Some(WAIT));
    }

    /// The manifest with the cluster's values in the fields that are left to it.
    pub fn manifest_for(&self, live: &DynamicObject) -> Cow<'_, Manifest> {
        with_live_values(self.manifest, &self.ignored_fields(), live)
    }

    /// The fields that are left to the cluster.
    pub fn ignored_fields(&self) -> BTreeSet<&str> {
        let scaled = self.is_scaled.then_some(REPLICAS);
        self.ignored
            .iter()
            .map(String::as_str)
            .chain(scaled)
            .collect()
    }

    /// Digest of the desired content: the manifest without the fields that the placement leaves to the cluster.
    pub fn digest(&self) -> Digest {
        match self.ignored.is_empty() {
            true => self.manifest.digest,
            false => Digest::of_json(&json!([self.manifest.digest.to_string(), self.ignored])),
        }
    }

    /// Identifies a state of the object together with its desired content.
    pub fn state_of(&self, live: &DynamicObject) -> (String, String) {
        let (uid, version) = state_of(live);
        match self.ignored.is_empty() {
            true => (uid, version),
            false => (uid, format!("{version} {}", self.digest())),
        }
    }

    pub fn id(&self) -> &ManifestId {
        &self.manifest.id
    }

    /// Its result.
    pub fn outcome(&self) -> ManifestOutcome {
        let live = self.live.as_deref();
        ManifestOutcome {
            id: self.id().clone(),
            envelope: self.manifest.envelope.clone(),
            problem: self.problem.clone(),
            available: live
                .filter(|_| self.problem.is_none())
                .map(|live| assess(self.id(), live)),
            generation: live.and_then(|live| live.metadata.generation).unwrap_or(0),
            live: None,
        }
    }

    /// The object on the member after it was applied.
    pub fn applied_object(&self) -> Option<Arc<DynamicObject>> {
        self.live.clone().filter(|_| self.problem.is_none())
    }
}

#[cfg(test)]
mod tests {
    use windlass_api::ObjectKey;
    use windlass_api::placement::ApplyStrategy;
    use windlass_render::parent::Parent;

    use super::*;

    #[test]
    fn the_first_of_two_counts() {
        let object = |version: &str, name: &str| {
            Arc::new(Manifest::of_snapshot(
                json!({"apiVersion": format!("example.com/{version}"), "kind": "Thing",
                "metadata": {"name": name}}),
            ))
        };
        let nameless = Arc::new(Manifest::of_snapshot(
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {}}),
        ));
        let desired = Desired {
            parent: Parent {
                placement: ObjectKey::cluster("w"),
                rival: None,
            },
            work_name: "w".into(),
            work_namespace: "n".into(),
            digest: Digest::of_bytes(b""),
            strategy: ApplyStrategy::default(),
            mirror: false,
            ignored: Vec::new(),
            is_protected: false,
            manifests: [
                object("v1", "a"),
                object("v1", "b"),
                object("v2", "a"),
                Arc::clone(&nameless),
                nameless,
            ]
            .into(),
        };
        let reasons: Vec<_> = items(&desired)
            .iter()
            .map(|item| item.problem.as_ref().map(|p| p.reason))
            .collect();
        let erred = Some(ManifestReason::DecodingErred);
        assert_eq!(
            reasons,
            [None, None, Some(ManifestReason::Duplicated), erred, erred]
        );
    }

    #[test]
    fn what_the_hub_stands_on_is_refused_and_the_rest_is_not() {
        let role = |name: &str| {
            Arc::new(Manifest::of_snapshot(
                json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
                "metadata": {"name": name}}),
            ))
        };
        let desired = Desired {
            parent: Parent {
                placement: ObjectKey::cluster("w"),
                rival: None,
            },
            work_name: "w".into(),
            work_namespace: "n".into(),
            digest: Digest::of_bytes(b""),
            strategy: ApplyStrategy::default(),
            mirror: false,
            ignored: Vec::new(),
            is_protected: false,
            manifests: [role("windlass-hub"), role("web")].into(),
        };
        let items = items(&desired);
        let refused = items[0].problem.as_ref().unwrap();
        assert_eq!(refused.reason, ManifestReason::ManifestApplyFailed);
        assert!(
            refused.message.starts_with("ClusterRole windlass-hub is "),
            "{}",
            refused.message
        );
        assert_eq!(items[1].problem, None);
    }
}
