//! Waits until the objects that are on the hub now run on every selected cluster.
//!
//! A status alone can't prove that. Right after `kubectl apply`, it still describes the previous objects, and the
//! placement's generation hasn't changed. So this also reads the objects, and runs the hub's planner on them.

mod addon;
mod assessment;
pub(crate) mod dead_end;
mod first_status;
mod gates;
pub(crate) mod namespaces;
mod progress;
mod replicas;
pub(crate) mod rollback;
mod runs;
mod tolerance;

use std::collections::BTreeSet;
use std::time::Duration;

use kube::Client;
use tokio::sync::watch;
use windlass_aggregator::readiness::{Readiness, State, class_warnings};
use windlass_api::ObjectKey;
use windlass_api::class::GateReason;
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Placement;
use windlass_cluster::{ApiError, clock};
use windlass_frontend::kubernetes::wait;
use windlass_frontend::lease::Pulse;
use windlass_frontend::runs::refused;
use windlass_frontend::{Failure, api_failure, lease, objects};
use windlass_plan::planner;
use windlass_plan::planner::output::PlacementPlan;
use windlass_plan::planner::tried::is_latest_tried;
use windlass_plan::selection::rules::ApiFilter;
use windlass_preview::forecast::Proposal;
use windlass_preview::forecast::gates::read_visible_gates;
use windlass_preview::forecast::tenant::{self, Visible};
use windlass_views::naming;
use windlass_views::placement::condition;
use windlass_views::table::line;

use self::assessment::{Assessment, Assessor};
use self::dead_end::{GracePeriod, IfMissing};
use self::namespaces::NeededNamespaces;
use self::progress::{PrintTime, ProgressLog, Urgency};
use self::tolerance::{MaxUnreachable, UnreachableCount};
use crate::exit::{ExitError, STALLED};
use crate::flags::app::AppName;
use crate::flags::values;

const TIMED_OUT: u8 = 3;
const NO_ANSWER: &str = "The API server has not answered";
const NO_HUB: &str = "The status may be outdated, because no hub renews its Lease";
/// The hub can catch up without changing the status, for example with an override that affects no cluster. So a
/// comparison is repeated, after a delay that doubles from the first value to the second.
const RECHECK: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// How long to wait, and for which clusters.
#[derive(clap::Args)]
pub(crate) struct WaitFlags {
    /// How long to wait in total: 60, 60s, 5m or 1h.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "10m", value_parser = values::parse_positive_duration)]
    timeout: Duration,
    /// Read only statuses. This needs fewer rights, but can miss a change that the hub hasn't seen yet.
    #[arg(long)]
    status_only: bool,
    /// How many selected clusters may be unreachable, whatever version they have: a number, or a percentage such as
    /// 10%, which is rounded down.
    #[arg(
        long,
        env = "WINDLASS_MAX_UNREACHABLE",
        value_name = "N | N%",
        default_value = "0"
    )]
    max_unreachable: MaxUnreachable,
}

impl WaitFlags {
    /// Waits for a placement that the command has written, and returns the line that says it is ready.
    ///
    /// # Errors
    /// It is stalled, or not ready in time; each has its exit code.
    pub(crate) async fn wait_until_ready(
        &self,
        hub: &Client,
        key: &ObjectKey,
        filter: &ApiFilter,
        namespaces: NeededNamespaces,
    ) -> Result<String, Failure> {
        let criteria = ReadinessCriteria {
            if_missing: IfMissing::Fail,
            namespaces: Some(&namespaces),
            ..self.criteria(filter)
        };
        lease::warn_during(hub, wait_for_result(hub, key, criteria, self.timeout)).await
    }

    /// As [`Self::wait_until_ready`], for a placement or an Addon. It goes on while a cluster, a class or another
    /// object is missing.
    ///
    /// # Errors
    /// As there.
    pub(crate) async fn wait_for_app(
        &self,
        hub: &Client,
        name: &AppName,
        filter: &ApiFilter,
    ) -> Result<String, Failure> {
        let criteria = self.criteria(filter);
        let (mut subject, mut last) = (format!("app {name}"), waiting_readiness(NO_ANSWER));
        let waiting = async {
            let until = clock::monotonic() + wait::SYNC_TIMEOUT;
            let find = async || name.find_preferring_addon(hub).await;
            let app =
                name.require(wait::retry(until, RECHECK.0, ApiError::is_outage, find).await)?;
            let key = &app.placement;
            let Some(addon) = &app.addon else {
                subject = naming::placement_text(key);
                return wait_until_ready_or_stalled(hub, key, criteria, &mut last).await;
            };
            subject = format!("Addon {addon}");
            addon::wait_until_ready_or_stalled(hub, addon, key, criteria, &mut last).await
        };
        let waited = tokio::time::timeout(self.timeout, Box::pin(waiting)).await;
        waited.unwrap_or(Ok(()))?;
        conclude(&subject, &last, self.timeout)
    }

    /// Why the version that the hub already has is known not to run. This doesn't wait.
    ///
    /// # Errors
    /// The hub can't be read.
    pub(crate) async fn known_failure(
        &self,
        hub: &Client,
        placement: &Placement,
        filter: &ApiFilter,
    ) -> Result<Option<String>, Failure> {
        let mut assessor = Assessor::new(hub, self.criteria(filter), watch::Sender::new(()));
        assessor.known_failure(placement).await
    }

    fn criteria<'a>(&self, filter: &'a ApiFilter) -> ReadinessCriteria<'a> {
        ReadinessCriteria {
            filter: Some(filter).filter(|_| !self.status_only),
            tolerance: self.max_unreachable,
            goal: WaitGoal::LatestVersion,
            if_missing: IfMissing::Wait,
            namespaces: None,
        }
    }
}

async fn wait_for_result(
    hub: &Client,
    key: &ObjectKey,
    criteria: ReadinessCriteria<'_>,
    timeout: Duration,
) -> Result<String, Failure> {
    let mut last = waiting_readiness(NO_ANSWER);
    let waited = tokio::time::timeout(
        timeout,
        wait_until_ready_or_stalled(hub, key, criteria, &mut last),
    )
    .await;
    waited.unwrap_or(Ok(()))?;
    conclude(&naming::placement_text(key), &last, timeout)
}

/// The result of a wait that has ended in this state.
fn conclude(name: &str, last: &Readiness, timeout: Duration) -> Result<String, Failure> {
    let why = line(&last.message);
    let (code, problem) = match last.state {
        State::Ready if last.reason == rollback::ROLLED_BACK => {
            return Ok(format!("{name} is rolled back: {why}"));
        }
        State::Ready => return Ok(format!("{name} is ready: {why}")),
        State::Stalled => (STALLED, "is stalled".to_owned()),
        State::Reconciling => (
            TIMED_OUT,
            format!("is not ready after {} s", timeout.as_secs()),
        ),
    };
    Err(ExitError::failure(
        code,
        Some(format!("{name} {problem}: {why}").into()),
    ))
}

/// What ends a wait with success.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WaitGoal {
    LatestVersion,
    /// The rollback that the caller has asked for.
    Rollback,
}

/// The criteria for readiness.
#[derive(Clone, Copy)]
struct ReadinessCriteria<'a> {
    /// The filter for reading the selected objects. If `None`, only statuses are read.
    filter: Option<&'a ApiFilter>,
    tolerance: MaxUnreachable,
    goal: WaitGoal,
    if_missing: IfMissing,
    /// Known only to the command that has read the files.
    namespaces: Option<&'a NeededNamespaces>,
}

/// Updates the readiness in `last` until it is Ready or Stalled.
async fn wait_until_ready_or_stalled(
    hub: &Client,
    key: &ObjectKey,
    criteria: ReadinessCriteria<'_>,
    last: &mut Readiness,
) -> Result<(), Failure> {
    let (notifier, mut changes) = watch::channel(());
    let cache = wait::watch_placement(hub, key, &notifier);
    let until = clock::monotonic() + wait::SYNC_TIMEOUT;
    let doing = "watching the placement";
    let synced = wait::for_cache_sync(&cache, doing, until, None).await;
    synced.map_err(|why| match cache.failure() {
        Some(error @ ApiError::Rejected(_)) => refused(doing, &error, &key.namespace),
        _ => why,
    })?;
    let mut assessor = Assessor::new(hub, criteria, notifier);
    let (mut log, mut warned) = (ProgressLog::new(clock::monotonic()), BTreeSet::new());
    let (mut grace, mut pulse) = (GracePeriod::default(), Pulse::default());
    loop {
        changes.mark_unchanged();
        let placement = objects::current(&cache, key)?
            .filter(|placement| placement.metadata.deletion_timestamp.is_none());
        let placement = placement.ok_or_else(|| {
            format!(
                "{} does not exist, or is being deleted",
                naming::placement_text(key)
            )
        })?;
        let assessed = assessor.assess(&placement).await?;
        let next_line = print_progress(&placement, &assessed, &mut log, &mut warned);
        let mut found = assessed.readiness;
        let dead_end = assessed.needs_change.then_some(found.reason.as_str());
        let dead_end = dead_end.filter(|it| criteria.if_missing.ends_wait(it));
        let time_left = grace.remaining(dead_end, clock::monotonic());
        let pauses = next_line.into_iter().chain(time_left);
        let mut pause = pauses.fold(assessor.pause, Duration::min);
        // A corrected class, annotation or total changes no generation, so give the hub a moment to see it.
        let is_stall = gates::is_stalled_by_gate(&found)
            || replicas::is_stalled_by_division(&placement, &found);
        let may_be_outdated = is_stall && found != *last;
        if time_left == Some(Duration::ZERO) {
            found.state = State::Stalled;
        }
        *last = found;
        if may_be_outdated {
            pause = RECHECK.0;
        } else if last.state != State::Reconciling {
            if wait_for_absent_hub(hub, &mut pulse, last).await {
                continue;
            }
            cache.stop();
            // The end of a rollback is read from the hub, so the cache may lack the warnings that come with it.
            let live = match criteria.goal {
                WaitGoal::Rollback => objects::placement(hub, key).await.ok().flatten(),
                _ => None,
            };
            warn_about_what_clusters_lack(live.as_ref().unwrap_or(&placement));
            return Ok(());
        }
        let changed = tokio::time::timeout(pause, changes.changed()).await;
        assessor.is_quiet = changed.is_err();
    }
}

/// Only a hub that runs can vouch for a status. If there is none, this waits for one, and returns true.
async fn wait_for_absent_hub(hub: &Client, pulse: &mut Pulse, last: &mut Readiness) -> bool {
    // If the timeout ends the wait while the Lease is read, `last` must not say Ready.
    let found = std::mem::replace(last, waiting_readiness(NO_ANSWER));
    let Some(renewed) = pulse.silent_since(hub).await else {
        *last = found;
        return false;
    };
    *last = waiting_readiness(NO_HUB);
    pulse.until_renewed(hub, renewed).await;
    true
}

/// Prints what the placement waits for, and the warnings that are not in `warned`. Returns when a line will be due.
fn print_progress(
    placement: &Placement,
    assessed: &Assessment,
    log: &mut ProgressLog,
    warned: &mut BTreeSet<String>,
) -> Option<Duration> {
    let (key, found) = (ObjectKey::of(placement), &assessed.readiness);
    let time = match found.state {
        State::Reconciling => log.offer(found, urgency(assessed), clock::monotonic()),
        State::Ready | State::Stalled => PrintTime::Never,
    };
    if time == PrintTime::Now {
        eprintln!("{}: {}", naming::app_text(placement), line(&found.message));
    }
    for warning in current_class_warnings(placement) {
        let is_printed = time == PrintTime::Now && found.message.contains(warning);
        if warned.insert(warning.to_owned()) && !is_printed {
            warn(&key, warning);
        }
    }
    match time {
        PrintTime::After(pause) => Some(pause),
        PrintTime::Now | PrintTime::Never => None,
    }
}

/// Why the class, or a part of it, doesn't apply to the placement's current generation.
pub(crate) fn current_class_warnings(placement: &Placement) -> impl Iterator<Item = &str> {
    let all = placement.status.iter().flat_map(class_warnings);
    all.filter(|it| it.observed_generation >= placement.metadata.generation)
        .map(|it| it.message.as_str())
}

/// Prints a warning about a placement.
pub(crate) fn warn(key: &ObjectKey, message: &str) {
    eprintln!(
        "warning: {}: {}",
        naming::placement_text(key),
        line(message)
    );
}

fn warn_about_what_clusters_lack(placement: &Placement) {
    let types = [
        condition_types::RESOURCES_MISSING,
        condition_types::PODS_OUTDATED,
        condition_types::TRACKED_ON_CLUSTER,
        condition_types::CRDS_KEPT,
        condition_types::VALUES_KEPT,
        condition_types::LABELS_MISMATCHED,
    ];
    for found in types.into_iter().filter_map(|it| condition(placement, it)) {
        warn(&ObjectKey::of(placement), &found.message);
    }
}

/// The readiness according to the status. With `--status-form=kubefleet`, it is derived from the conditions.
fn reported_readiness(placement: &Placement, tolerance: MaxUnreachable) -> Readiness {
    let status = placement.status.clone().unwrap_or_default();
    let reported = Readiness::reported(placement);
    let reported = reported.unwrap_or_else(|| Readiness::of(placement, &status));
    gates::apply_auto_run_condition(
        placement,
        tolerance.apply(reported, tolerance::count_unreachable(&status)),
    )
}

fn urgency(assessed: &Assessment) -> Urgency {
    let found = &assessed.readiness;
    let is_problem = assessed.needs_change
        || found.is_blocked()
        || found.reason == READY_WHERE_REACHABLE
        || found.reason == reasons::BAKING
        || gates::is_held_by_gate(found);
    match is_problem {
        true => Urgency::Problem,
        false => Urgency::Routine,
    }
}

/// Checks the readiness in the status against the current objects on the hub.
async fn verify_readiness(
    hub: &Client,
    placement: &Placement,
    filter: &ApiFilter,
    tolerance: MaxUnreachable,
    reported: Assessment,
) -> Result<Assessment, Failure> {
    let proposal = Proposal {
        placement: placement.clone(),
        exists: true,
        filter: filter.clone(),
    };
    let read = async {
        let mut visible = tenant::read(hub, proposal).await?;
        let known = read_visible_gates(hub, &mut visible).await?;
        Ok::<_, ApiError>((visible, known))
    };
    match read.await {
        Ok((visible, known)) => {
            let was_ready = reported.readiness.state == State::Ready;
            let found = assess_with_plan(&visible, known.are_known, reported, tolerance);
            let unsettled = replicas::find_count_mismatch(&visible.state.picture, &known.workloads);
            Ok(
                match unsettled.filter(|_| was_ready || found.readiness.state == State::Ready) {
                    Some(workload) => waiting_readiness(&format!(
                        "The hub has not divided the {} replicas of {} yet; check that it runs",
                        workload.total, workload.key
                    ))
                    .into(),
                    None => found,
                },
            )
        }
        Err(error) if error.is_outage() => Ok(waiting_readiness(error.message()).into()),
        Err(ApiError::Rejected(why)) => {
            Err(format!("{why}; to read only the placement, use --status-only").into())
        }
        Err(error) => Err(api_failure("reading the hub", &error)),
    }
}

/// Plans, and compares the result with the status. If the user may not read the gates or the clusters, their state
/// comes from the status.
fn assess_with_plan(
    visible: &Visible,
    knows_gates: bool,
    reported: Assessment,
    tolerance: MaxUnreachable,
) -> Assessment {
    let state = &visible.state;
    let plan = planner::plan(&state.picture);
    let is_new = plan.creates_snapshot();
    if (is_new || state.selection.is_err())
        && reported.readiness.reason == reasons::SNAPSHOT_REJECTED
    {
        return reported;
    }
    if is_new || !state.pending.is_empty() {
        return waiting_readiness(
            "The hub has not stored the current objects and overrides as a version. It combines quick changes, for \
             up to 10 s; if this lasts, check that it runs, and that this command has the same flags for what can be \
             placed",
        )
        .into();
    }
    let sees_all = knows_gates && visible.refusal.is_none();
    if reported.needs_change && !sees_all && state.selection.is_ok() {
        return reported;
    }
    let is_planned = dead_end::is_in(plan.status.as_ref(), &state.picture.placement);
    let readiness = compare_with_plan(visible, &plan, knows_gates, reported.readiness, tolerance);
    Assessment {
        needs_change: sees_all && is_planned && readiness.state == State::Reconciling,
        readiness,
    }
}

/// Compares the reported readiness with that of a plan that makes no new version.
fn compare_with_plan(
    visible: &Visible,
    plan: &PlacementPlan,
    knows_gates: bool,
    reported: Readiness,
    tolerance: MaxUnreachable,
) -> Readiness {
    let state = &visible.state;
    if replicas::is_stalled_by_division(&state.picture.placement, &reported) {
        return reported;
    }
    if let Some(running) = gates::readiness_during_run(&state.picture, &reported) {
        return running;
    }
    if visible.refusal.is_some() {
        return compare_with_bindings(visible, reported);
    }
    let counts = planner::summary_after(&state.picture, plan).counts();
    let planned = planner::readiness_after_writes(&state.picture, plan);
    let is_silent = planned.reason == READY_WHERE_REACHABLE;
    let planned = tolerance.apply(
        planned,
        UnreachableCount {
            unreachable: counts.unreachable,
            total: counts.total,
        },
    );
    // A version that has failed may be available everywhere, or be blocked, so the plan need not show that stall.
    let is_stall_current = match GateReason::parse(&reported.reason) {
        Some(GateReason::VersionNotRolledOut) => is_latest_tried(&state.picture, &plan.latest),
        _ => !knows_gates && planned.state != State::Ready,
    };
    if gates::is_stalled_by_gate(&reported) && is_stall_current {
        return reported;
    }
    if is_silent || planned.state == reported.state {
        planned
    } else {
        waiting_readiness(&planned.message)
    }
}

/// For a user who may not read the clusters. Only the hub can then tell how far the rollout is.
fn compare_with_bindings(visible: &Visible, reported: Readiness) -> Readiness {
    let state = &visible.state;
    if first_status::may_be_hidden(&state.picture.placement, &reported)
        && let Some(waiting) = first_status::find_wait(&state.picture.bindings)
    {
        return waiting;
    }
    match tenant::is_status_current(state) || reported.state != State::Ready {
        true => reported,
        false => {
            waiting_readiness("The rollout of the latest version has not reached all clusters")
        }
    }
}

fn waiting_readiness(message: &str) -> Readiness {
    Readiness::new(State::Reconciling, "Waiting", message)
}
