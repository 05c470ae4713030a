//! When the status of a placement is written.

use std::sync::Arc;
use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_api::conditions::{Stage, placement_scheduled};
use windlass_api::placement::PlacementStatus;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_cluster::{ApiError, clock};
use windlass_plan::report_back::{self, ReportBackMode};
use windlass_plan::selection::outcome::Selection;
use windlass_status::conditions::{find, is_true};
use windlass_status::freshness::is_unreported;
use windlass_status::transitions::failing;

use super::actor::Actor;
use super::pacing::StatusPacing;
use crate::caches::BY_PLACEMENT;
use crate::observe::{Skipped, skipped};

/// Whether the written status is about the current spec, and says that the rollout has not finished.
fn is_rolling_out(placement: &Placement) -> bool {
    let (scope, list) = (Scope::of(placement), placement.conditions());
    let scheduled = find(list, placement_scheduled(scope));
    scheduled.is_some_and(|one| one.observed_generation == placement.metadata.generation)
        && [Stage::Available, Stage::DiffReported]
            .iter()
            .all(|stage| !is_true(list, stage.placement_type(scope)))
}

impl Actor {
    /// Writes a status that does not have to wait ([`Self::status_write_delay`]), if it differs. Returns when to
    /// continue if the report is incomplete.
    pub(super) async fn write_status(
        &self,
        placement: &Placement,
        status: PlacementStatus,
    ) -> Result<Option<Duration>, ApiError> {
        if placement.status.as_ref() == Some(&status)
            && self.is_status_copy_current(placement, &status)
        {
            skipped(Skipped::Placement(Scope::of(placement)));
            return Ok(None);
        }
        let key = ObjectKey::of(placement);
        let began = clock::monotonic();
        let (size, again) = self.put_status(placement, status).await?;
        self.record_status_write(&key, size, clock::monotonic() - began);
        Ok(again)
    }

    /// How long the next status of a placement must wait.
    pub(super) fn status_write_delay(&self, placement: &ObjectKey) -> Option<Duration> {
        self.memory
            .get(placement)?
            .pacing?
            .next_write_delay(clock::monotonic())
    }

    /// Records how many clusters are about to report. A failure, a new spec and the start of a rollout don't wait for
    /// them.
    pub(super) fn expect_reports(&self, placement: &Placement) {
        let key = ObjectKey::of(placement);
        let bindings = match is_rolling_out(placement) {
            // Use the stored statuses, not the in-memory ones that wait for an agent.
            true => self.world.bindings.under(BY_PLACEMENT, &key),
            false => Vec::new(),
        };
        let has_failed = |binding: &Arc<Binding>| {
            let status = binding.status.as_ref().filter(|_| !is_unreported(binding));
            status.is_some_and(|status| {
                let objects = status.failed_placements.as_deref().unwrap_or_default();
                failing(status.conditions.as_deref().unwrap_or_default(), objects).is_some()
            })
        };
        let unreported = match bindings.iter().any(has_failed) {
            true => 0,
            false => bindings.iter().filter(|one| is_unreported(one)).count(),
        };
        if let Some(mut memory) = self.memory.get_mut(&key)
            && let Some(pacing) = &mut memory.pacing
        {
            pacing.expect_reports(unreported, clock::monotonic());
        }
    }

    /// Records that a status of that size was written.
    pub(super) fn record_status_write(&self, placement: &ObjectKey, size: usize, took: Duration) {
        let mut memory = self.memory.entry(placement.clone()).or_default();
        memory.pacing = Some(StatusPacing::after_write(size, took, clock::monotonic()));
    }

    /// Wakes the bindings if a selected object's generation changed, because mirrored statuses contain it.
    pub(super) fn wake_on_generation_change(&self, placement: &Placement, selection: &Selection) {
        if report_back::mode_of(placement) != ReportBackMode::Mirror {
            return;
        }
        let key = ObjectKey::of(placement);
        let manifests = selection.manifests.iter();
        let now = manifests.map(|manifest| manifest.source.as_ref()?.generation);
        let now: Vec<_> = now.collect();
        let mut memory = self.memory.entry(key.clone()).or_default();
        let before = std::mem::replace(&mut memory.generations, now.clone());
        drop(memory);
        if before != now {
            self.world.triggers.mirrored(&key, &self.world.bindings);
        }
    }

    /// Writes a status if it differs. Returns its size, and when to retry its copy.
    pub(super) async fn put_status(
        &self,
        placement: &Placement,
        mut status: PlacementStatus,
    ) -> Result<(usize, Option<Duration>), ApiError> {
        let again = self.copy_status(placement, &mut status).await;
        let size = serde_json::to_vec(&status).map_or(0, |text| text.len());
        if placement.status.as_ref() != Some(&status) {
            let _own = self.world.queues.own.begin_write(placement, &status);
            let changed = Placement {
                metadata: placement.metadata.clone(),
                spec: placement.spec.clone(),
                status: Some(status),
            };
            let traces = &self.world.observer.traces;
            let step = traces.start_span(
                &ObjectKey::of(placement),
                "write status",
                clock::precise_now(),
            );
            let live = step.finish(self.writer.replace_status(&changed).await)?;
            let new = live.status.as_ref();
            self.world.observer.placement_status(placement, new);
            self.notifier.notify_placement_status(placement, new);
            self.world.placements.observe(live);
        }
        Ok((size, again))
    }
}
