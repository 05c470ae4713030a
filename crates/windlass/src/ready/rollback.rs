//! Rollbacks that users ask for. `windlass rollback --wait` follows one, and any other wait fails because of one.

use std::time::Duration;

use kube::{Client, ResourceExt};
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::ObjectKey;
use windlass_api::conditions::{RunCondition, Status};
use windlass_api::placement::{RollbackStatus, UndoneVersion};
use windlass_api::registry::reasons;
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_cluster::ApiError;
use windlass_frontend::{Failure, api_failure, decisions, lease, objects, suggest};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::planner::rollback::{
    deciding_run, is_users_rollback, rollback_in_force, rolling_rollback_id, undone_version,
};
use windlass_plan::selection::rules::ApiFilter;
use windlass_preview::forecast::gates::read_visible_gates;
use windlass_preview::forecast::{Proposal, tenant};
use windlass_status::conditions::status;
use windlass_status::decisions::rollback_condition;
use windlass_status::runs::has_succeeded;
use windlass_views::naming::placement_text;
use windlass_views::run::has_ended;

use super::dead_end::IfMissing;
use super::tolerance::{MaxUnreachable, UnreachableCount};
use super::{ReadinessCriteria, WaitGoal, waiting_readiness};
use crate::exit::{ExitError, STALLED};
use crate::flags::values;

/// The reason of a wait that has ended with a complete rollback.
pub(super) const ROLLED_BACK: &str = RunCondition::RolledBack.as_str();

/// Whether `windlass rollback` waits, and how.
#[derive(clap::Args)]
pub(crate) struct RollbackWaitFlags {
    /// Wait until all clusters are back. Exit codes: 3 after the timeout, 4 if the rollback fails or is called off.
    #[arg(long)]
    pub wait: bool,
    /// With --wait, how long to wait: 60, 60s, 5m or 1h.
    #[arg(long, env = "WINDLASS_TIMEOUT", default_value = "10m", value_parser = values::parse_positive_duration)]
    timeout: Duration,
    /// With --wait, how many selected clusters may be unreachable: a number, or a percentage such as 10%.
    #[arg(
        long,
        env = "WINDLASS_MAX_UNREACHABLE",
        value_name = "N | N%",
        default_value = "0"
    )]
    max_unreachable: MaxUnreachable,
}

impl RollbackWaitFlags {
    /// Returns the line that says that the clusters are back.
    ///
    /// # Errors
    /// The rollback has failed, or has not ended in time; each has its exit code.
    pub(crate) async fn wait_until_back(
        &self,
        hub: &Client,
        key: &ObjectKey,
    ) -> Result<String, Failure> {
        let criteria = ReadinessCriteria {
            filter: None,
            tolerance: self.max_unreachable,
            goal: WaitGoal::Rollback,
            if_missing: IfMissing::Wait,
            namespaces: None,
        };
        let waited = super::wait_for_result(hub, key, criteria, self.timeout);
        lease::warn_during(hub, waited).await
    }
}

/// A rollback according to the placement's annotations or its runs. The status may not show it yet.
struct RequestedRollback {
    id: String,
    /// Its run, if that has ended.
    ended: Option<UpdateRun>,
}

/// The state of the rollback that the caller has asked for.
pub(super) async fn readiness(
    hub: &Client,
    placement: &Placement,
    tolerance: MaxUnreachable,
) -> Result<Readiness, Failure> {
    match read_readiness(hub, placement, tolerance).await {
        Ok(found) => Ok(found),
        Err(error) if error.is_outage() => Ok(waiting_readiness(error.message())),
        Err(error) => Err(api_failure("reading the hub", &error)),
    }
}

async fn read_readiness(
    hub: &Client,
    placement: &Placement,
    tolerance: MaxUnreachable,
) -> Result<Readiness, ApiError> {
    let failed = |why: &str| Readiness::new(State::Stalled, reasons::ROLLBACK_FAILED, why);
    let live = objects::placement(hub, &ObjectKey::of(placement)).await?;
    let live = live.as_ref().unwrap_or(placement);
    let Some(requested) = read_request(hub, live).await? else {
        return Ok(failed("The rollback was called off"));
    };
    let reported = live.rollback().filter(|it| it.id == requested.id);
    Ok(match (reported, requested.ended) {
        (Some(reported), _) => reported_state(live, reported, tolerance),
        (None, Some(run)) if !has_succeeded(&run) => failed(&format!(
            "The rollback has failed; to see why: windlass run show {}",
            ObjectKey::of(&run)
        )),
        (None, _) => waiting_readiness("The hub has not reported on the rollback yet"),
    })
}

async fn read_request(
    hub: &Client,
    placement: &Placement,
) -> Result<Option<RequestedRollback>, ApiError> {
    let open = |id| RequestedRollback { id, ended: None };
    if !placement.uses_runs() {
        return Ok(rollback_in_force(placement).map(|it| open(rolling_rollback_id(&it))));
    }
    let key = ObjectKey::of(placement);
    let runs = objects::list::<UpdateRun>(&api_in(hub.clone(), &key.namespace), None).await?;
    let own = runs.iter().filter(|it| it.spec.placement_name == key.name);
    let Some(run) = deciding_run(placement, own) else {
        return Ok(None);
    };
    // Only the bindings prove that a run from a manifest goes back, and the hub has read them.
    let is_reported = async || {
        let live = objects::placement(hub, &key).await?;
        Ok::<_, ApiError>(live.and_then(|it| Some(it.rollback()?.id.clone())) == run.uid())
    };
    let goes_back = is_users_rollback(run, &[])
        || rollback_condition(placement).is_some() && is_reported().await?;
    Ok(run.uid().filter(|_| goes_back).map(|id| RequestedRollback {
        id,
        ended: has_ended(run).then(|| run.clone()),
    }))
}

/// Ready means that the clusters are back.
fn reported_state(
    placement: &Placement,
    reported: &RollbackStatus,
    tolerance: MaxUnreachable,
) -> Readiness {
    let Some(condition) = rollback_condition(placement) else {
        return waiting_readiness("The hub has not processed the current generation yet");
    };
    if status(condition) == Status::True {
        return Readiness::new(State::Ready, ROLLED_BACK, &condition.message);
    }
    // Ready also says what blocks the clusters.
    let ready = Readiness::reported(placement).filter(|it| it.state != State::Ready);
    let message = ready.as_ref().map_or(&condition.message, |it| &it.message);
    match &*condition.reason {
        reasons::ROLLBACK_FAILED => {
            let blocked = ready
                .as_ref()
                .filter(|it| it.is_blocked())
                .map_or("", |it| &it.message);
            let message = format!(
                "The rollback has failed. {}. {blocked}",
                condition.message.trim_end_matches('.')
            );
            Readiness::new(State::Stalled, reasons::ROLLBACK_FAILED, message.trim_end())
        }
        READY_WHERE_REACHABLE => {
            let counts = UnreachableCount {
                unreachable: reported.unreachable as usize,
                total: reported.selected as usize,
            };
            let found = tolerance.apply(
                Readiness::new(State::Reconciling, READY_WHERE_REACHABLE, message),
                counts,
            );
            match found.state {
                State::Ready => Readiness::new(State::Ready, ROLLED_BACK, &condition.message),
                _ => found,
            }
        }
        reason => {
            let cause = ready
                .as_ref()
                .filter(|it| it.is_blocked())
                .map(|it| &*it.reason);
            Readiness::new(State::Reconciling, cause.unwrap_or(reason), message)
        }
    }
}

/// Whether the objects and overrides on the hub are still this version. The hub may not have seen a change yet.
async fn is_on_hub(
    hub: &Client,
    placement: &Placement,
    filter: &ApiFilter,
    undone: &UndoneVersion,
) -> Result<bool, ApiError> {
    let proposal = Proposal {
        placement: placement.clone(),
        exists: true,
        filter: filter.clone(),
    };
    let mut visible = tenant::read(hub, proposal).await?;
    // Afterwards, the scaling of a divided workload makes no new version.
    read_visible_gates(hub, &mut visible).await?;
    let state = &visible.state;
    let desired = DesiredPlacement::of(&state.picture);
    let latest = undone_version(&state.picture, &desired.latest);
    // A user who can't read all overrides gets another digest.
    let is_same = latest == *undone || visible.refusal.is_some() && latest.index == undone.index;
    Ok(is_same && !desired.is_new && state.pending.is_empty() && state.selection.is_ok())
}

/// The number of the version on the hub, if a user has rolled that back. Without a filter, only the status counts.
pub(super) async fn undone_index(
    hub: &Client,
    placement: &Placement,
    filter: Option<&ApiFilter>,
) -> Result<Option<u64>, Failure> {
    let is_in_force = rollback_condition(placement).is_some_and(|it| match &*it.reason {
        reasons::ON_LATEST_VERSION => false,
        // After an abort, the clusters may have the version on the hub again.
        reasons::ROLLBACK_FAILED => decisions::is_paused(placement),
        _ => true,
    });
    let requested = placement
        .rollback()
        .filter(|it| is_in_force && it.index.is_some());
    let Some(undone) = requested.and_then(|it| it.undoes.as_ref()) else {
        return Ok(None);
    };
    let is_latest = match filter {
        Some(filter) => is_on_hub(hub, placement, filter, undone).await,
        None => Ok(true),
    };
    match is_latest {
        Ok(is_latest) => Ok(is_latest.then_some(undone.index)),
        // The status doesn't call such a version ready anyway.
        Err(error) if error.is_outage() || matches!(error, ApiError::Rejected(_)) => Ok(None),
        Err(error) => Err(api_failure("reading the hub", &error)),
    }
}

/// Fails if a user has rolled back the version on the hub.
pub(crate) async fn refuse_undone_version(
    hub: &Client,
    key: &ObjectKey,
    filter: &ApiFilter,
) -> Result<(), Failure> {
    let Some(placement) = objects::existing(hub, key).await? else {
        return Ok(());
    };
    if undone_index(hub, &placement, Some(filter)).await?.is_none() {
        return Ok(());
    }
    let next = match decisions::is_paused(&placement) {
        true => format!("and then continue: windlass resume {key}"),
        false if placement.uses_runs() => return Ok(()),
        false => format!("or try it again: windlass run retry {key}"),
    };
    let message = format!(
        "{} is stalled: this version was rolled back; place a fix, {next}{}",
        placement_text(key),
        suggest::flags()
    );
    Err(ExitError::failure(STALLED, Some(message.into())))
}
