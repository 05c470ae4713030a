//! The apps on one cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube_core::ResourceExt;
use serde::{Serialize, Serializer};
use windlass_api::ObjectKey;
use windlass_api::class::GateReason;
use windlass_api::decisions::Pause;
use windlass_api::member::MemberCluster;
use windlass_api::placement::VersionStatus;
use windlass_api::registry::condition_types::WORKLOAD_FAILING;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::text::natural;
use windlass_api::version::VersionName;
use windlass_plan::mismatch;
use windlass_plan::owner::placement_of;
use windlass_plan::planner::waiting::wait_reason;
use windlass_status::conditions::find;
use windlass_status::decisions::paused_condition;

use super::FleetObjects;
use super::apps::{self, AppIdentity};
use crate::app_summary::addon_fault;
use crate::naming::AppNames;
use crate::overview::{ClusterContext, ClusterCopyView, CopyState, Overview};
use crate::placement::lasting_error;
use crate::placement::{cluster_summary_condition, entries, rollback};
use crate::run::has_ended;
use crate::running::{self, ClusterRunning};

/// An app on a cluster.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AppCopy {
    #[serde(flatten)]
    pub app: AppIdentity,
    /// The Addons that it delivers, unless it is one itself.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub addons: Vec<String>,
    #[serde(serialize_with = "serialize_state")]
    pub state: CopyState,
    /// The version that the cluster has applied.
    pub version: Option<u64>,
    #[serde(rename = "revision", serialize_with = "serialize_revision")]
    pub version_name: VersionName,
    /// The version that it should have, if that is known.
    target_version: Option<u64>,
    /// Why it fails or lags.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Its images, and the earlier versions whose Pods may still run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running: Option<ClusterRunning>,
    /// The labels of the cluster no longer match.
    #[serde(skip)]
    is_mismatched: bool,
}

fn serialize_state<S: Serializer>(state: &CopyState, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(state.badge().1)
}

fn serialize_revision<S: Serializer>(name: &VersionName, to: S) -> Result<S::Ok, S::Error> {
    name.revision.serialize(to)
}

impl AppCopy {
    pub(crate) const fn is_unhealthy(&self) -> bool {
        self.is_mismatched || matches!(self.state, CopyState::Failed | CopyState::Unreachable)
    }

    /// The copy of which only its binding tells.
    fn unlisted(app: AppIdentity, why: &str) -> Self {
        Self {
            app,
            addons: Vec::new(),
            state: CopyState::Unknown,
            version: None,
            version_name: VersionName::default(),
            target_version: None,
            message: why.to_owned(),
            running: None,
            is_mismatched: false,
        }
    }
}

/// The cluster that is looked at.
struct ViewedCluster<'a> {
    name: &'a str,
    member: Option<&'a MemberCluster>,
    is_paused: bool,
    objects: &'a FleetObjects,
    context: &'a ClusterContext,
    names: &'a AppNames,
}

/// The apps on a cluster, problems first.
pub(super) fn on_cluster(
    name: &str,
    objects: &FleetObjects,
    context: &ClusterContext,
    names: &AppNames,
) -> Vec<AppCopy> {
    let member = objects.clusters.iter().find(|it| it.name_any() == name);
    let cluster = ViewedCluster {
        name,
        member: member.map(|it| &**it),
        is_paused: member.is_some_and(|it| Pause::of(it).is_some()),
        objects,
        context,
        names,
    };
    let mut bindings: BTreeMap<ObjectKey, Vec<Arc<Binding>>> = BTreeMap::new();
    let all = objects.bindings.iter();
    for binding in all.filter(|it| it.spec.target_cluster == name) {
        if let Some(key) = placement_of(&**binding) {
            bindings.entry(key).or_default().push(Arc::clone(binding));
        }
    }
    let mut all = Vec::from_iter(objects.placements.iter().filter_map(|placement| {
        let own = bindings.remove(&ObjectKey::of(&**placement));
        cluster.copy_of(placement, &own.unwrap_or_default())
    }));
    all.extend(bindings.iter().filter_map(|(key, bindings)| {
        let why = "Its placement doesn't exist, or can't be read";
        bindings
            .first()
            .map(|_| AppCopy::unlisted(AppIdentity::of_key(key), why))
    }));
    all.sort_by_cached_key(|it| {
        (
            it.state,
            it.message.is_empty(),
            natural(&it.app.key().to_string()),
        )
    });
    all
}

impl ViewedCluster<'_> {
    fn copy_of(&self, placement: &Placement, bindings: &[Arc<Binding>]) -> Option<AppCopy> {
        let mut listed = entries(placement).iter();
        if bindings.is_empty() && !listed.any(|it| it.cluster_name.as_deref() == Some(self.name)) {
            return None;
        }
        let app = AppIdentity::of(placement);
        let placed = apps::join(placement, bindings, self.objects);
        let overview = placed.overview(self.context);
        let Some(here) = overview.clusters.iter().find(|it| it.name == self.name) else {
            let why = "The hub has not reported its state yet";
            return bindings.first().map(|_| AppCopy::unlisted(app, why));
        };
        let running = running::by_cluster(placement.versions(), bindings.iter().map(Arc::as_ref))
            .remove(self.name);
        let version = match &running {
            Some(running) => Some(running.version.index),
            None => here
                .version
                .filter(|_| bindings.is_empty() && here.state != CopyState::Compared),
        };
        let addons = apps::addons_of(&overview.key, self.objects);
        let faulty = addons.iter().filter(|it| addon_fault(it).is_some());
        let faults = faulty.map(|addon| {
            let name = self.names.of_addon(&addon.name_any());
            format!("The Addon gets no new version; to see why: windlass status {name}")
        });
        let own = self.cause(&overview, here, bindings);
        let member = self.member.filter(|_| here.state != CopyState::Leaving);
        let mismatch = member.and_then(|it| mismatch::of_placement(placement, it));
        let labels = mismatch.iter().map(|it| it.explain(self.name));
        let messages = Vec::from_iter(own.into_iter().chain(labels).chain(faults));
        let mut addons = Vec::from_iter(addons.iter().map(|it| it.name_any()));
        addons.retain(|it| AppIdentity::of_addon(it.clone()) != app);
        let named = version.and_then(|it| VersionStatus::find(placement.versions(), it));
        Some(AppCopy {
            app,
            addons,
            state: here.state,
            version,
            version_name: named.map(|it| it.name.clone()).unwrap_or_default(),
            target_version: overview.target,
            message: messages.join("; "),
            running,
            is_mismatched: mismatch.is_some(),
        })
    }

    /// Why an app fails or lags here.
    fn cause(
        &self,
        overview: &Overview<'_>,
        here: &ClusterCopyView<'_>,
        bindings: &[Arc<Binding>],
    ) -> Option<String> {
        let latest = overview.names.last().map(|it| it.index);
        let why = || match self.is_paused {
            true => Some("the cluster is paused".to_owned()),
            false => brief_hold(overview),
        };
        let lag = |version: Option<u64>| {
            let what = match version.filter(|it| Some(*it) != here.version) {
                Some(version) => format!("version {version}"),
                None => "a change".to_owned(),
            };
            Some(with_cause(format!("Waits for {what}"), why()))
        };
        match here.state {
            CopyState::Failed | CopyState::Updating | CopyState::Unknown => reported_cause(here),
            CopyState::Unreachable => Some(match reported_cause(here) {
                Some(last) => format!("Last report: {last}"),
                None => "Nothing is known since its last report".to_owned(),
            }),
            CopyState::Waiting | CopyState::Behind => lag(overview.target.or(latest)),
            CopyState::Leaving => {
                let waits = bindings.iter().find_map(|it| wait_reason(it));
                waits
                    .map(str::to_owned)
                    .or_else(|| Some(with_cause("Waits for its removal".to_owned(), why())))
            }
            // A version that no run has begun to roll out is no target yet.
            CopyState::Ready if overview.waits_for.is_some() && here.version < latest => Some(
                with_cause(format!("The hub has version {}", latest?), why()),
            ),
            CopyState::Ready | CopyState::Compared => None,
        }
    }
}

fn with_cause(what: String, why: Option<String>) -> String {
    match why {
        Some(why) => format!("{what}: {why}"),
        None => what,
    }
}

/// What keeps a change of an app from a cluster, in a few words. The app's own message is about all its clusters.
fn brief_hold(overview: &Overview<'_>) -> Option<String> {
    let placement = overview.placement;
    let why = match rollback::state(placement) {
        Some(reasons::ROLLING_BACK) => "the app is rolling back",
        Some(reasons::ROLLBACK_FAILED) => "the app's rollback has failed",
        Some(_) => "the app is rolled back",
        None if paused_condition(placement).is_some() => "the app is paused",
        None => return brief_obstacle(overview),
    };
    Some(why.to_owned())
}

/// The cluster or the gate that the rollout waits for.
fn brief_obstacle(overview: &Overview<'_>) -> Option<String> {
    let blocker = overview.blocking_cluster();
    if let Some(failed) = blocker.filter(|it| it.state == CopyState::Failed) {
        return Some(format!("the app has failed on {}", failed.name));
    }
    let gate = overview.gates.closed.iter().find_map(|gate| {
        Some(match GateReason::parse(&gate.reason)? {
            // This message is short, and says when the wait ends.
            GateReason::WindowClosed => gate.message.as_str(),
            GateReason::VersionNotRolledOut => "its update run has not succeeded",
            GateReason::RunNotStarted => "its update run can't start",
            GateReason::ClassNotFound
            | GateReason::ClassInvalid
            | GateReason::ClassNotAllowed
            | GateReason::ClassRemoved
            | GateReason::ChecksNeedRuns
            | GateReason::ClassUnreadable => "the app's class can't be used",
            GateReason::DependencyNotReady
            | GateReason::DependencyNotFound
            | GateReason::DependencyNotAllowed
            | GateReason::DependencyCycle
            | GateReason::DependencyFailed => "the rollout waits for a dependency",
            _ => return None,
        })
    });
    let other = || Some(format!("the rollout waits for {}", blocker?.name));
    gate.map(str::to_owned)
        .or_else(other)
        .or_else(|| brief_run(overview))
}

/// Under External, only an update run changes a cluster.
fn brief_run(overview: &Overview<'_>) -> Option<String> {
    let why = match overview.runs.iter().find(|it| !has_ended(it)) {
        Some(run) => format!("update run {} has not reached this cluster", run.name_any()),
        None => "no update run is in progress".to_owned(),
    };
    (!overview.runs.is_empty()).then_some(why)
}

/// What a cluster says about an app that is not available there.
pub(super) fn reported_cause(copy: &ClusterCopyView<'_>) -> Option<String> {
    let entry = copy.entry;
    let failing = find(entry.conditions.as_deref()?, WORKLOAD_FAILING);
    let open = cluster_summary_condition(entry).filter(|it| it.status != "True");
    let cause = lasting_error(entry).or(open).or(failing);
    cause
        .filter(|it| !it.message.is_empty())
        .map(|it| it.message.clone())
}
