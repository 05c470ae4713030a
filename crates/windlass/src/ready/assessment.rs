//! Judges the state of a placement: from its status, and from other objects where the status may be outdated or silent.

use std::time::Duration;

use kube::Client;
use tokio::sync::watch;
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::backoff;
use windlass_api::class::GateReason;
use windlass_api::registry::reasons;
use windlass_api::scoped::Placement;
use windlass_frontend::Failure;
use windlass_preview::forecast::{Proposal, tenant};

use super::namespaces::NeededNamespaces;
use super::runs::{self, RunWatch};
use super::{
    RECHECK, ReadinessCriteria, WaitGoal, dead_end, first_status, reported_readiness, rollback,
    verify_readiness,
};

pub(super) struct Assessment {
    pub readiness: Readiness,
    /// The state is Reconciling, but only a user can end it.
    pub needs_change: bool,
}

impl From<Readiness> for Assessment {
    fn from(readiness: Readiness) -> Self {
        Self {
            readiness,
            needs_change: false,
        }
    }
}

impl Assessment {
    /// A user has rolled the version back, so it doesn't count even where it still runs.
    fn after_rollback_of(self, index: u64) -> Self {
        let found = &self.readiness;
        let message = format!("Version {index} was rolled back. {}", found.message);
        match found.state {
            State::Stalled => Readiness::new(State::Stalled, &found.reason, &message).into(),
            // The hub may not have seen a resume, or another run.
            State::Ready | State::Reconciling => Self {
                readiness: Readiness::new(State::Reconciling, rollback::ROLLED_BACK, &message),
                needs_change: true,
            },
        }
    }
}

pub(super) struct Assessor<'a> {
    hub: &'a Client,
    criteria: ReadinessCriteria<'a>,
    runs: RunWatch,
    namespaces: Option<NeededNamespaces>,
    rechecks: u32,
    /// When to repeat the last assessment, even if nothing changes.
    pub pause: Duration,
    /// Nothing has changed since the last assessment.
    pub is_quiet: bool,
}

impl<'a> Assessor<'a> {
    pub(super) fn new(
        hub: &'a Client,
        criteria: ReadinessCriteria<'a>,
        notifier: watch::Sender<()>,
    ) -> Self {
        Self {
            hub,
            criteria,
            runs: RunWatch::new(hub.clone(), notifier),
            namespaces: criteria.namespaces.cloned(),
            rechecks: 0,
            pause: Duration::MAX,
            is_quiet: false,
        }
    }

    pub(super) async fn assess(&mut self, placement: &Placement) -> Result<Assessment, Failure> {
        self.pause = Duration::MAX;
        if self.criteria.goal == WaitGoal::Rollback {
            self.recheck_later();
            let found = rollback::readiness(self.hub, placement, self.criteria.tolerance).await?;
            return Ok(found.into());
        }
        let mut found = self.assess_version(placement).await?;
        if let Some(index) =
            rollback::undone_index(self.hub, placement, self.criteria.filter).await?
        {
            self.recheck_later();
            return Ok(found.after_rollback_of(index));
        }
        let (reason, message) = (&found.readiness.reason, &mut found.readiness.message);
        if reason == GateReason::RunInProgress.as_str()
            && let Some(wait) = self.runs.describe_wait(placement)
        {
            *message = format!("{}. {wait}", message.trim_end_matches('.'));
        } else if reason == reasons::ROLLOUT_PENDING
            && let Some(failure) = self.describe_failed_run(placement).await
        {
            *message = failure;
            found.needs_change = true;
        }
        if let Some(namespaces) = &mut self.namespaces {
            let message = &mut found.readiness.message;
            found.needs_change |= namespaces.explain(self.hub, message, self.is_quiet).await;
        }
        Ok(found)
    }

    /// Why the version has failed, or was rolled back. A pause only delays it.
    pub(super) async fn known_failure(
        &mut self,
        placement: &Placement,
    ) -> Result<Option<String>, Failure> {
        let found = self.assess_version(placement).await?;
        if let Some(index) =
            rollback::undone_index(self.hub, placement, self.criteria.filter).await?
        {
            return Ok(Some(found.after_rollback_of(index).readiness.message));
        }
        if found.readiness.reason == reasons::ROLLOUT_PENDING {
            self.runs.wait_listed(placement).await;
            return Ok(self.describe_failed_run(placement).await);
        }
        let is_paused = matches!(
            GateReason::parse(&found.readiness.reason),
            Some(GateReason::Paused | GateReason::ClusterPaused)
        );
        let is_over = found.needs_change || found.readiness.state == State::Stalled;
        Ok((is_over && !is_paused).then_some(found.readiness.message))
    }

    async fn assess_version(&mut self, placement: &Placement) -> Result<Assessment, Failure> {
        let (hub, tolerance) = (self.hub, self.criteria.tolerance);
        let reported = Assessment {
            readiness: reported_readiness(placement, tolerance),
            needs_change: dead_end::is_in(placement.status.as_ref(), placement),
        };
        // A status in KubeFleet's form says neither what it waits for, nor whether only unreachable clusters remain.
        let is_silent = Readiness::reported(placement).is_none();
        let may_end = reported.readiness.state != State::Reconciling
            || reported.needs_change
            || is_silent && (self.is_quiet || !tolerance.is_zero());
        match self.criteria.filter {
            Some(filter) if may_end => {
                self.recheck_later();
                verify_readiness(hub, placement, filter, tolerance, reported).await
            }
            _ if first_status::may_be_hidden(placement, &reported.readiness) => {
                self.recheck_later();
                let wait = first_status::read_wait(hub, placement).await?;
                Ok(wait.map_or(reported, Assessment::from))
            }
            Some(_) if is_silent => {
                self.pause = RECHECK.0;
                Ok(reported)
            }
            _ => Ok(reported),
        }
    }

    /// If the objects can't be read, they may have the fix.
    async fn describe_failed_run(&mut self, placement: &Placement) -> Option<String> {
        let filter = self.criteria.filter?;
        let run = self.runs.last_failure(placement)?;
        let proposal = Proposal {
            placement: placement.clone(),
            exists: true,
            filter: filter.clone(),
        };
        let visible = tenant::read(self.hub, proposal).await.ok()?;
        runs::describe_failure(&visible.state, &run)
    }

    fn recheck_later(&mut self) {
        self.pause = backoff::delay(RECHECK.0, self.rechecks, RECHECK.1);
        self.rechecks += 1;
    }
}
