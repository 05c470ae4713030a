//! The record of a placement's automatic runs (docs/reference/records.md#automatic-runs).
//!
//! A run is created first, then added to the record, and only then initialized. Its name and its [`AutoRunIntent`]
//! follow from the previous run. So a crash creates no second run, and a run that is deleted later doesn't start again.

use std::collections::BTreeSet;

use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::json;
use windlass_api::placement::ApplyStrategy;
use windlass_api::registry::keys;
use windlass_api::registry::keys::{AUTO_RUN, AUTO_RUN_RECORD};
use windlass_api::run::{OnExceeded, StageConfig};
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_api::{ObjectKey, Time};
use windlass_status::assignment::OverrideSnapshots;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use crate::overrides::version::Version;
use crate::owner::parent_of_named;
use crate::planner::bindings::on;
use crate::planner::observed_state::ObservedState;
use crate::snapshots::LatestSnapshot;

/// Value of the label [`keys::AUTO_RUN`] on the run of a new version.
const VERSION: &str = "version";
/// Value of the label [`keys::AUTO_RUN`] on a run that brings some clusters to the last version that succeeded.
const CATCH_UP: &str = "catch-up";

/// What has started and succeeded.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct AutoRunRecord {
    /// UID of the last automatic run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// Digest of the last version that has had its run, or needed none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started: Option<String>,
    /// Digest of what the last catch-up run was for, as long as that is not done.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub catch_up: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub success: Option<LastSuccessRecord>,
    /// The version that succeeded before the last one. None after a rollback, because a person has rejected that one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preceding: Option<RecordedVersion>,
    /// As [`LastSuccessRecord::stages`], for that version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preceding_stages: Option<StageIds>,
}

/// Identifies a stage by its selector. A name would not do: another strategy may give it to other clusters.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StageId(String);

pub(crate) type StageIds = BTreeSet<StageId>;

impl StageId {
    pub(crate) fn of(stage: &StageConfig) -> Self {
        Self(digest(&json!(stage.label_selector)))
    }
}

/// The last success.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
pub(crate) struct LastSuccessRecord {
    /// Name of the last run that succeeded, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    pub time: Time,
    /// None since somebody started to roll it back.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<RecordedVersion>,
    /// The stages in which it has succeeded. None if no run has recorded them; the stages that run it count then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stages: Option<StageIds>,
    /// The overrides that have changed since the last run. They needed none, because they changed no cluster at that
    /// time. So the success doesn't count for a cluster to which one of them applies.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub untried: BTreeSet<String>,
    /// No cluster has finished its run. A run also succeeds if all its clusters leave before their turn.
    #[serde(
        default,
        rename = "emptyRun",
        skip_serializing_if = "std::ops::Not::not"
    )]
    pub is_run_empty: bool,
}

impl LastSuccessRecord {
    /// Whether its version has passed no gate: neither in its run, nor in a catch-up run since.
    pub(crate) fn has_run_nowhere(&self) -> bool {
        self.is_run_empty && self.stages.as_ref().is_some_and(StageIds::is_empty)
    }
}

/// A version of a placement for all its clusters, as it is stored.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
pub(crate) struct RecordedVersion {
    /// Digest of the content of resources and overrides, and of the apply strategy. Unlike names and indexes, it is
    /// the same after a restore. It is empty if the version was never seen as the latest.
    pub digest: String,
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

/// Why the hub has created a run.
#[derive(Serialize, Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AutoRunIntent {
    /// UID of the previous automatic run, or else of the placement.
    pub after: String,
    pub version: RecordedVersion,
    /// For a catch-up run, the digest of what it is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catch_up: Option<String>,
    /// The version has succeeded before, so that the run is a rollback.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_return: bool,
    /// What the run does after a failure, unless a threshold says. It is fixed when the run is created.
    #[serde(default)]
    pub on_failure: OnExceeded,
}

/// Whether a run that is not initialized may start.
#[derive(Debug)]
pub(crate) enum RunAdmission {
    /// A user has created it, or the record names it.
    Admitted,
    /// It is the next automatic run, and must be recorded first.
    Next(AutoRunIntent),
    /// It is a copy of an automatic run, or another one has replaced it.
    Stray,
}

impl AutoRunRecord {
    /// The record of a placement. If it is lost, the placement's runs and bindings show what has started.
    pub(crate) fn of(placement: &Placement) -> Self {
        let text = placement.annotations().get(AUTO_RUN_RECORD);
        text.and_then(|text| serde_json::from_str(text).ok())
            .unwrap_or_default()
    }

    pub(crate) fn last_succeeded_version(&self) -> Option<&RecordedVersion> {
        self.success.as_ref()?.version.as_ref()
    }

    /// [`AutoRunIntent::after`] of the next run.
    pub(crate) fn last_uid(&self, observed: &ObservedState) -> String {
        self.run.clone().unwrap_or_else(|| observed.uid())
    }

    pub(crate) fn admission(&self, observed: &ObservedState, run: &UpdateRun) -> RunAdmission {
        if !is_automatic(run) || self.run.is_some() && self.run == run.metadata.uid {
            return RunAdmission::Admitted;
        }
        match AutoRunIntent::of(run) {
            Some(intent) if intent.after == self.last_uid(observed) => RunAdmission::Next(intent),
            _ => RunAdmission::Stray,
        }
    }

    /// The record with the next automatic run.
    pub(crate) fn with_run(&self, run: &UpdateRun, intent: AutoRunIntent) -> Self {
        let mut next = self.clone();
        next.run = run.uid();
        if intent.catch_up.is_none() {
            next.started = Some(intent.version.digest);
        }
        next.catch_up = intent.catch_up;
        next
    }
}

impl RecordedVersion {
    /// The version that is on the hub now.
    pub(crate) fn latest(observed: &ObservedState, latest: &LatestSnapshot) -> Self {
        let current = observed.overrides.current_versions();
        let content =
            |version: &Version| json!([version.parent().to_string(), version.spec_json()]);
        let apply = observed.apply_strategy();
        let all = json!([
            observed.key().to_string(),
            latest.hash,
            current.iter().map(content).collect::<Vec<_>>(),
            EffectiveApply::of(apply).to_strategy(),
        ]);
        Self {
            digest: digest(&all),
            index: latest.index,
            hash: short_hash(&latest.hash),
            overrides: current.iter().map(|it| it.key().to_string()).collect(),
            apply: non_default_apply_strategy(apply),
        }
    }

    /// An earlier version, if its snapshot exists. `clusters` have had it, with these override snapshots. They show
    /// nothing about the overrides for other clusters, so the current ones count there.
    pub(crate) fn earlier<'a>(
        observed: &ObservedState,
        index: u64,
        apply: Option<&ApplyStrategy>,
        clusters: impl Iterator<Item = (&'a str, OverrideSnapshots<'a>)>,
    ) -> Option<Self> {
        let (mut overrides, mut known) = (BTreeSet::new(), BTreeSet::new());
        for (cluster, had) in clusters {
            overrides.extend(had.keys());
            known.extend(observed.overrides.lists(&on(cluster)).as_snapshots().keys());
        }
        let known: BTreeSet<_> = known
            .iter()
            .chain(&overrides)
            .filter_map(parent_of_named)
            .collect();
        let others = observed
            .overrides
            .current_versions()
            .iter()
            .filter(|it| !known.contains(&it.parent()));
        overrides.extend(others.map(Version::key));
        Some(Self {
            apply: non_default_apply_strategy(apply),
            digest: String::new(),
            index,
            hash: short_hash(observed.groups.hashes().get(&index)?),
            overrides: overrides.iter().map(ToString::to_string).collect(),
        })
    }

    /// Name of the version's resource snapshot, if that exists.
    pub(crate) fn snapshot(&self, observed: &ObservedState) -> Option<String> {
        let group = observed.groups.get(self.index)?;
        let is_it =
            group.is_complete() && group.hash().map(short_hash).as_ref() == Some(&self.hash);
        group.name().filter(|_| is_it)
    }

    /// Whether two records are about the same version. Its index may have changed.
    pub(crate) fn is_same_as(&self, other: &Self) -> bool {
        self == other || !self.digest.is_empty() && self.digest == other.digest
    }

    pub(crate) fn override_keys(&self) -> impl Iterator<Item = ObjectKey> {
        self.overrides.iter().map(|text| key_of(text))
    }

    /// Whether this has the content of `latest`, whatever the snapshots are called. `find` looks up an override
    /// snapshot.
    pub(crate) fn has_content_of(
        &self,
        latest: &Self,
        find: &dyn Fn(&ObjectKey) -> Option<Version>,
    ) -> bool {
        let contents = |of: &Self| {
            let content = |key| find(&key).map(|it| (it.parent(), it.spec_json().to_string()));
            of.override_keys()
                .map(content)
                .collect::<Option<BTreeSet<_>>>()
        };
        if !self.digest.is_empty() {
            return self.digest == latest.digest;
        }
        self.hash == latest.hash
            && self.apply == latest.apply
            && contents(self).is_some_and(|it| Some(it) == contents(latest))
    }
}

/// Reads `NAME` or `NAMESPACE/NAME`.
pub(crate) fn key_of(text: &str) -> ObjectKey {
    match text.split_once('/') {
        Some((namespace, name)) => ObjectKey::namespaced(namespace, name),
        None => ObjectKey::cluster(text),
    }
}

impl AutoRunIntent {
    pub(crate) fn of(run: &UpdateRun) -> Option<Self> {
        serde_json::from_str(run.annotations().get(keys::AUTO_RUN_INTENT)?).ok()
    }

    /// Marks a run as automatic.
    pub(crate) fn write_to(&self, run: &mut UpdateRun) {
        let kind = self.catch_up.as_ref().map_or(VERSION, |_| CATCH_UP);
        run.labels_mut()
            .insert(AUTO_RUN.to_owned(), kind.to_owned());
        let text = json!(self).to_string();
        run.annotations_mut()
            .insert(keys::AUTO_RUN_INTENT.to_owned(), text);
    }
}

fn non_default_apply_strategy(apply: Option<&ApplyStrategy>) -> Option<ApplyStrategy> {
    let apply = EffectiveApply::of(apply);
    (apply != EffectiveApply::of(None)).then(|| apply.to_strategy())
}

pub(crate) fn is_automatic(run: &UpdateRun) -> bool {
    run.labels().contains_key(AUTO_RUN)
}

/// What a run does after a failure, unless a threshold says.
pub(crate) fn default_action(run: &UpdateRun) -> OnExceeded {
    let intent = AutoRunIntent::of(run).filter(|_| is_automatic(run));
    intent.map(|it| it.on_failure).unwrap_or_default()
}

pub(crate) fn is_catch_up(run: &UpdateRun) -> bool {
    run.labels().get(AUTO_RUN).is_some_and(|it| it == CATCH_UP)
}

pub(crate) fn digest(value: &serde_json::Value) -> String {
    short_hash(&Digest::of_json(value).to_string())
}

fn short_hash(hash: &str) -> String {
    windlass_api::text::start(hash, 16).to_owned()
}
