//! Everything comes to rest with no writes, and either `Ready` is True or the status names a step that works.
//!
//! The faults stop, and users correct their own mistakes, whatever a status says.
//!
//! | users have | they |
//! |---|---|
//! | broken or limited the class, cordoned or paused a cluster or declared it lost, or kept a dependency from a cluster | take that back |
//! | published a broken version or override | publish a good one. If their own run is stuck on an older one, they create another |
//! | written a query that also measures clusters with an earlier, bad version | correct the query |
//! | let a cluster leave, or started a migration | join the cluster, or follow the migration to its end |
//! | removed files from Git | let the fleet come to rest, and then restore them |
//!
//! Beyond that, they only do what a status tells them. They delete nothing that the hub has left behind.
//!
//! | the status | users |
//! |---|---|
//! | names `windlass recover` | accept the hub's version, or create the run that this command asks for |
//! | names `windlass join`, or an agent's log says that its token is rejected | join the cluster again |
//! | names `whenToTakeOver`, for the app from Git | set it to `Always` |
//! | reports drift on a member that was restored | delete the drifted objects there |
//! | says that a deletion waits for a ConfigMap in the Namespace | delete that |
//! | names `windlass resume`, or has a stopped run | resume the placement, or the run |
//! | has a stuck run that names `windlass run skip` | skip the check |
//! | has a rebalance that can't continue | withdraw it |
//! | says that all clusters wait for their eviction | delete the evictions |
//! | is `Ready`, and says that deselected clusters keep the app until their bindings are deleted | delete those |
//! | is the event `PlacementMissing` | delete the orphans |
//! | has one of [`ASKS_FOR_RUN`] | retry the version, or create a run |
//!
//! One run must be enough, unless a cluster joins the placement later, a fault has affected that run, or users
//! resume an older one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::text;

use super::World;
use super::users::{REBALANCE, reference};
use crate::apps::{annotate, path};
use crate::fleet::delete;
use crate::oracle::Sight;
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
/// How long the hub may go on writing after its timers are over.
const RESTLESS: Duration = Duration::from_mins(14);
/// An agent that can't start never recovers. After this time, only its own cluster is excused.
const RECOVERING: Duration = Duration::from_mins(3);
const TICK: Duration = Duration::from_secs(5);
/// The words with which a placement's status asks for a run.
const ASKS_FOR_RUN: [&str; 3] = [
    "Waiting for an update run",
    "until the next update run",
    "windlass run retry",
];

/// What must come to rest.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Goal {
    /// The apps with one placement each.
    Apps,
    All,
}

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
        let (fleet, mut changes, begun) = (&self.stage.fleet, Steady::new(), clock::monotonic());
        let mut waited = begun;
        while self.script.has_apps() {
            clock::sleep(TICK).await;
            let is_calm = changes.lasted(net.changes()) >= CALM;
            if !oracle.are_timers_over(fleet)
                || oracle.is_recovering(fleet) && begun.elapsed() < RECOVERING
            {
                waited = clock::monotonic();
            } else if is_calm {
                oracle.judge_rest(fleet);
                break;
            }
            if waited.elapsed() > RESTLESS || begun.elapsed() > 2 * RESTLESS {
                if !self.has_progressing_run() {
                    let why = "the hub does not stop writing or restarting, and no run progresses";
                    oracle.violate(Violation::new(Rule::Restless, why.to_owned()));
                }
                break;
            }
        }
        self.crew.pause_faults(false);
        net.set_faults(faults);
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
        self.prometheus.calm_down();
        *self.clerk.approval.lock() = Duration::ZERO;
        self.unmark_members().await;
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
            // Shared objects may still have conflicts. The clusters refuse those writes, and a migration waits for them.
            self.converge(Goal::Apps).await?;
        }
        if let Some(sharing) = &mut self.sharing {
            let ended = sharing.ending().await;
            ended.map_err(|it| it.violation())?;
        }
        self.last_sync().await;
        self.converge(Goal::All).await?;
        if self.restore_files().await.is_some() {
            self.converge(Goal::All).await?;
        }
        if !self.has_failed() {
            self.stage.oracle.judge_rest(&self.stage.fleet);
        }
        let of_agent = |why| Violation::new(Rule::AgentMisbehaves, why);
        self.crew.rest().await.map_err(|it| {
            of_agent(format!(
                "at rest, the agent of {} sends {} {} {}",
                it.member, it.server, it.method, it.uri
            ))
        })?;
        self.crew.conduct().map_err(of_agent)?;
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
        if !wish.app.is_staged() {
            let checks = [Feature::ClusterCheck, Feature::StageCheck];
            wish.app.with.retain(|it| !checks.contains(it));
        }
        wish.members.values_mut().for_each(|it| it.max = None);
        if is_needed {
            // A dependency must be wherever the app may go.
            (wish.excluded, wish.app.pick) = (None, wish.app.pick.and(Some(wish.members.len())));
            wish.stages = 0..=usize::MAX;
        }
        self.configure(&wish).await;
        let quality = Quality::Good;
        let own = wish.tuning.filter(|(number, _)| wish.bad.contains(number));
        let acts = [
            is_needed.then_some(Act::Place),
            (wish.image().quality != quality).then_some(Act::Publish { quality }),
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

    /// Follows the statuses until all apps are as users want them, and then waits until writes and queries stop.
    async fn converge(&mut self, goal: Goal) -> Result<(), Violation> {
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
            self.unmark_members().await;
            clock::sleep(TICK).await;
            let net = &self.stage.net;
            let writes = match goal {
                Goal::Apps => net.changes(),
                Goal::All => net.writes(),
            };
            let idle = activity.lasted(writes + self.prometheus.state.lock().queries);
            let is_calm = changes.lasted(net.changes()) >= CALM;
            let lacks = self.lacks(goal, is_calm, &mut runs).await;
            if lacks.is_empty() && (idle >= REST || !self.script.has_apps()) {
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

    /// What is not yet as users want it. Once the fleet is calm, they do something about that.
    async fn lacks(&mut self, goal: Goal, is_calm: bool, runs: &mut Attempts) -> Vec<String> {
        let mut lacks = Vec::from_iter(
            self.migrating
                .iter()
                .filter(|_| goal == Goal::All)
                .map(|it| format!("the migration of {it} does not end")),
        );
        lacks.extend(self.stage.oracle.lack_of_synced(&self.stage.fleet));
        if is_calm {
            self.allow_refused_takeover();
        }
        for wish in self.stage.oracle.wishes() {
            let Some(lack) = self.stage.oracle.lack(&self.stage.fleet, wish.name) else {
                continue;
            };
            lacks.push(format!("{}: {lack}", wish.name));
            if is_calm {
                self.follow_status(&wish, runs).await;
            }
        }
        for member in self
            .migrating
            .clone()
            .into_iter()
            .filter(|_| is_calm && goal == Goal::All)
        {
            self.migrate(member).await;
        }
        lacks
    }

    async fn follow_status(&mut self, wish: &Wish, runs: &mut Attempts) {
        let Some(placement) = view::placement(self.hub(), wish.name) else {
            let mut events = self.hub().objects("events").into_iter();
            if events.any(|it| {
                it["reason"] == "PlacementMissing"
                    && it.to_string().contains(&format!("\"{}-member", wish.name))
            }) {
                self.delete_orphans(wish).await;
            }
            return;
        };
        let status = &placement["status"];
        self.empty_namespaces(wish, status);
        if !wish.is_placed {
            return;
        }
        self.remove_obstacles(wish, &placement);
        self.undo_drift(status);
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
            for binding in view::bindings(&self.stage.fleet, wish.name) {
                if binding.says_it_keeps_version() {
                    self.stage.oracle.accept(wish.name, binding.cluster);
                }
            }
            match self.windlass(&recover).await {
                Ok(()) => return,
                Err(why) => is_asked = why.contains("Start an update run"),
            }
        }
        let needs_run = match view::open_run(self.hub(), wish.name) {
            Some(run) => {
                // A run that names its index may undo the one that users have created since.
                let names_index = !text(&run, "/spec/resourceSnapshotIndex").is_empty();
                if run["spec"]["state"] == "Stop" && names_index && !wish.has(Feature::AutoRuns) {
                    runs.remove(wish.name);
                }
                self.help(wish, &run).await;
                let has_fix = wish.images.iter().any(|it| it.quality != Quality::Good);
                self.is_stuck_and_outdated(wish, &run)
                    && (is_asked || has_fix && !wish.has(Feature::AutoRuns))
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
        let (fleet, uid) = (&self.stage.fleet, |it: &view::Bound| it.uid().to_owned());
        let bindings = BTreeSet::from_iter(view::bindings(fleet, wish.name).iter().map(uid));
        let has_excuse = |last: &Attempt| {
            self.stage.oracle.was_disturbed(fleet, last.at) || !bindings.is_subset(&last.bindings)
        };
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
        let used = view::snapshot_name(wish.name, text(run, "/status/resourceSnapshotIndexUsed"));
        let is_outdated = !view::latest_snapshots(self.hub(), wish.name).contains(&used);
        view::phase(&run["status"]) == Phase::Stuck && is_outdated
    }

    fn remove_obstacles(&self, wish: &Wish, placement: &Value) {
        if condition(&placement["status"], "Rebalance") == "False" {
            self.note(|| format!("USER withdraws {}", find(&placement["status"], "Rebalance")));
            annotate(self.hub(), &path(placement), REBALANCE, &Value::Null);
        }
        let bindings = view::bindings(&self.stage.fleet, wish.name);
        let status = placement["status"].to_string();
        if status.contains("until you delete their bindings") && view::is_ready(placement) {
            for binding in bindings.iter().filter(|it| !it.is_selected()) {
                self.delete_binding(wish, binding);
            }
        }
        if bindings.iter().all(view::Bound::says_it_leaves) {
            for eviction in view::of_both_scopes(self.hub(), "resourceplacementevictions") {
                if condition(&eviction["status"], "Executed") == "Unknown" {
                    self.note(|| format!("USER deletes {}", eviction["status"]));
                    self.stage.fleet.delete(&path(&eviction));
                }
            }
        }
    }

    /// The restore of a member is an edit there. The hub creates a missing object again.
    fn undo_drift(&self, status: &Value) {
        for entry in view::items(&status["placementStatuses"]) {
            let Some(member) = self.restored.get(text(entry, "/clusterName")) else {
                continue;
            };
            for id in view::items(&entry["driftedPlacements"]) {
                let version = [text(id, "/group"), text(id, "/version")].join("/");
                let object = json!({ "apiVersion": version.trim_start_matches('/'), "kind": id["kind"], "metadata": id });
                self.delete_on(member, &path(&object));
            }
        }
    }

    /// An object that is not the placement's keeps the Namespace on a cluster that the app is leaving.
    fn empty_namespaces(&self, wish: &Wish, status: &Value) {
        let status = status.to_string();
        for member in view::being_unbound(&self.stage.fleet, wish.name) {
            let wait = format!(
                "{member} (removing; waiting for Namespace {}, which holds ConfigMap ",
                wish.name
            );
            if let Some((_, rest)) = status.split_once(&wait) {
                let name = rest.split([' ', ',']).next().unwrap();
                self.delete_on(
                    member,
                    &format!("/api/v1/namespaces/{}/configmaps/{name}", wish.name),
                );
            }
        }
    }

    fn delete_on(&self, member: &'static str, path: &str) {
        self.note(|| format!("USER deletes {path} on {member}"));
        delete(self.stage.fleet.server(member), path);
        self.stage
            .oracle
            .look(&self.stage.fleet, Sight::Edit(member));
    }
}
