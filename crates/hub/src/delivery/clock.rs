//! The only writer of a binding's status, including its processing clock (`windlass_status::processing`).

use std::time::Duration;

use jiff::Timestamp;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingStatus;
use windlass_api::scoped::{Binding, Scope};
use windlass_api::values::labels_and_values;
use windlass_cluster::{ApiError, clock};
use windlass_plan::binding_status::app_overrides::report_app_overrides;
use windlass_plan::binding_status::clock::{About, Terms, timeout_of};
use windlass_plan::binding_status::errors::{keep_lasting_error, new_refusal};
use windlass_plan::binding_status::report::Report;
use windlass_plan::binding_status::workloads::complete_running;
use windlass_plan::snapshots::cluster_rules_of;
use windlass_status::defaults::timeout;
use windlass_status::digest::Digest;
use windlass_status::processing::{Contact, Wake, reachable_since};

use super::send::send_status_with_fallback;
use super::{Delivery, placement_key_of};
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
        self.put_status(binding, status, true).await?;
        Ok(again)
    }

    /// Like [`Self::write_status`], while an agent has not answered. A status that only reports this wait stays in
    /// memory ([`crate::awaited`]).
    pub(super) async fn set_awaiting_agent_status(
        &self,
        binding: &Binding,
        build: impl FnOnce(&Terms, &Binding) -> (BindingStatus, Wake),
    ) -> Result<Option<Duration>, ApiError> {
        let (status, again) = self.next_status(binding, build);
        let stored = binding.status.as_ref();
        let is_news = status.failed_placements.is_some()
            || status.state.timed_out
            || self.members.is_agent_silent(&binding.spec.target_cluster)
            // The stored status claims to be about this version, so it must be corrected.
            || stored.is_some_and(|stored| stored.observed_digest == status.observed_digest);
        if is_news {
            self.put_status(binding, status, true).await?;
        } else if self.world.awaited.set(binding, &status) {
            self.world
                .triggers
                .on_unwritten_status_change(placement_key_of(binding));
        }
        Ok(again)
    }

    fn next_status(
        &self,
        binding: &Binding,
        build: impl FnOnce(&Terms, &Binding) -> (BindingStatus, Wake),
    ) -> (BindingStatus, Option<Duration>) {
        let awaited = self.world.awaited.with_unwritten_status(binding);
        let binding = awaited.as_ref().unwrap_or(binding);
        let terms = self.clock_inputs(binding);
        let (mut status, wake) = build(&terms, binding);
        self.set_running_version(binding, &mut status);
        complete_running(binding, &mut status, terms.now);
        self.set_app_overrides(binding, &mut status);
        (status, self.schedule_clock_check(binding, wake, terms.now))
    }

    fn set_app_overrides(&self, binding: &Binding, status: &mut BindingStatus) {
        let (placement, spec) = (placement_key_of(binding), &binding.spec);
        let master = ObjectKey::namespaced(&placement.namespace, &spec.resource_snapshot_name);
        let master = self.world.snapshots.get(&master);
        let rules = master.as_deref().map(cluster_rules_of).unwrap_or_default();
        if !rules.is_empty()
            && let Some(cluster) = self.world.cluster(&spec.target_cluster)
        {
            report_app_overrides(
                status,
                binding,
                &placement,
                &rules,
                &labels_and_values(&cluster),
            );
        }
    }

    /// Reports a temporary delivery failure. The objects keep their last known state, because the hub learned nothing
    /// new. The timeout still applies to a cluster that answers but makes no progress.
    pub(super) async fn report_transient_error(
        &self,
        binding: &Binding,
        digest: Digest,
        why: &str,
    ) -> Result<(), ApiError> {
        self.errors.note(ObjectKey::of(binding), why);
        let terms = self.clock_inputs(binding);
        match terms.after_transient_error(binding, digest, why) {
            Some(mut status) => {
                self.set_app_overrides(binding, &mut status);
                let is_known = status.state.timed_out;
                self.put_status(binding, status, is_known).await
            }
            None => Ok(()),
        }
    }

    /// The current inputs for a binding's processing clock.
    fn clock_inputs(&self, binding: &Binding) -> Terms {
        let placement = self.world.placements.get(&placement_key_of(binding));
        Terms {
            timeout: placement.map_or_else(|| timeout(None), |placement| timeout_of(&placement)),
            contact: self.cluster_contact(&binding.spec.target_cluster),
            now: clock::now(),
        }
    }

    fn cluster_contact(&self, cluster: &str) -> Contact {
        let known = self.world.cluster(cluster);
        let reachable_since = known
            .filter(|known| !self.members.is_cluster_unreachable(known))
            .and_then(|known| reachable_since(&known));
        Contact {
            reachable_since,
            heard: self.members.last_contact(cluster),
        }
    }

    fn schedule_clock_check(
        &self,
        binding: &Binding,
        wake: Wake,
        now: Timestamp,
    ) -> Option<Duration> {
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
    pub(super) fn confirm_status(&self, binding: &Binding) {
        if let Some(placement) = self.world.confirmed.mark_confirmed(binding) {
            self.world.triggers.answered(placement);
        }
    }

    /// Writes a binding's status. `is_known` says whether it describes the current state of the cluster.
    pub(super) async fn put_status(
        &self,
        binding: &Binding,
        mut status: BindingStatus,
        is_known: bool,
    ) -> Result<(), ApiError> {
        keep_lasting_error(binding, &mut status);
        self.send_status(binding, status, is_known).await
    }

    /// As [`Self::put_status`], and may also change the error that lasts.
    pub(super) async fn send_status(
        &self,
        binding: &Binding,
        status: BindingStatus,
        is_known: bool,
    ) -> Result<(), ApiError> {
        let none = BindingStatus::default();
        let previous = binding.status.as_ref().unwrap_or(&none);

        let is_stored = |status: &BindingStatus| status == previous;
        let write = |status: BindingStatus| {
            let own = self.world.queues.own.begin_write(binding, &status);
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
        let written = match is_stored(&status) {
            true => None,
            false => send_status_with_fallback(status, is_stored, write).await?,
        };
        if self.world.awaited.forget(&ObjectKey::of(binding)) {
            self.world
                .triggers
                .on_unwritten_status_change(placement_key_of(binding));
        }
        if written.is_none() {
            skipped(Skipped::Binding(Scope::of(binding)));
        }
        let stored = written.as_ref().and_then(|it| it.status.as_ref());
        if let Some(error) = stored.and_then(|it| new_refusal(binding, it)) {
            tracing::warn!(error, "the delivery has failed");
        }
        if is_known {
            self.confirm_status(written.as_ref().unwrap_or(binding));
        }
        Ok(())
    }
}
