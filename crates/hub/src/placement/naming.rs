//! The timing of a version's name. A tool writes the name and the objects one after the other, in any order.
//! [`windlass_plan::planner::resource_snapshots::naming`] has the rules.

use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::planner::resource_snapshots::naming::{
    NameArrival, OfferedName, addon_render_name, renamed_latest,
};
use windlass_plan::selection::listed::AppEnvelopeList;
use windlass_status::digest::Digest;

use super::actor::Actor;
use super::snapshot_marks;
use super::state::PlacementReconcileState;

/// A name and a change of the content belong together if they are at most this far apart.
const TOGETHER: Duration = Duration::from_secs(10);
/// The pause after which the objects of a new name count as written.
const WRITTEN: Duration = Duration::from_secs(1);

fn time_left(end: Instant, now: Instant) -> Option<Duration> {
    Some(end.saturating_duration_since(now)).filter(|it| !it.is_zero())
}

impl Actor {
    /// Tells the planner what the placement's Addons say about their renders.
    pub(super) fn add_addon_names(&self, observed: &mut ObservedState) {
        let key = observed.key();
        if key.namespace.is_empty() {
            let addons = self.world.addons.of_placement(&key.name);
            let names = addons.iter().map(|it| addon_render_name(it));
            observed.addon_names = names.collect();
        }
    }

    /// How long new content waits for the other objects of its name. Otherwise, a part of them would use the name up.
    pub(super) fn named_content_delay(
        &self,
        observed: &ObservedState,
        hash: Digest,
    ) -> Option<Duration> {
        let now = clock::monotonic();
        let mut memory = self.memory.entry(observed.key()).or_default();
        let changed_at = memory.naming.content_since(hash, now);
        // One write switches all the envelopes of an app.
        let mut selectors = observed.placement.spec.resource_selectors.iter();
        if selectors.any(|it| AppEnvelopeList::of(it).is_some())
            || observed.groups.renders().is_some()
        {
            return None;
        }
        let master = observed.groups.latest()?.1.master.as_deref()?;
        let offer = OfferedName::for_latest(observed).filter(|it| !it.is_seen_by(master))?;
        let named_at = memory.naming.name_since(&offer.record, now);
        drop(memory);
        time_left((changed_at + WRITTEN).min(named_at + TOGETHER), now)
    }

    /// Records a name that has brought no new content, so that later content doesn't get it.
    pub(super) async fn record_name(
        &self,
        state: &mut PlacementReconcileState,
    ) -> Result<(), ApiError> {
        let observed = &state.observed;
        let is_current = |hash: &str| observed.hash.is(hash) && observed.refused.is_none();
        let latest = observed.groups.latest().map(|(_, group)| group);
        let latest = latest.filter(|it| it.hash().is_some_and(is_current));
        let Some(master) = latest.and_then(|it| it.master.as_deref()) else {
            return Ok(());
        };
        let offer = OfferedName::for_latest(observed).filter(|it| !it.is_seen_by(master));
        let (arrival, wait) = self.name_arrival(&observed.key(), offer.as_ref());
        state.timers.extend(wait);
        if let Some(all) = renamed_latest(observed, offer.as_ref(), arrival) {
            // After another write of this reconcile, the next one continues.
            let cached = self.world.snapshots.get(&ObjectKey::of(master));
            if cached.is_some_and(|it| it.metadata == master.metadata) {
                let live = snapshot_marks::set_annotations(&self.writer, master, &all).await?;
                self.world.snapshots.observe(live);
            }
        }
        Ok(())
    }

    /// Also returns when the answer changes.
    fn name_arrival(
        &self,
        placement: &ObjectKey,
        offer: Option<&OfferedName>,
    ) -> (NameArrival, Option<Duration>) {
        let now = clock::monotonic();
        let mut memory = self.memory.entry(placement.clone()).or_default();
        let Some(offer) = offer.filter(|it| it.is_separate_from_content()) else {
            memory.naming.name = None;
            return (NameArrival::Alone, None);
        };
        let named_at = memory.naming.name_since(&offer.record, now);
        let changed_at = memory.naming.content.map(|(_, at)| at);
        drop(memory);
        let wait = time_left(named_at + TOGETHER, now);
        let arrival = match changed_at {
            _ if wait.is_some() => NameArrival::Recent,
            Some(at) if named_at <= at + TOGETHER => NameArrival::AfterContent,
            _ => NameArrival::Alone,
        };
        (arrival, wait)
    }
}
