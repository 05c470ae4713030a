//! Judges a simulation by what is on the API servers, as a user would. It shares no code with the hub.
//!
//! It takes the truth from the script, from what users have written, and from what runs. The hub's marks and conditions
//! are what it judges; a mark excuses something only after the oracle has found its cause.
//!
//! | module | its rule |
//! |---|---|
//! | `status`, `ready` | a status names exactly the version that the cluster runs, and `Ready` is true |
//! | `deliveries` | available means that the version has run, and an error that lasts is in the status |
//! | `gates` | no cluster gets a version past a gate that has failed or was not measured |
//! | `availability` | no step of the hub lowers the available copies or replicas below what the user asked for |
//! | `moves`, `brake` | a failover has a cause, and keeps its timers |
//! | `returns` | a cluster gets its replicas back only with a current version |
//! | `silence` | an edit of the policy moves nothing because a cluster is silent |
//! | `rest`, `goal` | at rest, either `Ready` is True or the status tells the truth about why not |
//! | `departures`, `objects`, `deletions` | nothing is removed unless a user asked for it; `deletions` is for shared objects |
//! | `data` | no data goes unless a person names it, removals finish, and a cluster's status says what is left |
//! | `charts`, `listed` | each change runs its hooks, each cluster gets its own variant, and versions are whole |
//! | `synced` | no sync of a GitOps tool loses data, or brings its marks and its own objects to a cluster |
//! | `takeovers` | a takeover overwrites nothing unasked |
//! | `secrets` | the value of a Secret is only in Secrets |
//! | `log` | at rest, the log has the latest version and the pause, and nothing twice |
//! | `conduct` | our agent deletes only what the hub allows |
//!
//! `view`, `authored` and `versions` read the servers. `health` knows what has failed. `watched` shows a `scene` of one
//! app to the rules, and `recorder` turns what it sees into the `history` that `gates` judges.

mod authored;
mod availability;
mod bake;
mod brake;
mod charts;
pub(crate) mod conduct;
pub(crate) mod data;
pub(crate) mod deletions;
mod deliveries;
mod departures;
mod gates;
mod goal;
pub(crate) mod health;
pub(crate) mod history;
mod listed;
mod log;
mod moves;
mod objects;
pub(crate) mod outages;
mod ready;
mod recorder;
mod rest;
mod restarts;
mod returns;
pub(crate) mod rules;
mod scene;
mod secrets;
mod services;
mod silence;
mod situations;
mod status;
pub(crate) mod synced;
mod takeovers;
mod terms;
mod turns;
pub(crate) mod verdicts;
mod versions;
pub(crate) mod view;
mod watched;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use windlass_cluster::clock::{self, Instant};

use self::deletions::Deletions;
use self::deletions::model::Flags;
pub(crate) use self::departures::PURGE;
use self::gates::Case;
pub(crate) use self::gates::tests::BROKEN_HISTORIES;
use self::health::Trouble;
use self::history::{Cluster, Entry, Event, Past, RACE};
pub(crate) use self::objects::STRANGER;
use self::rules::Rules;
use self::scene::{Look, Scene, Surroundings};
use self::synced::Synced;
use self::verdicts::{Situation, Verdicts, Violation};
use self::view::Bound;
use self::watched::Watched;
use crate::fleet::{Fleet, HUB};
use crate::net::{Net, Observer, Write};
use crate::script::synced::{SHOP, SyncedApp};
use crate::script::{Failure, Feature, Name};
use crate::wish::Wish;

/// How the hub's API server was replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replaced {
    Restored,
    /// Restored, under a hub process that goes on.
    Unnoticed,
    Rebuilt,
}

/// Why the oracle looks at the fleet.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sight {
    /// Only members may have changed.
    Members,
    /// The hub or a command may have written to the hub's API server.
    Hub,
    /// A user has applied or deleted a manifest.
    User,
    /// A user has restored objects on the hub, so the hub isn't to blame for them.
    Backup,
    /// A user has restored or edited this member.
    Edit(Cluster),
}

#[derive(Default)]
struct State {
    apps: BTreeMap<&'static str, Watched>,
    synced: Option<Synced>,
    around: Surroundings,
    verdicts: Verdicts,
}

impl State {
    fn dependent_of(&self, app: &str) -> Option<&Watched> {
        let web = self.apps.get(Name::Web.text());
        web.filter(|it| app != it.wish.name && it.wish.has(Feature::Dependent))
    }
}

pub(crate) struct Oracle {
    pub deletions: Arc<Deletions>,
    net: Arc<Net>,
    begun: Instant,
    state: Mutex<State>,
}

impl Oracle {
    pub(crate) fn new(net: Arc<Net>) -> Self {
        Self {
            deletions: Arc::default(),
            net,
            begun: clock::monotonic(),
            state: Mutex::default(),
        }
    }

    /// Returns the flags that users have given the hub that starts.
    pub(crate) fn hub_starts(&self) -> Flags {
        let flags = self.deletions.state().model.flags;
        let before = std::mem::replace(&mut self.state.lock().around.hub.flags, flags);
        // A kind that is no longer excluded brings its objects into the version. Excluding one changes nothing.
        if before != flags && before != Flags::Default && flags != Flags::AllowFewKinds {
            self.add_to_all(&Event::Edited);
        }
        flags
    }

    pub(crate) fn watch(&self, wish: &Wish, rules: Rules) {
        let watched = Watched::new(wish, rules);
        self.state.lock().apps.insert(wish.name, watched);
    }

    pub(crate) fn watch_synced(&self, fleet: &Fleet, app: &SyncedApp) {
        self.state.lock().synced = Some(Synced::new(fleet, app));
    }

    /// Notes that a user is about to delete the orphans of the synced app on a cluster.
    pub(crate) fn purge_synced(&self, member: Cluster) {
        self.state.lock().synced.as_mut().unwrap().purge(member);
    }

    pub(crate) fn lack_of_synced(&self, fleet: &Fleet) -> Option<String> {
        let lack = self.state.lock().synced.as_ref()?.lack(fleet)?;
        Some(format!("{SHOP}: {lack}"))
    }

    /// What users have last asked for an app.
    pub(crate) fn wish(&self, app: &str) -> Option<Wish> {
        self.state.lock().apps.get(app).map(|it| it.wish.clone())
    }

    pub(crate) fn wishes(&self) -> Vec<Wish> {
        let state = self.state.lock();
        state.apps.values().map(|it| it.wish.clone()).collect()
    }

    /// Notes what a user is about to apply.
    pub(crate) fn expect(&self, wish: &Wish) {
        self.with(wish.name, |watched| watched.expect(wish));
    }

    fn with<T>(&self, app: &str, change: impl FnOnce(&mut Watched) -> T) -> T {
        change(self.state.lock().apps.get_mut(app).unwrap())
    }

    /// Notes that a user is about to delete a binding.
    pub(crate) fn unbind(&self, app: &str, binding: &Bound) {
        self.with(app, |it| it.memory.departures.unbind(binding));
    }

    /// Notes the cluster on which a user is deleting an app's orphans, if there is one.
    pub(crate) fn purge(&self, fleet: &Fleet, app: &str, member: Option<Cluster>) {
        self.with(app, |it| it.memory.departures.purged = member);
        self.look(fleet, Sight::User);
    }

    /// Notes that a user lets the hub's version replace what a cluster has.
    pub(crate) fn accept(&self, app: &str, member: Cluster) {
        self.with(app, |it| it.memory.objects.accept(member));
        self.add(app, Event::Accepted(member));
    }

    /// Notes that a user lets KubeFleet's agent apply the Works from a backup. Nothing can hold that agent back.
    pub(crate) fn let_loose(&self, member: Cluster) {
        for wish in self.wishes() {
            self.accept(wish.name, member);
            self.with(wish.name, |it| it.memory.availability.excuse(member));
        }
    }

    /// Guards somebody else's object in an app's namespace.
    pub(crate) fn guard_stranger(&self, app: &str, member: Cluster, uid: &str) {
        self.with(app, |it| it.memory.objects.guard(member, uid));
    }

    pub(crate) fn add(&self, app: &str, event: Event) {
        self.record(&mut self.state.lock(), app, clock::monotonic(), event);
    }

    pub(crate) fn add_to_all(&self, event: &Event) {
        self.record_for_all(&mut self.state.lock(), event);
    }

    fn record_for_all(&self, state: &mut State, event: &Event) {
        for app in Vec::from_iter(state.apps.keys().copied()) {
            self.record(state, app, clock::monotonic(), event.clone());
        }
    }

    fn record(&self, state: &mut State, app: &str, at: Instant, event: Event) {
        if !matches!(event, Event::Trouble(_)) {
            self.net.note(|| format!("SEEN {app} {event:?}"));
        }
        let (around, watched) = (&state.around, &state.apps[app]);
        let entry = Entry {
            at: at - self.begun,
            since: (around.outages.last_clear(HUB, at) - self.begun).saturating_sub(RACE),
            event,
        };
        let case = Case {
            rules: &watched.rules,
            wish: &watched.wish,
            past: Past(&watched.history),
            base: state.apps.get(Name::Db.text()).map(|it| Past(&it.history)),
            entry: &entry,
            heard: &|cluster| around.last_report(cluster, at) - self.begun,
            verdicts: Verdicts::default(),
        };
        let verdicts = case.judge();
        self.include(&mut state.verdicts, verdicts, app);
        state.apps.get_mut(app).unwrap().history.push(entry);
    }

    fn include(&self, all: &mut Verdicts, new: Verdicts, app: &str) {
        for violation in new.violations.iter().filter(|it| !all.has(it)) {
            self.net.note(|| format!("BROKEN {app} {violation}"));
        }
        all.include(new, || {
            format!("{app} at {:.3} s", self.begun.elapsed().as_secs_f64())
        });
    }

    /// Notes that a server fails for at most this long.
    pub(crate) fn fails(&self, server: &'static str, how: Failure, lasts: Duration) {
        if how.is_silent() {
            let lasts = match how {
                Failure::LockedOut => lasts + lasts.min(health::PROVIDER_BACKOFF),
                _ => lasts,
            };
            self.deletions.disturbed(server, lasts);
            self.state.lock().around.outages.add(server, lasts);
        }
        self.set(server, Trouble::Failure(how), true);
        self.add_to_all(&match server {
            HUB => Event::Trouble(HUB),
            _ => Event::Failure(server, Some(how)),
        });
    }

    pub(crate) fn recovers(&self, server: &'static str, how: Failure) {
        self.set(server, Trouble::Failure(how), false);
        if server != HUB {
            self.add_to_all(&Event::Failure(server, None));
        }
    }

    /// Starts or ends a trouble of a server.
    pub(crate) fn set(&self, server: &'static str, trouble: Trouble, is_there: bool) {
        self.state
            .lock()
            .around
            .health
            .set(server, trouble, is_there);
    }

    fn suffer(&self, server: &'static str, trouble: Trouble, lasts: Duration) {
        self.state.lock().around.health.add(server, trouble, lasts);
    }

    pub(crate) fn hub_died(&self) {
        self.suffer(HUB, Trouble::Fault, Duration::ZERO);
        self.add_to_all(&Event::HubDied);
    }

    /// Whether the hub may have had an outdated view of any server at some moment since a time.
    pub(crate) fn was_disturbed(&self, fleet: &Fleet, since: Instant) -> bool {
        let health = &self.state.lock().around.health;
        fleet
            .members()
            .iter()
            .any(|it| !health.is_heard_since(it, since))
    }

    /// Whether the hub has had the time to notice all failures, and to fail over.
    pub(crate) fn are_timers_over(&self, fleet: &Fleet) -> bool {
        let (health, now) = (&self.state.lock().around.health, clock::monotonic());
        let is_due = |it: &Cluster| {
            let known = health.known(fleet, it);
            known.is_none_or(|at| at + rest::failover_takes(fleet, health) <= now)
        };
        health.is_calm(HUB, now) && fleet.members().iter().all(is_due)
    }

    /// Whether a fault of a member is so recent that the hub may still feel it.
    pub(crate) fn is_recovering(&self, fleet: &Fleet) -> bool {
        let (health, now) = (&self.state.lock().around.health, clock::monotonic());
        fleet
            .members()
            .iter()
            .any(|it| health.is_recovering(it, now))
    }

    pub(crate) fn backed_up(&self) {
        let mut state = self.state.lock();
        state.around.backed_up = Some(clock::monotonic());
        state.apps.values_mut().for_each(Watched::back_up);
    }

    /// Notes that the hub's API server has just been replaced.
    pub(crate) fn hub_is(&self, fleet: &Fleet, replaced: Replaced) {
        let (mut state, now) = (self.state.lock(), Some(clock::monotonic()));
        for watched in state.apps.values_mut() {
            watched.hub_is(fleet, replaced);
        }
        if replaced == Replaced::Unnoticed {
            self.record_for_all(&mut state, &Event::RestoredUnnoticed);
        }
        if replaced == Replaced::Rebuilt {
            state.around.hub.rebuilt = now;
            self.record_for_all(&mut state, &Event::Rebuilt);
        } else {
            state.around.hub.restored = now;
            state.around.hub.restored_from = state.around.backed_up;
        }
        drop(state);
        self.look(fleet, Sight::Backup);
    }

    pub(crate) fn hub_is_refilled(&self) {
        self.state.lock().around.hub.refilled = Some(clock::now());
    }

    /// Notes that a member's API server has just been restored.
    pub(crate) fn member_is_restored(&self, fleet: &Fleet, member: Cluster) {
        for watched in self.state.lock().apps.values_mut() {
            watched.memory.departures.restore_member(member);
            watched.memory.availability.excuse(member);
        }
        self.count(Situation::MemberRestored);
        self.add_to_all(&Event::MemberRestored(member));
        self.look(fleet, Sight::Edit(member));
    }

    /// Notes that an empty cluster has just got a member's address. For the apps, that is like a restore.
    pub(crate) fn member_is_replaced(&self, fleet: &Fleet, member: Cluster) {
        self.set(member, Trouble::Migration, true);
        self.member_is_restored(fleet, member);
        for watched in self.state.lock().apps.values_mut() {
            watched.memory.statuses.replace_member(member);
        }
    }

    /// Notes that a user has told the hub so.
    pub(crate) fn name_is_taken(&self, member: Cluster) {
        self.set(member, Trouble::Migration, false);
        for watched in self.state.lock().apps.values_mut() {
            watched.memory.statuses.announce_replacement(member);
        }
        self.add_to_all(&Event::NameTaken(member));
    }

    pub(crate) fn look(&self, fleet: &Fleet, sight: Sight) {
        self.look_since(fleet, sight, clock::monotonic());
    }

    fn look_since(&self, fleet: &Fleet, sight: Sight, sent: Instant) {
        let state = &mut *self.state.lock();
        if state.apps.is_empty() && state.synced.is_none() {
            return;
        }
        let known = state.verdicts.violations.len();
        self.look_around(state, fleet, sight);
        if let Some(synced) = &mut state.synced {
            let mut verdicts = Verdicts::default();
            synced.look(&state.around.look(fleet, sight, sent), &mut verdicts);
            self.include(&mut state.verdicts, verdicts, SHOP);
        }
        // The dependency comes first, so its history is complete when the dependent app is judged.
        for app in Vec::from_iter(state.apps.keys().copied()) {
            let dependent = state.dependent_of(app);
            let needed = dependent.map(Watched::staying).unwrap_or_default();
            let (look, mut verdicts) = (state.around.look(fleet, sight, sent), Verdicts::default());
            let events = state
                .apps
                .get_mut(app)
                .unwrap()
                .look(&look, &needed, &mut verdicts);
            self.include(&mut state.verdicts, verdicts, app);
            for event in events {
                self.record(state, app, sent, event);
            }
        }
        self.note_objects(fleet, &state.verdicts.violations[known..]);
    }

    /// A replay shows what the hub says when a rule breaks.
    fn note_objects(&self, fleet: &Fleet, new: &[Violation]) {
        if new.is_empty() {
            return;
        }
        for resource in ["resourceplacements", "resourcebindings", "stagedupdateruns"] {
            for object in view::of_both_scopes(fleet.server(HUB), resource) {
                let (name, marks) = (view::name_of(&object), &object["metadata"]["annotations"]);
                self.net
                    .note(|| format!("STATE {resource}/{name} {marks} {}", object["status"]));
            }
        }
    }

    fn look_around(&self, state: &mut State, fleet: &Fleet, sight: Sight) {
        if let Some(skipped) = state.around.health.read_clocks() {
            self.record_for_all(state, &Event::Jumped(skipped));
        }
        let (Surroundings { health, brake, .. }, mut verdicts) =
            (&mut state.around, Verdicts::default());
        for member in self.net.take_started_agents() {
            health.add(member, Trouble::Fault, Duration::ZERO);
        }
        if sight != Sight::Members {
            health.look(fleet);
            brake.judge_turns(fleet, health, &mut verdicts);
        }
        brake.look(fleet, health, &mut verdicts);
        self.include(&mut state.verdicts, verdicts, "the fleet");
    }

    /// Judges a fleet in which nothing changes any more.
    pub(crate) fn judge_rest(&self, fleet: &Fleet) {
        self.look(fleet, Sight::Hub);
        let state = &mut *self.state.lock();
        let known = state.verdicts.violations.len();
        let look = state.around.look(fleet, Sight::Hub, clock::monotonic());
        for (app, watched) in &state.apps {
            let mut verdicts = Verdicts::default();
            let needed = state.dependent_of(app).map(|it| it.present(fleet));
            watched.judge_data(&look, &needed.unwrap_or_default(), &mut verdicts);
            if watched.wish.is_placed {
                watched.judge_rest(&look, &mut verdicts);
                log::judge_rest(fleet, app, &mut verdicts);
            }
            self.include(&mut state.verdicts, verdicts, app);
        }
        self.note_objects(fleet, &state.verdicts.violations[known..]);
    }

    /// Describes how an app differs from its desired state, if it does.
    pub(crate) fn lack(&self, fleet: &Fleet, app: &str) -> Option<String> {
        self.look(fleet, Sight::Hub);
        let state = self.state.lock();
        state.apps[app].lack(&state.around.look(fleet, Sight::Hub, clock::monotonic()))
    }

    pub(crate) fn violate(&self, violation: Violation) {
        let mut verdicts = Verdicts::default();
        verdicts
            .counts
            .extend(violation.situation.map(|it| (it, 1)));
        verdicts.add(violation);
        self.include(&mut self.state.lock().verdicts, verdicts, "the fleet");
    }

    pub(crate) fn count(&self, situation: Situation) {
        self.state.lock().verdicts.count(situation, true);
    }

    /// Stops watching the apps, so that a last check can edit them on the clusters.
    pub(crate) fn retire(&self) {
        self.state.lock().apps.clear();
    }

    pub(crate) fn verdicts(&self) -> Verdicts {
        let mut verdicts = self.state.lock().verdicts.clone();
        for situation in &self.deletions.state().situations {
            verdicts.count(*situation, true);
        }
        verdicts
    }
}

impl Observer for Oracle {
    fn written(&self, fleet: &Fleet, write: &Write<'_>) {
        self.deletions.written(fleet, write);
        let is_idle = [
            "/events",
            "/internalmemberclusters/",
            "reviews",
            "metricchecks",
            "placementlogs",
            "/works",
        ];
        if !is_idle.iter().any(|part| write.path.contains(part)) {
            let sight = match write.server {
                HUB => Sight::Hub,
                _ => Sight::Members,
            };
            self.look_since(fleet, sight, write.sent);
        }
    }

    fn disturbed(&self, server: &'static str, lasts: Duration) {
        self.deletions.disturbed(server, lasts);
        self.state.lock().around.outages.add(server, lasts);
        self.suffer(server, Trouble::Fault, lasts);
        self.add_to_all(&Event::Trouble(server));
    }

    fn out_of_touch(&self, member: &'static str, lasts: Duration) {
        self.deletions.out_of_touch(member, lasts);
        self.suffer(member, Trouble::Fault, lasts);
        self.add_to_all(&Event::Trouble(member));
    }

    fn died_in_delivery(&self) {
        self.count(Situation::DiedInDelivery);
    }

    fn rejected(&self, member: &'static str) {
        self.suffer(member, Trouble::Rejection, Duration::ZERO);
    }
}

#[test]
fn oracle_imports_nothing_from_the_hub() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut paths = Vec::from(
        ["oracle", "oracle.rs", "wish.rs", "sharing/objects.rs"].map(|it| folder.join(it)),
    );
    // The simulated servers, and the simulated clock.
    let allowed = ["simulator:", "cluster::clock", "cluster::simulated"];
    while let Some(path) = paths.pop() {
        if let Ok(entries) = std::fs::read_dir(&path) {
            paths.extend(entries.map(|it| it.unwrap().path()));
            continue;
        }
        let text = std::fs::read_to_string(&path).unwrap();
        for rest in text.split(concat!("windlass", "_")).skip(1) {
            let is_allowed = allowed.iter().any(|it| rest.starts_with(it));
            assert!(
                is_allowed,
                "{} uses {:?}",
                path.display(),
                rest.lines().next()
            );
        }
    }
}
