//! When the status of a placement is written.

use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_api::placement::PlacementStatus;
use windlass_api::scoped::{Placement, Scope};
use windlass_cluster::{ApiError, clock};
use windlass_plan::placement::status::pause_after;
use windlass_plan::report_back::{self, ReportBackMode};
use windlass_plan::selection::outcome::Selection;

use super::actor::Actor;
use crate::observe::{Skipped, skipped};

impl Actor {
    /// Writes a status that does not have to wait ([`Self::status_held`]), if it differs. Returns when to continue if
    /// the report is incomplete.
    pub(super) async fn write_status(
        &self,
        placement: &Placement,
        status: PlacementStatus,
    ) -> Result<Option<Duration>, ApiError> {
        if placement.status.as_ref() == Some(&status) && self.is_copied(placement, &status) {
            skipped(Skipped::Placement(Scope::of(placement)));
            return Ok(None);
        }
        let key = ObjectKey::of(placement);
        let (size, again) = self.put_status(placement, status).await?;
        self.hold_status(&key, size);
        Ok(again)
    }

    /// How long the next status of a placement must wait.
    pub(super) fn status_held(&self, placement: &ObjectKey) -> Option<Duration> {
        let from = self.memory.get(placement)?.status_from?;
        let wait = from.saturating_duration_since(clock::monotonic());
        (!wait.is_zero()).then_some(wait)
    }

    /// Records that a status of that size was written.
    pub(super) fn hold_status(&self, placement: &ObjectKey, size: usize) {
        let from = clock::monotonic() + pause_after(size);
        let mut memory = self.memory.entry(placement.clone()).or_default();
        memory.status_from = Some(from);
    }

    /// Statuses that are copied to the hub's objects contain their generations, which can change alone.
    pub(super) fn compare_generations(&self, placement: &Placement, selection: &Selection) {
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
            let mut changed = placement.clone();
            let _own = self.world.queues.own.write(placement, &status);
            changed.status = Some(status);
            let traces = &self.world.observer.traces;
            let step = traces.step(
                &ObjectKey::of(placement),
                "write status",
                clock::precise_now(),
            );
            let live = step.finish(self.writer.replace_status(&changed).await)?;
            let new = live.status.as_ref();
            self.world.observer.placement_status(placement, new);
            self.world.placements.observe(live);
        }
        Ok((size, again))
    }
}
