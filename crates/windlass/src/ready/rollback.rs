//! Waits for a rollback that a user has asked for.
//!
//! A pipeline must not take that for the success of its own version. So `windlass wait` follows a rollback only if it
//! was asked for before the wait began, and only while the hub has the very version that it undoes.

use std::time::Duration;

use kube::{Client, ResourceExt};
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::ObjectKey;
use windlass_api::conditions::{RunCondition, Status};
use windlass_api::placement::{RollbackStatus, UndoneVersion};
use windlass_api::registry::keys::AUTO_RUN_RECORD;
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_api::registry::{keys, reasons};
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_client::{Failure, api_failure, decisions, lease, objects, suggest};
use windlass_cluster::ApiError;
use windlass_hub::caches::scoped::api_in;
use windlass_hub::preview::gates::read_visible_gates;
use windlass_hub::preview::{Proposal, tenant};
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::planner::rollback::{
    deciding_run, is_users_rollback, rollback_target_of, rolling_rollback_id, undone_version,
};
use windlass_plan::selection::rules::ApiFilter;
use windlass_status::conditions::status;
use windlass_status::decisions::rollback_condition;
use windlass_status::runs::has_succeeded;
use windlass_views::naming::placement_text;
use windlass_views::run::has_ended;

use super::dead_end::IfMissing;
use super::tolerance::{MaxUnreachable, UnreachableCount};
use super::{ReadinessCriteria, STALLED, waiting_readiness};
use crate::exit::ExitError;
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
            rollbacks: AcceptedRollbacks::All,
            if_missing: IfMissing::Wait,
            namespaces: None,
        };
        let waited = super::wait_for_result(hub, key, criteria, self.timeout);
        lease::warn_during(hub, waited).await
    }
}

/// Which complete rollbacks end a wait with success.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AcceptedRollbacks {
    /// The caller has placed the version on the hub.
    None,
    /// Those of the version on the hub.
    OfLatestVersion,
    /// The caller has asked for the rollback.
    All,
}

/// A rollback according to the placement's annotations or its runs. The status may not show it yet.
struct RequestedRollback {
    id: String,
    /// Its run, if that has ended.
    ended: Option<UpdateRun>,
    is_aborted: bool,
}

/// Remembers whether a wait is about a rollback.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RollbackFollower {
    Undecided,
    Following,
    NotFollowing,
}

impl RollbackFollower {
    /// The state of the rollback; none if the wait is for the version on the hub.
    pub(super) async fn readiness(
        &mut self,
        hub: &Client,
        placement: &Placement,
        criteria: ReadinessCriteria<'_>,
    ) -> Result<Option<Readiness>, Failure> {
        if *self == Self::NotFollowing || criteria.rollbacks == AcceptedRollbacks::None {
            return Ok(None);
        }
        match self.read(hub, placement, criteria).await {
            Ok(found) => {
                *self = if found.is_some() {
                    Self::Following
                } else {
                    Self::NotFollowing
                };
                Ok(found)
            }
            Err(error) if error.is_outage() => Ok(Some(waiting_readiness(error.message()))),
            Err(ApiError::Rejected(why)) => {
                Err(format!("{why}; to read only the placement, use --status-only").into())
            }
            Err(error) => Err(api_failure("reading the hub", &error)),
        }
    }

    async fn read(
        self,
        hub: &Client,
        placement: &Placement,
        criteria: ReadinessCriteria<'_>,
    ) -> Result<Option<Readiness>, ApiError> {
        let is_own = criteria.rollbacks == AcceptedRollbacks::All;
        let requested = read_request(hub, placement).await?;
        // Whoever waits after an abort wants the version on the hub again.
        let is_over = |it: &RequestedRollback| {
            is_resumed(placement, it) || it.is_aborted && self == Self::Undecided
        };
        let Some(requested) = requested.filter(|it| is_own || !is_over(it)) else {
            let message = "The rollback was called off";
            return Ok((self == Self::Following)
                .then(|| Readiness::new(State::Stalled, reasons::ROLLBACK_FAILED, message)));
        };
        let Some(live) = objects::placement(hub, &ObjectKey::of(placement)).await? else {
            return Ok(None);
        };
        let reported = live.rollback().filter(|it| it.id == requested.id);
        let Some(reported) = reported else {
            return Ok(match requested.ended {
                Some(_) if !is_own && self == Self::Undecided => None,
                Some(run) if !has_succeeded(&run) => {
                    let message = format!(
                        "The rollback has failed; to see why: windlass run show {}",
                        ObjectKey::of(&run)
                    );
                    Some(Readiness::new(
                        State::Stalled,
                        reasons::ROLLBACK_FAILED,
                        &message,
                    ))
                }
                _ => Some(waiting_readiness(
                    "The hub has not reported on the rollback yet",
                )),
            });
        };
        let found = reported_state(&live, reported, criteria.tolerance);
        let is_accepted = match (&reported.undoes, criteria.filter) {
            _ if is_own => true,
            (None, _) => false,
            (Some(undone), Some(filter)) if found.state != State::Reconciling => {
                is_on_hub(hub, &live, filter, undone).await?
            }
            (Some(_), _) => true,
        };
        Ok(is_accepted.then_some(found))
    }
}

/// With automatic runs, a `resume` ends the rollback. Its run stays the last one.
fn is_resumed(placement: &Placement, requested: &RequestedRollback) -> bool {
    requested.ended.is_some()
        && placement.annotations().contains_key(AUTO_RUN_RECORD)
        && !decisions::is_paused(placement)
}

async fn read_request(
    hub: &Client,
    placement: &Placement,
) -> Result<Option<RequestedRollback>, ApiError> {
    let open = |id| RequestedRollback {
        id,
        ended: None,
        is_aborted: false,
    };
    if !placement.uses_runs() {
        return Ok(rollback_target_of(placement).map(|it| open(rolling_rollback_id(&it))));
    }
    let key = ObjectKey::of(placement);
    let runs = match objects::list::<UpdateRun>(&api_in(hub.clone(), &key.namespace), None).await {
        Ok(runs) => runs,
        Err(error) if error.is_outage() => return Err(error),
        // Without the runs, such a user waits for the version on the hub.
        Err(_) => return Ok(None),
    };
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
        is_aborted: run.annotations().contains_key(keys::ABORT_BY),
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

/// Fails if the version on the hub is one that a user has rolled back. The `windlass wait` that follows a
/// `windlass place --no-wait` could not tell that somebody has asked for this version again.
pub(crate) async fn refuse_undone_version(
    hub: &Client,
    key: &ObjectKey,
    filter: &ApiFilter,
) -> Result<(), Failure> {
    let is_undone = async {
        let Some(live) = objects::placement(hub, key).await? else {
            return Ok(false);
        };
        let requested = live.rollback().filter(|it| it.index.is_some());
        match requested
            .and_then(|it| it.undoes.as_ref())
            .filter(|_| decisions::is_paused(&live))
        {
            Some(undone) => is_on_hub(hub, &live, filter, undone).await,
            None => Ok(false),
        }
    };
    match is_undone.await {
        Ok(true) => {
            let message = format!(
                "{} is stalled: this version was rolled back; place a fix, and then continue: windlass resume {key}{}",
                placement_text(key),
                suggest::flags()
            );
            Err(ExitError::failure(STALLED, Some(message.into())))
        }
        // The objects are placed, and a user who can't read them all can't use `wait` on them either.
        Ok(false) | Err(ApiError::Rejected(_)) => Ok(()),
        Err(error) => Err(api_failure("reading the hub", &error)),
    }
}
