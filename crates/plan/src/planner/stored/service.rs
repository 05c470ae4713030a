//! The three questions about availability (docs/development/planner.md#what-a-cluster-serves). The answers are those of
//! the last report, because a cluster's silence is no evidence against its copy.

use windlass_status::ready::{Readiness, only_drifted};

use super::StoredBinding;
use crate::binding_status::found::{has_delivered, is_provisional};
use crate::binding_status::kept;
use crate::binding_status::replicas::{Reported, has_waiting_pods};
use crate::planner::observed_state::ObservedState;

/// Whether a copy answers requests, with any version. The order is that of the evidence for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Service {
    /// Its workloads want Pods, and have none available.
    Down,
    /// The reports don't suggest that it serves.
    Doubtful,
    /// It has a version, but no report. A binding that is restored without its status looks like a new one.
    Unknown,
    /// Its Pods are not counted. It has been available before, or no workload is reported to wait.
    Presumed,
    /// Some of its Pods are available.
    Partial,
    /// All that it runs is available. That may be an earlier version, or one that has drifted.
    Full,
}

impl StoredBinding<'_> {
    /// Whether the version and the counts that it was given are available.
    pub(crate) fn is_available(&self, observed: &ObservedState) -> bool {
        self.is_status_current()
            && matches!(
                self.last_reported_readiness(observed),
                Readiness::Ready | Readiness::ReadyAt(_)
            )
    }

    /// Whether the given version has been available on the cluster at some time.
    pub(crate) fn has_been_available(&self, observed: &ObservedState) -> bool {
        // A report about other counts, or about overrides that have changed since, doesn't prove this content.
        self.is_available(observed)
            || self.binding.state().was_available && self.is_status_current()
    }

    /// Whether its copy serves.
    pub(crate) fn service(&self, observed: &ObservedState) -> Service {
        if let Some(found) = &self.found {
            return match found.is_available {
                true => Service::Full,
                false => Service::Doubtful,
            };
        }
        let readiness = self.last_reported_readiness(observed);
        let is_full = match kept::readiness(self.binding, readiness) {
            Readiness::Ready | Readiness::Undisturbed | Readiness::Withheld => true,
            Readiness::Failed(_) => only_drifted(self.binding) == Some(0),
            Readiness::InProgress | Readiness::ReadyAt(_) | Readiness::Unreachable => false,
        };
        let status = self.binding.status.as_ref();
        // A lost snapshot and a kept version are no failures of the copy.
        let has_failed = matches!(readiness, Readiness::Failed(_))
            && status.is_some_and(|it| it.observed_digest.is_some())
            && kept::kept_record(self.binding).is_none();
        match self
            .reported
            .as_ref()
            .and_then(Reported::has_available_pods)
        {
            _ if is_full => Service::Full,
            _ if self.reports_no_pods() => Service::Down,
            Some(true) => Service::Partial,
            None if self.has_any_version_been_available(observed) => Service::Presumed,
            None if self.served.snapshot.is_some() && !has_waiting_pods(self.binding) => {
                Service::Presumed
            }
            _ if self.version.is_some() && !has_delivered(self.binding) && !has_failed => {
                Service::Unknown
            }
            _ => Service::Doubtful,
        }
    }

    /// As [`Self::has_been_available`], with the versions before the given one.
    pub(crate) fn has_any_version_been_available(&self, observed: &ObservedState) -> bool {
        let record = &self.record;
        // A new copy inherits the history of the one that it replaces.
        record.last_available.is_some()
            || record.available_digests.is_some() && !record.is_pending_replacement()
            || self.has_been_available(observed)
    }

    /// Whether a move may rely on its service. A new replacement must prove it, and a copy without replicas has none.
    pub(crate) fn serves_for_move(&self, observed: &ObservedState) -> bool {
        let pods = self
            .reported
            .as_ref()
            .and_then(Reported::has_available_pods);
        let needed = match self.record.is_pending_replacement() {
            true => Service::Partial,
            false => Service::Presumed,
        };
        self.service(observed) >= needed && (pods == Some(true) || !self.has_only_zero_shares())
    }

    /// Whether a cluster that answers has nothing to lose by an update.
    pub(crate) fn is_down(&self) -> bool {
        match self.served.readiness {
            _ if self.found.is_some() => false,
            Readiness::Failed(_) if self.has_sent_nothing() => true,
            Readiness::Failed(_) | Readiness::InProgress => self.reports_no_pods(),
            _ => false,
        }
    }

    fn reports_no_pods(&self) -> bool {
        self.binding.status.as_ref().is_some_and(|it| it.down) && self.is_status_current()
    }

    /// Whether the first version has not reached the cluster. If that has a copy after all, it declines the next one,
    /// too. A binding whose snapshot is lost has lost its status, too.
    fn has_sent_nothing(&self) -> bool {
        is_provisional(self.binding) && !has_delivered(self.binding) && self.digest.is_some()
    }
}
