//! The versions of an app that clusters have had, and how each has fared (docs/reference/ledger.md).
//!
//! The hub writes a verdict before the step that it follows from. So deleting a run changes none.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::json;
use windlass_api::ObjectKey;
use windlass_api::decisions::RollbackRequest;
use windlass_api::placement::ApplyStrategy;
use windlass_api::registry::keys;
use windlass_api::run::StageConfig;
use windlass_api::scoped::Placement;
use windlass_rollout::touches_no_object;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

/// Maximum number of entries.
const MOST_ENTRIES: usize = 16;
/// The size in bytes above which further entries are dropped. All annotations of an object share 256 KiB.
const LARGEST: usize = 32 * 1024;

/// A version of an app, for all its clusters.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
pub struct Version {
    /// Digest of the content of resources and overrides, and of the apply strategy. Unlike names and indexes, it is
    /// the same after a restore.
    pub digest: String,
    /// The index of the resource snapshot, which also has the variants.
    pub index: u64,
    /// The beginning of the snapshot's hash, because an index can have other content after a restore.
    pub hash: String,
    /// Keys of the override snapshots.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overrides: Vec<String>,
    /// The apply strategy, unless it is the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub apply: Option<ApplyStrategy>,
}

impl Version {
    pub fn override_keys(&self) -> impl Iterator<Item = ObjectKey> {
        self.overrides.iter().map(|text| key_of(text))
    }

    pub(crate) fn has_override(&self, snapshot: &ObjectKey) -> bool {
        self.override_keys().any(|it| it == *snapshot)
    }

    /// The apply strategy of a rollback to it. Whether the hub changes clusters at all is no part of a rollback.
    pub(crate) fn apply_for_rollback(&self, current: EffectiveApply) -> EffectiveApply {
        let own = EffectiveApply::of(self.apply.as_ref());
        match own.reports_diff() || current.reports_diff() {
            true => current,
            false => own,
        }
    }

    /// Whether a rollback from `other` would apply objects in another way.
    #[must_use]
    pub fn applies_differently(&self, other: &Self) -> bool {
        let current = EffectiveApply::of(other.apply.as_ref());
        let [from, to] =
            [current, self.apply_for_rollback(current)].map(EffectiveApply::to_strategy);
        from != to && !touches_no_object(Some(&from), Some(&to))
    }

    /// Whether it has the resources of a snapshot with this hash.
    #[must_use]
    pub fn has_resources(&self, hash: &str) -> bool {
        short_hash(hash) == self.hash
    }
}

/// Identifies a stage by its selector. A name would not do: another strategy may give it to other clusters.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StageId(String);

impl StageId {
    pub(crate) fn of(stage: &StageConfig) -> Self {
        Self(digest(&json!(stage.label_selector)))
    }
}

/// What a stage has found about a version.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Passed,
    Failed,
}

/// What has become of a version.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Outcome {
    #[default]
    Open,
    /// Its run has succeeded, or it needed none. In a rolling update, it was available on a cluster.
    Succeeded,
    /// Only a person's request brings it back.
    Rejected,
}

#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    #[serde(flatten)]
    pub version: Version,
    #[serde(default)]
    pub outcome: Outcome,
    /// UID of the run with which it has succeeded. That run's status follows later, or not at all after an abort.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) run: Option<String>,
    /// Whether it was the target of a rollback. Among rejected versions with the same resources, `--to` takes this
    /// one, because the clusters had it last.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) restored: bool,
    /// Whether a retry has lifted its rejection, and no cluster has got it since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) awaits_retry: bool,
    /// None if it has reached its clusters without stages, as in a rolling update.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) stages: Option<BTreeMap<StageId, Verdict>>,
}

impl Entry {
    pub(crate) fn verdict(&self, stage: &StageId) -> Option<Verdict> {
        self.stages.as_ref()?.get(stage).copied()
    }

    /// Gives it another attempt.
    pub(crate) fn reopen(&mut self) {
        self.awaits_retry |= self.is_rejected();
        self.outcome = Outcome::Open;
    }

    pub(crate) fn has_succeeded(&self) -> bool {
        self.outcome == Outcome::Succeeded
    }

    #[must_use]
    pub fn is_rejected(&self) -> bool {
        self.outcome == Outcome::Rejected
    }

    /// Whether it has succeeded on a cluster. A run also succeeds if all its clusters leave before their turn.
    #[must_use]
    pub fn has_served(&self) -> bool {
        self.has_succeeded() && (self.stages.is_none() || self.has_passed_a_stage())
    }

    pub(crate) fn has_passed_a_stage(&self) -> bool {
        let mut all = self.stages.iter().flat_map(BTreeMap::values);
        all.any(|it| *it == Verdict::Passed)
    }
}

/// Where the last run or rollback has taken the clusters.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Target {
    /// Digest of the version.
    pub version: String,
    /// UID of the run; none for the rollback of a rolling update.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// When the run has set it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
    /// Whether the run has taken clusters back.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_back: bool,
    /// The run's stages without their tasks, unless a class has the stages.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stages: Vec<StageConfig>,
}

#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub struct Ledger {
    /// Oldest first.
    pub versions: Vec<Entry>,
    /// Digest of the newest version that a cluster has. A rollback leaves it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) running: Option<String>,
    /// Digest of the version that the clusters ran before that one. A rollback goes there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) previous: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) target: Option<Target>,
    /// The last request of a rolling update. It outlasts the pause, until a new version replaces it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<RollbackRequest>,
    /// UID of a user's run that has given clusters the running version again, with other labels.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) relabelled_by: Option<String>,
    /// Digest of the last version on the hub that has had its run, or needed none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) started: Option<String>,
    /// UID of the last automatic run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) run: Option<String>,
    /// Digest of what the last catch-up run was for, as long as that is not done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) catch_up: Option<String>,
}

impl Ledger {
    /// The ledger in a placement's annotations.
    #[must_use]
    pub fn of(placement: &Placement) -> Self {
        let text = placement.annotations().get(keys::LEDGER);
        Self::read(text.map(String::as_str), placement)
    }

    /// `text` is that of the placement, or of its copy.
    pub(crate) fn read(text: Option<&str>, placement: &Placement) -> Self {
        let stored = text.and_then(|it| serde_json::from_str(it).ok());
        let converted = || {
            let converted = windlass_migrate::ledger::convert(placement.annotations())?;
            serde_json::from_value(converted).ok()
        };
        stored.or_else(converted).unwrap_or_default()
    }

    #[must_use]
    pub fn running(&self) -> Option<&Entry> {
        self.entry(self.running.as_ref()?)
    }

    #[must_use]
    pub fn previous(&self) -> Option<&Entry> {
        self.entry(self.previous.as_ref()?)
    }

    /// The version that `--to` means by these resources: the newest one, if possible one that has served.
    #[must_use]
    pub fn with_resources(&self, hash: &str) -> Option<&Entry> {
        let all = self.versions.iter();
        let same = all.filter(|it| it.version.has_resources(hash));
        same.max_by_key(|it| {
            (
                !it.is_rejected(),
                it.has_served(),
                it.is_rejected() && it.restored,
            )
        })
    }

    /// The version that a request asks for, if the ledger has it. `hash` is that of its resources, and `latest` the
    /// digest of the version on the hub, which is no target unless the request names it.
    pub(crate) fn requested(
        &self,
        request: &RollbackRequest,
        hash: &str,
        latest: &str,
    ) -> Option<&Version> {
        let all = self.versions.iter();
        let same = all.filter(|it| it.version.has_resources(hash) && !request.current_overrides);
        let named = same.filter(|it| match &request.version {
            Some(digest) => it.version.digest == *digest,
            None => it.version.digest != latest,
        });
        let is_previous = |it: &Entry| self.previous.as_ref() == Some(&it.version.digest);
        let best = named.max_by_key(|it| (is_previous(it), !it.is_rejected(), it.has_served()));
        best.map(|it| &it.version)
    }

    /// Why a request is refused: a cluster has got a newer version than the one that it leaves, or somebody has gone
    /// back past its target.
    pub(crate) fn refusal_of(&self, request: &RollbackRequest) -> Option<String> {
        let (leaves, running) = (request.leaves.as_ref()?, &self.running()?.version);
        let is_passed = request.only_back
            && request
                .version
                .as_ref()
                .is_some_and(|it| self.is_rejected(it));
        (is_passed || self.position(leaves) < self.position(&running.digest)).then(|| {
            format!(
                "the clusters have moved on to version {} since the rollback was requested",
                running.index
            )
        })
    }

    /// The override snapshots that must not expire: those of the versions that runs have rolled out.
    #[must_use]
    pub fn kept_overrides(placement: &Placement) -> BTreeSet<ObjectKey> {
        // This is asked after each write of a status, and most apps have no override.
        let text = placement.annotations().get(keys::LEDGER);
        if !placement.uses_runs() || !text.is_some_and(|it| it.contains("\"overrides\"")) {
            return BTreeSet::new();
        }
        let all = Self::of(placement).versions;
        let of_runs = all.iter().filter(|it| it.stages.is_some());
        of_runs.flat_map(|it| it.version.override_keys()).collect()
    }

    pub(crate) fn entry(&self, digest: &str) -> Option<&Entry> {
        self.versions.get(self.position(digest)?)
    }

    pub(crate) fn entry_mut(&mut self, digest: &str) -> Option<&mut Entry> {
        let mut all = self.versions.iter_mut();
        all.find(|it| it.version.digest == digest)
    }

    pub(crate) fn position(&self, digest: &str) -> Option<usize> {
        let mut all = self.versions.iter();
        all.position(|it| it.version.digest == digest)
    }

    pub(crate) fn last_success(&self) -> Option<&Entry> {
        self.versions.iter().rfind(|it| it.has_succeeded())
    }

    pub(crate) fn is_last_success(&self, digest: &str) -> bool {
        self.last_success()
            .is_some_and(|it| it.version.digest == digest)
    }

    pub(crate) fn is_rejected(&self, digest: &str) -> bool {
        self.entry(digest).is_some_and(Entry::is_rejected)
    }

    /// Whether the hub starts no run for a version by itself.
    pub(crate) fn has_had_run(&self, digest: &str) -> bool {
        self.started.as_deref() == Some(digest) || self.is_rejected(digest)
    }

    /// Whether a version has succeeded last, or has served before that one. Bringing it back is a revert.
    pub(crate) fn is_recent_success(&self, digest: &str) -> bool {
        self.position(digest).is_some_and(|at| {
            let later = self.versions.iter().skip(at + 1);
            self.versions[at].has_succeeded() && later.filter(|it| it.has_served()).count() <= 1
        })
    }

    /// The entry of a version. A new one comes last.
    pub(crate) fn add(&mut self, version: &Version) -> &mut Entry {
        let at = self.position(&version.digest).unwrap_or_else(|| {
            self.versions.push(Entry {
                version: version.clone(),
                ..Entry::default()
            });
            self.versions.len() - 1
        });
        &mut self.versions[at]
    }

    /// Makes a version the newest. A revert forgets the versions that it takes back: they are never the one before,
    /// and count as new if they return.
    pub(crate) fn make_newest(&mut self, version: &Version) -> &mut Entry {
        let is_revert = self.is_recent_success(&version.digest);
        if let Some(at) = self.position(&version.digest) {
            let mut later = self.versions.split_off(at + 1);
            later.retain(|it| !is_revert || it.is_rejected());
            self.versions.splice(at..at, later);
        }
        self.add(version)
    }

    /// Rejects the versions that a person goes back from, or past. If the ledger lacks the target, its index says which
    /// are later.
    pub(crate) fn go_back(&mut self, target: &Version) {
        let (at, index) = (self.position(&target.digest), target.index);
        let running = self.running.as_ref().and_then(|it| self.position(it));
        for (position, entry) in self.versions.iter_mut().enumerate() {
            let is_left = match at {
                Some(at) => position > at,
                None if self.running.as_ref() == Some(&entry.version.digest) => {
                    entry.version.index >= index
                }
                None => entry.version.index > index,
            };
            entry.restored |= at == Some(position);
            let has_not_begun = entry.outcome == Outcome::Open
                && !entry.awaits_retry
                && running.is_some_and(|it| position > it);
            if is_left && has_not_begun {
                // The rollback replaces its run, so it gets another one.
                self.started.take_if(|it| *it == entry.version.digest);
            } else if is_left {
                entry.outcome = Outcome::Rejected;
            } else if at == Some(position) && entry.is_rejected() {
                entry.outcome = Outcome::Open;
            }
        }
    }

    /// Ends the retries that have reached a cluster. One that another version has replaced before that is rejected
    /// again. `latest` is the digest of the version on the hub.
    pub(crate) fn settle_retries(&mut self, latest: &str) {
        let newest = self.versions.len().saturating_sub(1);
        for (position, entry) in self.versions.iter_mut().enumerate() {
            if entry.outcome != Outcome::Open
                || self.running.as_ref() == Some(&entry.version.digest)
            {
                entry.awaits_retry = false;
            } else if entry.awaits_retry && position < newest && entry.version.digest != latest {
                (entry.outcome, entry.awaits_retry) = (Outcome::Rejected, false);
            }
        }
    }

    /// Drops entries until the ledger is within its limits: first those that say least, and of those the oldest.
    pub(crate) fn shorten(&mut self) {
        while self.versions.len() > MOST_ENTRIES || json!(self.versions).to_string().len() > LARGEST
        {
            let is_needed = |digest: &String| {
                [&self.running, &self.previous, &self.started]
                    .iter()
                    .any(|it| it.as_ref() == Some(digest))
                    || self.target.as_ref().is_some_and(|it| it.version == *digest)
                    || self.is_last_success(digest)
            };
            let older = self.versions.iter().enumerate().rev().skip(1);
            let spare = older.filter(|(_, it)| !is_needed(&it.version.digest));
            let first = spare.min_by_key(|(at, it)| (it.has_served() || it.is_rejected(), *at));
            let Some((at, _)) = first else { return };
            self.versions.remove(at);
        }
    }
}

/// Reads `NAME` or `NAMESPACE/NAME`.
pub(crate) fn key_of(text: &str) -> ObjectKey {
    match text.split_once('/') {
        Some((namespace, name)) => ObjectKey::namespaced(namespace, name),
        None => ObjectKey::cluster(text),
    }
}

pub(crate) fn digest(value: &serde_json::Value) -> String {
    short_hash(&Digest::of_json(value).to_string()).to_owned()
}

pub(crate) fn short_hash(hash: &str) -> &str {
    windlass_api::text::start(hash, 16)
}
