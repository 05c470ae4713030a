//! Everything comes to rest with no writes, and either `Ready` is True or the status names a step that works.
//!
//! The faults stop, and users correct their own mistakes. Beyond that, they only do what a status tells them.
//!
//! | the status | users |
//! |---|---|
//! | names `windlass recover` | accept the hub's version |
//! | has a stopped run | resume it |
//! | has a stuck run that names `windlass run skip` | skip the check |
//! | has a rebalance that can't continue, or an eviction that waits | withdraw it |
//! | is `Ready`, and says that deselected clusters keep the app until their bindings are deleted | delete those |
//! | waits for a run that no class starts | create one, at most [`RUNS`] times |

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use windlass_cluster::clock::{self, Instant};
use windlass_sim::text;

use super::World;
use super::members::LOST;
use super::users::{REBALANCE, reference};
use crate::apps::{annotate, path};
use crate::expected::is_expected;
use crate::fleet::{MEMBER_CLUSTERS, delete};
use crate::oracle::STRANGER;
use crate::oracle::history::{Event, Phase};
use crate::oracle::rules::OPEN_FROM;
use crate::oracle::verdicts::{Rule, Violation};
use crate::oracle::view::{self, condition, find, name_of};
use crate::script::{Act, ClassState, Feature, Name, Quality, Tuning};
use crate::wish::Wish;

/// How long the hub may take to converge after the faults have stopped and the windows have opened.
const PATIENCE: Duration = Duration::from_mins(25);
/// An idle fleet must cause no write and no query for this long. It is longer than `returnAfter`.
const REST: Duration = Duration::from_secs(65);
/// Users read a status after nothing has changed for this long.
const CALM: Duration = Duration::from_secs(30);
/// A process notices a dead watch only when that should have ended.
const DEAD_WATCH: Duration = Duration::from_secs(420);
const TICK: Duration = Duration::from_secs(5);
/// A run can fail for a fault that came before it, and a cluster can join after it.
const RUNS: u64 = 3;

/// Tells for how long a number has not changed.
struct Steady {
    value: u64,
    since: Instant,
}

impl Steady {
    fn new() -> Self {
        let (value, since) = (0, clock::monotonic());
        Self { value, since }
    }

    fn lasted(&mut self, value: u64) -> Duration {
        if value != self.value {
            (self.value, self.since) = (value, clock::monotonic());
        }
        self.since.elapsed()
    }
}

impl World {
    /// Waits until nothing changes, and judges that state. Failed clusters stay as they are, and runs may be waiting.
    pub(super) async fn rest(&mut self) {
        let (net, oracle) = (&self.stage.net, &self.stage.oracle);
        let faults = net.set_faults(None);
        let (mut changes, begun) = (Steady::new(), clock::monotonic());
        // Changes go on while a rollout does, and the ending judges whether they stop.
        while !self.script.apps.is_empty() && begun.elapsed() < 2 * DEAD_WATCH {
            clock::sleep(TICK).await;
            if changes.lasted(net.changes()) < CALM || self.troubles.of(crate::fleet::HUB).is_some()
            {
                continue;
            }
            let verdicts = oracle.judge_rest(&self.stage.fleet);
            let may_be_stale = oracle
                .last_disturbed()
                .is_some_and(|at| clock::monotonic() < at + DEAD_WATCH);
            if !may_be_stale || verdicts.violations.iter().all(is_expected) {
                oracle.report(verdicts);
                break;
            }
        }
        net.set_faults(faults);
    }

    pub(super) async fn ending(&mut self) -> Result<(), Violation> {
        self.note(|| "STEP nothing fails any more".to_owned());
        self.crew.calm_down();
        self.stage.net.heal();
        self.troubles.recover_all();
        self.prometheus.state.lock().glitch = None;
        *self.clerk.approval.lock() = Duration::ZERO;
        for member in self.stage.fleet.members() {
            annotate(
                self.hub(),
                &format!("{MEMBER_CLUSTERS}/{member}"),
                LOST,
                &Value::Null,
            );
        }
        if let Some(sharing) = &mut self.sharing {
            // The hub gets time to act on the mistakes before users correct them.
            sharing.sleep(1000, 30_000).await;
            sharing.correct_mistakes().await;
            if !self.script.apps.is_empty() {
                sharing.make_way();
            }
        }
        for name in Name::ALL {
            self.correct_mistakes(name).await;
        }
        self.converge().await?;
        if let Some(sharing) = &mut self.sharing {
            let ended = sharing.ending().await;
            ended.map_err(|it| Violation::new(Rule::SharedObjectLost, it.to_string()))?;
            self.converge().await?;
        }
        self.stage
            .oracle
            .report(self.stage.oracle.judge_rest(&self.stage.fleet));
        let of_agent = |why| Violation::new(Rule::AgentMisbehaves, why);
        self.crew.rest().await.map_err(of_agent)?;
        self.stage.oracle.retire();
        self.crew.repair_without_hub().await.map_err(of_agent)
    }

    async fn correct_mistakes(&mut self, name: Name) -> Option<()> {
        let mut wish = self.stage.oracle.wish(name.text())?;
        let is_needed = name == Name::Db
            && self
                .script
                .apps
                .values()
                .any(|it| it.has(Feature::Dependent));
        wish.class = ClassState::Sound;
        wish.members.values_mut().for_each(|it| it.max = None);
        if is_needed {
            // A dependency must be wherever the app may go.
            self.stage
                .oracle
                .allow(wish.name, crate::oracle::Licence::Reschedule);
            (wish.excluded, wish.app.pick) = (None, wish.app.pick.and(Some(wish.members.len())));
            wish.app.with.remove(&Feature::NoCanary);
        }
        self.configure(&wish);
        let quality = Quality::Good;
        let own = wish.tuning.filter(|(number, _)| wish.bad.contains(number));
        let acts = [
            is_needed.then_some(Act::Place),
            (wish.image().quality != quality || !wish.has_config)
                .then_some(Act::Publish { quality }),
            wish.bad
                .contains(&wish.cluster_tuning)
                .then_some(Act::Override {
                    kind: Tuning::Namespace,
                    quality,
                }),
            own.map(|(_, kind)| Act::Override { kind, quality }),
        ];
        for act in acts.into_iter().flatten() {
            self.act(name, act).await;
        }
        Some(())
    }

    /// Follows the statuses until all apps are as users want them, and then waits until the hub is idle.
    async fn converge(&mut self) -> Result<(), Violation> {
        let has_windows = self
            .script
            .apps
            .values()
            .any(crate::script::App::has_windows);
        let end = clock::monotonic()
            + PATIENCE
            + Duration::from_secs(if has_windows { OPEN_FROM } else { 0 });
        let (mut changes, mut activity, mut runs) = (Steady::new(), Steady::new(), BTreeMap::new());
        while !self.has_failed() {
            self.join_missing().await;

            clock::sleep(TICK).await;
            let (net, oracle) = (&self.stage.net, &self.stage.oracle);
            // The ending of shared objects demands more of their writes.
            let writes = if self.sharing.is_some() {
                net.changes()
            } else {
                net.writes()
            };
            let idle = activity.lasted(writes + self.prometheus.state.lock().queries);
            let is_calm = changes.lasted(net.changes()) >= CALM;
            let mut lacks = Vec::from_iter(
                self.migrating
                    .iter()
                    .map(|it| format!("the migration of {it} does not end")),
            );
            for wish in oracle.wishes() {
                let Some(lack) = self.stage.oracle.lack(&self.stage.fleet, wish.name) else {
                    continue;
                };
                lacks.push(format!("{}: {lack}", wish.name));
                if is_calm {
                    self.follow_status(&wish, runs.entry(wish.name).or_default())
                        .await;
                }
            }
            for member in self.migrating.clone().into_iter().filter(|_| is_calm) {
                self.migrate(member).await;
            }
            if lacks.is_empty() && (idle >= REST || self.script.apps.is_empty()) {
                break;
            }
            if clock::monotonic() > end {
                return Err(match lacks.is_empty() {
                    true => Violation::new(
                        Rule::Restless,
                        "the hub does not stop writing or asking".to_owned(),
                    ),
                    false => Violation::new(Rule::NoWayOut, lacks.join("\n")),
                });
            }
        }
        Ok(())
    }

    async fn follow_status(&mut self, wish: &Wish, runs: &mut u64) {
        self.remove_strangers(wish);
        self.delete_orphans(wish).await;
        let Some(placement) = view::placement(self.hub(), wish.name).filter(|_| wish.is_placed)
        else {
            return;
        };
        let status = &placement["status"];
        self.remove_obstacles(wish, &placement);
        let is_kept = status.to_string().contains("windlass recover");
        let recover = format!(
            "recover {} --accept hub --timeout=40s",
            reference(&placement)
        );
        // With strategy External, the command asks for a run first if the hub's last one is outdated.
        if is_kept && self.windlass(&recover).await.is_ok() {
            return;
        }
        let ready = text(find(status, "Ready"), "/message");
        let needs_run = match view::open_run(self.hub(), wish.name) {
            Some(run) => self.help(wish, &run).await,
            None if wish.has(Feature::AutoRuns) => {
                is_kept
                    || text(find(status, "AutoRun"), "/message").contains("create an update run")
            }
            None => is_kept || ready.contains(" run") || status.to_string().contains("update run"),
        };
        if needs_run && *runs < RUNS {
            *runs += 1;
            self.run(wish);
        }
    }

    /// Helps a run that waits. Returns whether it is stuck on a version that users have replaced.
    async fn help(&self, wish: &Wish, run: &Value) -> bool {
        if run["spec"]["state"] == "Stop" {
            self.steer(wish, Act::ResumeRun).await;
            return false;
        }
        if text(find(&run["status"], "Progressing"), "/message").contains("windlass run skip") {
            self.stage
                .oracle
                .add(wish.name, Event::Skipped(name_of(run).to_owned()));
            for check in self.rules(wish).checks {
                drop(
                    self.windlass(&format!("run skip {} {}", reference(run), check.name))
                        .await,
                );
            }
            return false;
        }
        let snapshots = view::of_both_scopes(self.hub(), "resourcesnapshots");
        let used = format!(
            "{}-{}-snapshot",
            wish.name,
            text(run, "/status/resourceSnapshotIndexUsed")
        );
        let is_latest = |it: &Value| {
            it["metadata"]["labels"]["kubernetes-fleet.io/is-latest-snapshot"] == "true"
        };
        let is_outdated = !snapshots
            .iter()
            .any(|it| name_of(it) == used && is_latest(it));
        view::phase(&run["status"]) == Phase::Stuck && is_outdated && !wish.has(Feature::AutoRuns)
    }

    fn remove_obstacles(&self, wish: &Wish, placement: &Value) {
        if condition(&placement["status"], "Rebalance") == "False" {
            self.note(|| format!("USER withdraws {}", find(&placement["status"], "Rebalance")));
            annotate(self.hub(), &path(placement), REBALANCE, &Value::Null);
        }
        let keeps = placement["status"]
            .to_string()
            .contains("until you delete their bindings");
        for binding in view::bindings(self.hub(), wish.name) {
            if keeps
                && view::is_ready(placement)
                && binding.object["spec"]["state"] == "Unscheduled"
            {
                self.stage.fleet.delete(&path(&binding.object));
            }
        }
        // If no cluster with a version would be left, the evictions wait forever.
        if view::bindings(self.hub(), wish.name)
            .iter()
            .all(view::Bound::is_leaving)
        {
            for eviction in view::of_both_scopes(self.hub(), "resourceplacementevictions") {
                self.stage.fleet.delete(&path(&eviction));
            }
        }
    }

    /// Somebody else's object keeps the Namespace on a cluster that the app has left.
    fn remove_strangers(&self, wish: &Wish) {
        let bindings = view::bindings(self.hub(), wish.name);
        for member in self.stage.fleet.members() {
            if !wish.is_placed || bindings.iter().all(|it| it.cluster != member) {
                self.stage.oracle.guard_stranger(wish.name, member, None);
                delete(
                    self.stage.fleet.server(member),
                    &format!("/api/v1/namespaces/{}/configmaps/{STRANGER}", wish.name),
                );
            }
        }
    }
}
