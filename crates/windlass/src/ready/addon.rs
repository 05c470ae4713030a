//! Waits for an Addon.
//!
//! Until the hub has rendered the Addon's latest spec, its placement describes the previous one. So the wait for the
//! placement starts only then, and its success counts only if the Addon's status agrees.

use std::time::Duration;

use kube::{Api, Client};
use tokio::sync::watch;
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::addon::Addon;
use windlass_api::class::GateReason;
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{Condition, ObjectKey};
use windlass_cluster::{Cache, clock};
use windlass_frontend::kubernetes::wait;
use windlass_frontend::lease::Pulse;
use windlass_frontend::{Failure, objects};
use windlass_status::conditions::{find, is_true};
use windlass_views::addon::printed_message;
use windlass_views::table::line;

use super::progress::{PrintTime, ProgressLog, Urgency};
use super::rollback::ROLLED_BACK;
use super::{ReadinessCriteria, waiting_readiness};

const UNSEEN: &str = "The hub has not rendered the Addon's latest spec yet; check that it runs";

/// What the status of an Addon says about its latest spec.
#[derive(Debug, PartialEq, Eq)]
enum AddonProgress {
    /// The status is about an earlier spec.
    Unseen,
    /// The spec is not rendered, or the placement can't take it.
    Held(Readiness),
    /// The placement has to roll the render out. Holds the message of Ready.
    Rendered(String),
    /// The reachable clusters have the render, or have gone back from it.
    Settled,
}

impl AddonProgress {
    fn of(addon: &Addon) -> Self {
        let status = addon.status.as_ref();
        let status = status.filter(|it| it.observed_generation == addon.metadata.generation);
        let all = status.and_then(|it| it.conditions.as_deref());
        let all = all.unwrap_or_default();
        let Some(ready) = find(all, condition_types::READY) else {
            return Self::Unseen;
        };
        let is_rendered = is_true(all, condition_types::RENDERED);
        let message = printed_message(addon, ready).to_owned();
        let held = |state| Self::Held(Readiness::new(state, &ready.reason, &message));
        if is_true(all, State::Stalled.as_str()) && !(is_rendered && is_of_placement(ready)) {
            held(State::Stalled)
        } else if !is_rendered || ready.reason == reasons::PLACEMENT_NOT_FOUND {
            held(State::Reconciling)
        } else if is_true(all, condition_types::READY)
            || [reasons::CLUSTER_UNREACHABLE, ROLLED_BACK].contains(&&*ready.reason)
        {
            Self::Settled
        } else {
            Self::Rendered(message)
        }
    }

    const fn is_rendered(&self) -> bool {
        matches!(self, Self::Rendered(_) | Self::Settled)
    }
}

/// Whether a reason is a copy of the placement's. The copy lags after a `resume` or a retry, so the placement decides.
fn is_of_placement(ready: &Condition) -> bool {
    GateReason::parse(&ready.reason).is_some()
        || [ROLLED_BACK, reasons::ROLLBACK_FAILED].contains(&&*ready.reason)
}

/// The watch of one Addon.
struct WatchedAddon {
    key: ObjectKey,
    cache: Cache<Addon>,
    changes: watch::Receiver<()>,
}

impl WatchedAddon {
    async fn start(hub: &Client, name: &str) -> Result<Self, Failure> {
        let (notifier, changes) = watch::channel(());
        let on_change = wait::notify_on_change(&notifier);
        let cache = wait::watch_one("addon", Api::all(hub.clone()), name, on_change);
        let until = clock::monotonic() + wait::SYNC_TIMEOUT;
        wait::for_cache_sync(&cache, "watching the Addon", until, None).await?;
        Ok(Self {
            key: ObjectKey::cluster(name),
            cache,
            changes,
        })
    }

    /// The generation of the spec, and how far that is.
    fn read(&mut self) -> Result<(Option<i64>, AddonProgress), Failure> {
        self.changes.mark_unchanged();
        let addon = objects::current(&self.cache, &self.key)?;
        let addon = addon.filter(|it| it.metadata.deletion_timestamp.is_none());
        let addon = addon
            .ok_or_else(|| format!("Addon {} does not exist, or is being deleted", self.key))?;
        Ok((addon.metadata.generation, AddonProgress::of(&addon)))
    }

    /// Waits for a change since the last [`Self::read`].
    async fn changed(&mut self) -> Result<(), Failure> {
        Ok(self.changes.changed().await?)
    }

    /// Waits until the placement no longer has the last word on this generation.
    async fn outdated(&mut self, generation: Option<i64>) -> Result<(), Failure> {
        while matches!(self.read()?, (now, progress) if now == generation && progress.is_rendered())
        {
            self.changed().await?;
        }
        Ok(())
    }
}

impl Drop for WatchedAddon {
    fn drop(&mut self) {
        self.cache.stop();
    }
}

/// Updates the readiness in `last` until it is Ready or Stalled.
pub(super) async fn wait_until_ready_or_stalled(
    hub: &Client,
    name: &str,
    placement: &ObjectKey,
    criteria: ReadinessCriteria<'_>,
    last: &mut Readiness,
) -> Result<(), Failure> {
    let mut addon = WatchedAddon::start(hub, name).await?;
    let (mut log, mut pulse) = (ProgressLog::new(clock::monotonic()), Pulse::default());
    loop {
        let (generation, progress) = addon.read()?;
        let urgency = match progress {
            AddonProgress::Held(_) => Urgency::Problem,
            _ => Urgency::Routine,
        };
        match progress {
            AddonProgress::Unseen => *last = waiting_readiness(UNSEEN),
            AddonProgress::Held(found) => {
                *last = found;
                if super::wait_for_absent_hub(hub, &mut pulse, last).await {
                    continue;
                }
            }
            AddonProgress::Rendered(message) if is_missing(hub, placement).await? => {
                *last = waiting_readiness(&message);
            }
            AddonProgress::Rendered(_) | AddonProgress::Settled => {
                tokio::select! {
                    biased;
                    outdated = addon.outdated(generation) => {
                        outdated?;
                        continue;
                    }
                    ended = super::wait_until_ready_or_stalled(hub, placement, criteria, last) => ended?,
                }
                // If an unreachable cluster has an earlier version, only a plan shows that the others have the render.
                let is_proven = last.reason == READY_WHERE_REACHABLE && criteria.filter.is_some();
                match addon.read()? {
                    (now, progress) if now != generation || !progress.is_rendered() => continue,
                    (_, AddonProgress::Rendered(message))
                        if last.state == State::Ready && !is_proven =>
                    {
                        *last = waiting_readiness(&message);
                    }
                    _ => {}
                }
            }
        }
        if last.state != State::Reconciling {
            return Ok(());
        }
        let pause = match log.offer(last, urgency, clock::monotonic()) {
            PrintTime::After(pause) => pause,
            PrintTime::Never => Duration::MAX,
            PrintTime::Now => {
                eprintln!("Addon {name}: {}", line(&last.message));
                Duration::MAX
            }
        };
        let changed = tokio::time::timeout(pause, addon.changed()).await;
        changed.unwrap_or(Ok(()))?;
    }
}

async fn is_missing(hub: &Client, placement: &ObjectKey) -> Result<bool, Failure> {
    let found = objects::existing(hub, placement).await?;
    Ok(found.is_none())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const MESSAGE: &str = "Not ready within 3s (spec.timeout): PlacementProgressing: Slow";

    /// An Addon of generation 2. `types` are its conditions that are True.
    fn progress(observed: i64, types: &str, reason: &str) -> AddonProgress {
        let conditions = ["Ready", "Rendered", "Stalled"].map(|type_| {
            let status = if types.contains(type_) {
                "True"
            } else {
                "False"
            };
            json!({ "type": type_, "status": status, "reason": reason, "message": MESSAGE,
                    "lastTransitionTime": "2026-01-01T00:00:00Z" })
        });
        let addon = json!({
            "metadata": { "name": "web", "generation": 2 },
            "spec": { "chart": { "repository": "r", "name": "c" }, "namespace": "web", "placement": {} },
            "status": { "observedGeneration": observed, "conditions": conditions,
                        "summary": "Not ready within 3s (spec.timeout): Slow" },
        });
        AddonProgress::of(&serde_json::from_value(addon).unwrap())
    }

    #[test]
    fn only_the_status_of_the_latest_spec_counts() {
        assert_eq!(
            progress(1, "Ready Rendered", "Available"),
            AddonProgress::Unseen
        );
        assert_eq!(
            progress(1, "Stalled", "ChartRejected"),
            AddonProgress::Unseen
        );
    }

    #[test]
    fn the_addon_decides_about_its_render_and_the_placement_about_the_rollout() {
        for (types, reason, expected) in [
            ("Stalled", "ChartRejected", "Stalled"),
            ("", "RepositoryNotFound", "Reconciling"),
            ("", "ChartNotAvailable", "Reconciling"),
            ("Rendered", "PlacementNotFound", "Reconciling"),
            ("Rendered Stalled", "PlacementConflict", "Stalled"),
            ("Rendered Stalled", "Timeout", "Stalled"),
            ("Rendered", "PlacementProgressing", "rendered"),
            ("Rendered Stalled", "Paused", "rendered"),
            ("Rendered Stalled", "VersionNotRolledOut", "rendered"),
            ("Rendered Stalled", "RolledBack", "settled"),
            ("Rendered", "ClusterUnreachable", "settled"),
            ("Ready Rendered", "Available", "settled"),
        ] {
            let found = match progress(2, types, reason) {
                AddonProgress::Unseen => "unseen",
                AddonProgress::Held(readiness) => readiness.state.as_str(),
                AddonProgress::Rendered(_) => "rendered",
                AddonProgress::Settled => "settled",
            };
            assert_eq!(found, expected, "{reason}");
        }
    }

    #[test]
    fn a_timeout_is_explained_without_the_earlier_reason() {
        let message = "Not ready within 3s (spec.timeout): Slow";
        assert_eq!(
            progress(2, "Rendered Stalled", "Timeout"),
            AddonProgress::Held(Readiness::new(State::Stalled, "Timeout", message))
        );
    }
}
