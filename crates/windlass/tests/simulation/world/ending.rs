//! Everything comes to rest with no writes, and either `Ready` is True or the status names a step that works.
//!
//! The faults stop, and users correct their own mistakes, whatever a status says.
//!
//! | users have | they |
//! |---|---|
//! | broken or limited the class, declared a cluster lost, or kept a dependency from a cluster | take that back, and end the moves of that dependency |
//! | published a broken version or override | publish a good one. If their own run is stuck on an older one, they create another |
//! | evicted the app from all its clusters | delete the evictions |
//! | put their own object into the app's namespace | delete it where the app has no binding |
//! | restored a server, deleted a binding, let a cluster leave, or run the app before its placement | delete the copies without a binding, with `windlass orphans` if it knows them |
//! | let a cluster leave, or started a migration | join the cluster, or follow the migration to its end |
//!
//! Beyond that, they only do what a status tells them.
//!
//! | the status | users |
//! |---|---|
//! | names `windlass recover` | accept the hub's version, or create the run that this command asks for |
//! | names `windlass join`, or an agent's log says that its token is rejected | join the cluster again |
//! | reports drift on a member that was restored | delete the Deployment there |
//! | names `windlass resume`, or has a stopped run | resume the placement, or the run |
//! | has a stuck run that names `windlass run skip` | skip the check |
//! | has a rebalance that can't continue | withdraw it |
//! | is `Ready`, and says that deselected clusters keep the app until their bindings are deleted | delete those |
//! | has one of [`ASKS_FOR_RUN`] | retry the version, or create a run |
//!
//! One run must be enough, unless a cluster joins the placement later, or a fault may still have affected that run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;
use windlass_cluster::clock::{self, Instant};
use windlass_sim::text;

use super::World;
use super::members::LOST;
use super::users::{REBALANCE, reference};
use crate::apps::{annotate, path};
use crate::expected::is_expected;
use crate::fleet::{HUB, MEMBER_CLUSTERS, delete};
use crate::net::Net;
use crate::oracle::history::{Event, Phase};
use crate::oracle::rules::OPEN_FROM;
use crate::oracle::verdicts::{Rule, Verdicts, Violation};
use crate::oracle::view::{self, condition, find, name_of};
use crate::oracle::{Licence, STRANGER};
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
/// The words with which a placement's status asks for a run.
const ASKS_FOR_RUN: [&str; 3] = [
    "Waiting for an update run",
    "until the next update run",
    "windlass run retry",
];

/// The last run that users have created for an app in the ending.
struct Attempt {
    at: Instant,
    /// The UIDs of the bindings at that time.
    bindings: BTreeSet<String>,
}

type Attempts = BTreeMap<&'static str, Attempt>;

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

fn asks_for_run(status: &Value) -> bool {
    let text = status.to_string();
    ASKS_FOR_RUN.iter().any(|it| text.contains(it))
}

impl World {
    /// Waits until nothing changes, and judges that state. Failed clusters stay as they are, and runs may be waiting.
    pub(super) async fn rest(&mut self) {
        let (net, oracle) = (&self.stage.net, &self.stage.oracle);
        let faults = net.set_faults(None);
        self.crew.pause_faults(true);
        let (mut changes, begun, mut last) = (Steady::new(), clock::monotonic(), None);
        while !self.script.apps.is_empty() {
            clock::sleep(TICK).await;
            if changes.lasted(net.changes()) >= CALM && self.troubles.of(HUB).is_none() {
                last = Some(oracle.judge_rest(&self.stage.fleet));
            }
            let may_be_stale = self.may_feel_fault(clock::monotonic());
            let is_final = |it: &Verdicts| !may_be_stale || it.violations.iter().all(is_expected);
            if changes.since.elapsed() >= CALM && last.as_ref().is_some_and(is_final) {
                break;
            }
            if !may_be_stale && begun.elapsed() > 2 * DEAD_WATCH {
                if !self.has_progressing_run() {
                    let why = "the hub does not stop writing, and no run progresses";
                    oracle.violate(Violation::new(Rule::Restless, why.to_owned()));
                }
                break;
            }
        }
        oracle.report(last.unwrap_or_else(|| oracle.judge_rest(&self.stage.fleet)));
        self.crew.pause_faults(false);
        net.set_faults(faults);
    }

    /// Whether a process may not yet have noticed the last fault at this time.
    fn may_feel_fault(&self, time: Instant) -> bool {
        let last = self.stage.oracle.last_disturbed();
        last.is_some_and(|at| time < at + DEAD_WATCH)
    }

    fn has_progressing_run(&self) -> bool {
        let wishes = self.stage.oracle.wishes();
        let mut runs = wishes
            .iter()
            .filter_map(|it| view::open_run(self.hub(), it.name));
        runs.any(|it| condition(&it["status"], "Progressing") == "True")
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
        if self.sharing.is_some() {
            // Shared objects may still have conflicts, whose writes the clusters refuse. Their ending judges those.
            self.converge(Net::changes).await?;
        }
        if let Some(sharing) = &mut self.sharing {
            let ended = sharing.ending().await;
            ended.map_err(|it| Violation::new(Rule::SharedObjectLost, it.to_string()))?;
        }
        self.converge(Net::writes).await?;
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
            self.stage.oracle.allow(wish.name, Licence::Reschedule);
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

    /// Follows the statuses until all apps are as users want them, and then waits until `writes` and queries stop.
    async fn converge(&mut self, writes: fn(&Net) -> u64) -> Result<(), Violation> {
        let has_windows = self
            .script
            .apps
            .values()
            .any(crate::script::App::has_windows);
        let end = clock::monotonic()
            + PATIENCE
            + Duration::from_secs(if has_windows { OPEN_FROM } else { 0 });
        let (mut changes, mut activity, mut runs) = (Steady::new(), Steady::new(), Attempts::new());
        while !self.has_failed() {
            self.join_missing().await;

            clock::sleep(TICK).await;
            let (net, oracle) = (&self.stage.net, &self.stage.oracle);
            let idle = activity.lasted(writes(net) + self.prometheus.state.lock().queries);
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
                    self.follow_status(&wish, &mut runs).await;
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

    async fn follow_status(&mut self, wish: &Wish, runs: &mut Attempts) {
        self.remove_strangers(wish);
        self.delete_orphans(wish).await;
        let Some(placement) = view::placement(self.hub(), wish.name).filter(|_| wish.is_placed)
        else {
            return;
        };
        let status = &placement["status"];
        self.remove_obstacles(wish, &placement);
        self.undo_drift(wish, status);
        if status.to_string().contains("windlass resume") {
            self.decide(wish, Act::Resume).await;
            return;
        }
        let is_kept = status.to_string().contains("windlass recover");
        let recover = format!(
            "recover {} --accept hub --timeout=40s",
            reference(&placement)
        );
        let mut is_asked = false;
        if is_kept {
            match self.windlass(&recover).await {
                Ok(()) => return,
                Err(why) => is_asked = why.contains("Start an update run"),
            }
        }
        let needs_run = match view::open_run(self.hub(), wish.name) {
            Some(run) => {
                self.help(wish, &run).await;
                self.is_stuck_and_outdated(wish, &run)
                    && !wish.has(Feature::AutoRuns)
                    && (is_asked || wish.images.iter().any(|it| it.quality != Quality::Good))
            }
            // An automatic run may be about to start.
            None if wish.has(Feature::AutoRuns) => {
                is_asked || asks_for_run(find(status, "AutoRun"))
            }
            None => is_asked || asks_for_run(status),
        };
        if needs_run {
            self.attempt_run(wish, status, runs).await;
        }
    }

    async fn attempt_run(&mut self, wish: &Wish, status: &Value, runs: &mut Attempts) {
        let uid = |it: &view::Bound| text(&it.object, "/metadata/uid").to_owned();
        let bindings = BTreeSet::from_iter(view::bindings(self.hub(), wish.name).iter().map(uid));
        let has_excuse =
            |last: &Attempt| self.may_feel_fault(last.at) || !bindings.is_subset(&last.bindings);
        if runs.get(wish.name).is_none_or(has_excuse) {
            let at = clock::monotonic();
            runs.insert(wish.name, Attempt { at, bindings });
            match status.to_string().contains("windlass run retry") {
                true => self.decide(wish, Act::Retry).await,
                false => self.run(wish),
            };
        }
    }

    /// Helps a run that waits.
    async fn help(&self, wish: &Wish, run: &Value) {
        if run["spec"]["state"] == "Stop" {
            self.steer(wish, Act::ResumeRun).await;
        } else if text(find(&run["status"], "Progressing"), "/message")
            .contains("windlass run skip")
        {
            self.stage
                .oracle
                .add(wish.name, Event::Skipped(name_of(run).to_owned()));
            for check in self.rules(wish).checks {
                drop(
                    self.windlass(&format!("run skip {} {}", reference(run), check.name))
                        .await,
                );
            }
        }
    }

    fn is_stuck_and_outdated(&self, wish: &Wish, run: &Value) -> bool {
        let used = format!(
            "{}-{}-snapshot",
            wish.name,
            text(run, "/status/resourceSnapshotIndexUsed")
        );
        let is_outdated = !view::latest_snapshots(self.hub(), wish.name).contains(&used);
        view::phase(&run["status"]) == Phase::Stuck && is_outdated
    }

    fn remove_obstacles(&self, wish: &Wish, placement: &Value) {
        if condition(&placement["status"], "Rebalance") == "False" {
            self.note(|| format!("USER withdraws {}", find(&placement["status"], "Rebalance")));
            annotate(self.hub(), &path(placement), REBALANCE, &Value::Null);
        }
        if wish.picks() == Some(wish.members.len())
            && placement["status"]
                .to_string()
                .contains("could not find all clusters")
        {
            self.end_moves(wish, placement);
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

    /// The restore of a member is an edit there. The hub creates a missing Deployment again.
    fn undo_drift(&self, wish: &Wish, status: &Value) {
        for entry in view::items(&status["placementStatuses"]) {
            let member = self.restored.get(text(entry, "/clusterName"));
            if let Some(member) = member.filter(|_| entry["driftedPlacements"].is_array()) {
                self.stage
                    .oracle
                    .allow(wish.name, Licence::Remove(Some(member)));
                delete(self.stage.fleet.server(member), &path(&wish.deployment()));
            }
        }
    }

    /// The two copies of a move count as one, so a dependency can't be on all clusters until its moves have ended.
    fn end_moves(&self, wish: &Wish, placement: &Value) {
        annotate(self.hub(), &path(placement), REBALANCE, &Value::Null);
        for binding in view::bindings(self.hub(), wish.name)
            .iter()
            .filter(|it| it.stands_in())
        {
            let member = self.stage.fleet.member(&binding.cluster);
            self.stage.oracle.allow(wish.name, Licence::Remove(member));
            self.stage.fleet.delete(&path(&binding.object));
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
