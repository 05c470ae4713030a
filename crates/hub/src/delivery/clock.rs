//! The only writer of a binding's status, including its processing clock (`windlass_status::processing`).

use std::time::Duration;

use jiff::Timestamp;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingStatus;
use windlass_api::extension::ExtendedStatus;
use windlass_api::scoped::{Binding, Scope};
use windlass_cluster::{ApiError, clock};
use windlass_plan::binding_status::clock::{About, Terms, after_transient_error, timeout_of};
use windlass_plan::binding_status::report::Report;
use windlass_status::defaults::timeout;
use windlass_status::digest::Digest;
use windlass_status::processing::{Contact, Wake, has_timed_out, reachable_since};

use super::send::send;
use super::{Delivery, parent};
use crate::observe::{Skipped, skipped};

impl Delivery {
    /// Writes a binding's status if it has changed. Returns when to check its clock again.
    pub(super) async fn write_status(
        &self,
        binding: &Binding,
        about: About<'_>,
        fill: impl FnOnce(&mut Report<'_>),
    ) -> Result<Option<Duration>, ApiError> {
        let (status, again) = self.next_status(binding, |terms, it| terms.status(it, about, fill));
        self.put(binding, status, true).await?;
        Ok(again)
    }

    /// Like [`Self::write_status`], while an agent has not answered. A status that only reports this wait stays in
    /// memory ([`crate::awaited`]).
    pub(super) async fn await_status(
        &self,
        binding: &Binding,
        build: impl FnOnce(&Terms, &Binding) -> (BindingStatus, Wake),
    ) -> Result<Option<Duration>, ApiError> {
        let (status, again) = self.next_status(binding, build);
        let stored = binding.status.as_ref();
        let is_news = status.failed_placements.is_some()
            || has_timed_out(&status)
            || self.members.is_silent(&binding.spec.target_cluster)
            // The stored status claims to be about this version, so it must be corrected.
            || stored.is_some_and(|stored| stored.observed_digest == status.observed_digest);
        if is_news {
            self.put(binding, status, true).await?;
        } else if self.world.awaited.set(binding, &status) {
            self.world.triggers.binding_status(parent(binding));
        }
        Ok(again)
    }

    fn next_status(
        &self,
        binding: &Binding,
        build: impl FnOnce(&Terms, &Binding) -> (BindingStatus, Wake),
    ) -> (BindingStatus, Option<Duration>) {
        let awaited = self.world.awaited.of(binding);
        let binding = awaited.as_ref().unwrap_or(binding);
        let terms = self.terms(binding);
        let (mut status, wake) = build(&terms, binding);
        self.note_running(binding, &mut status);
        (status, self.until(binding, wake, terms.now))
    }

    /// Reports a temporary delivery failure. The objects keep their last known state, because the hub learned nothing
    /// new. The timeout still applies to a cluster that answers but makes no progress.
    pub(super) async fn report_transient_error(
        &self,
        binding: &Binding,
        digest: Digest,
        error: &ApiError,
    ) -> Result<(), ApiError> {
        let terms = self.terms(binding);
        match after_transient_error(binding, digest, error.message(), &terms) {
            Some(status) => {
                let is_known = has_timed_out(&status);
                self.put(binding, status, is_known).await
            }
            None => Ok(()),
        }
    }

    /// The current inputs for a binding's processing clock.
    fn terms(&self, binding: &Binding) -> Terms {
        let placement = self.world.placements.get(&parent(binding));
        Terms {
            timeout: placement.map_or_else(|| timeout(None), |placement| timeout_of(&placement)),
            contact: self.contact(&binding.spec.target_cluster),
            now: clock::now(),
        }
    }

    fn contact(&self, cluster: &str) -> Contact {
        let known = self.world.cluster(cluster);
        let reachable_since = known
            .filter(|known| !self.members.is_silent_one(known))
            .and_then(|known| reachable_since(&known));
        Contact {
            reachable_since,
            heard: self.members.last_contact(cluster),
        }
    }

    fn until(&self, binding: &Binding, wake: Wake, now: Timestamp) -> Option<Duration> {
        match wake {
            Wake::Event => None,
            // Add a margin, so that the deadline has passed at the next check.
            Wake::At(at) => Some(at.duration_since(now).unsigned_abs() + Duration::from_millis(10)),
            Wake::WhenHeard => {
                self.members
                    .requeue_on_contact(&binding.spec.target_cluster);
                None
            }
        }
    }

    /// Records that the status of a binding matches the current state of its cluster.
    pub(super) fn confirm(&self, binding: &Binding) {
        if let Some(placement) = self.world.confirmed.note(binding) {
            self.world.triggers.answered(placement);
        }
    }

    /// Writes a binding's status. `is_known` says whether it describes the current state of the cluster.
    pub(super) async fn put(
        &self,
        binding: &Binding,
        status: BindingStatus,
        is_known: bool,
    ) -> Result<(), ApiError> {
        let none = BindingStatus::default();
        let previous = binding.status.as_ref().unwrap_or(&none);
        let write = |status: BindingStatus| {
            let own = self.world.queues.own.write(binding, &status);
            let changed = Binding {
                metadata: binding.metadata.clone(),
                spec: binding.spec.clone(),
                status: Some(status),
            };
            async move {
                let live = self.writer.replace_status(&changed).await?;
                self.world.bindings.observe(live.clone());
                drop(own);
                Ok(live)
            }
        };
        let written = match status.is_stored_as(previous) {
            true => None,
            false => send(status, previous, write).await?,
        };
        if self.world.awaited.forget(&ObjectKey::of(binding)) {
            self.world.triggers.binding_status(parent(binding));
        }
        if written.is_none() {
            skipped(Skipped::Binding(Scope::of(binding)));
        }
        if is_known {
            self.confirm(written.as_ref().unwrap_or(binding));
        }
        Ok(())
    }
}
