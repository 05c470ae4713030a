//! How long an app's commit is held as a whole for a Secret. Failovers and rollbacks wait, too, so that must end.

use std::collections::BTreeSet;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::decisions::is_pausing_value;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_cluster::clock::Instant;
use windlass_plan::selection::listed::AppEnvelopeList;

const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone, Debug)]
pub(super) struct SecretWait {
    message: String,
    sources: BTreeSet<String>,
    since: Instant,
}

impl SecretWait {
    /// Only another Secret or a new source starts the wait again.
    pub(super) fn after(
        earlier: Option<Self>,
        placement: &Placement,
        message: &str,
        now: Instant,
    ) -> Self {
        let list = placement
            .spec
            .resource_selectors
            .iter()
            .find_map(AppEnvelopeList::of);
        let sources = list.map(|it| it.secret_sources).unwrap_or_default();
        let same = earlier.filter(|it| it.message == message && it.sources == sources);
        same.unwrap_or_else(|| Self {
            message: message.to_owned(),
            sources,
            since: now,
        })
    }

    /// None if the Secret is overdue. A rollback pauses the placement, and must not wait.
    pub(super) fn time_left(&self, placement: &Placement, now: Instant) -> Option<Duration> {
        let is_paused = placement
            .annotations()
            .get(keys::PAUSE)
            .is_some_and(|it| is_pausing_value(it));
        let left = (self.since + TIMEOUT).saturating_duration_since(now);
        (!is_paused && !left.is_zero()).then_some(left)
    }
}
