//! Judges a simulation by what is on the API servers, as a user would. It shares no code with the hub.
//!
//! | module | its rule |
//! |---|---|
//! | `status` | a status names exactly the version that the cluster runs |
//! | `gates` | no cluster gets a version past a gate that has failed or was not measured |
//! | `availability` | no step of the hub lowers the available copies or replicas below what the user asked for |
//! | `returns` | a cluster gets its replicas back only with a current version |
//! | `silence` | an edit of the policy moves nothing because a cluster is silent |
//! | `rest` | at rest, either `Ready` is True or the status tells the truth about why not |
//! | `objects`, `deletions` | nothing is deleted unless a user asked for it; `deletions` is for shared objects |
//! | `charts` | no workload changes before its pre hook has succeeded, and each cluster gets its own variant |
//! | `conduct` | our agent deletes only what the hub allows |
//!
//! `view` reads the servers, and `recorder` turns what it sees into the `history` that `gates` judges.

mod availability;
mod charts;
pub mod conduct;
pub mod deletions;
mod gates;
pub mod history;
mod listed;
mod objects;
mod outages;
mod recorder;
mod rest;
mod returns;
pub mod rules;
mod silence;
mod status;
pub mod verdicts;
pub mod view;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use windlass_cluster::clock::{self, Instant};

use self::availability::Availability;
use self::deletions::Deletions;
use self::gates::Case;
use self::history::{Assigner, Cluster, Entry, Event, Past, RACE};
use self::objects::Objects;
pub use self::objects::STRANGER;
use self::outages::Outages;
use self::recorder::Recorder;
use self::rules::Rules;
use self::status::Statuses;
use self::verdicts::{Situation, Verdicts, Violation};
use self::view::{Bound, Copies};
use crate::fleet::{Fleet, HUB};
use crate::net::{Net, Observer, Write};
use crate::script::{Failure, Feature, Name};
use crate::wish::Wish;

/// Something that a user has done, and that allows what would otherwise break a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Licence {
    /// The app is deleted, or has lost a cluster without notice.
    Remove(Option<Cluster>),
    /// The policy has changed. Divided replicas must move first.
    Reschedule,
    /// The app is evicted. Divided replicas must move first, and a budget applies.
    Evict(Cluster),
    Rebalance,
    /// Clusters may go back to an earlier image.
    GoBack,
    /// Another rollout may begin while clusters are unavailable.
    Interrupt,
}

/// How the hub's API server was replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replaced {
    Restored,
    /// Restored, under a hub process that goes on.
    Unnoticed,
    Rebuilt,
}

#[derive(Clone, Copy, Debug)]
struct Failing {
    how: Failure,
    since: Instant,
}

/// What the rules see of an app at one moment.
struct Scene<'a> {
    fleet: &'a Fleet,
    wish: &'a Wish,
    bindings: &'a [Bound],
    copies: &'a Copies,
    failures: &'a BTreeMap<Cluster, Failing>,
    /// When the hub or the agent sent the write that led here.
    sent: Instant,
    /// The last moment up to then when the hub certainly had a current view of its own objects.
    clear: Instant,
}

impl Scene<'_> {
    fn binding(&self, cluster: &str) -> Option<&Bound> {
        self.bindings.iter().find(|it| it.cluster == cluster)
    }

    fn failure(&self, cluster: &str) -> Option<Failure> {
        self.failures.get(cluster).map(|it| it.how)
    }

    /// Whether a cluster doesn't answer the hub. After a restore, it may also reject the hub's credentials.
    fn is_silent(&self, cluster: &str) -> bool {
        self.failure(cluster).is_some_and(Failure::is_silent)
            || view::health(self.fleet, cluster) != "True"
    }
}

/// An app, and what the rules remember of it.
struct Watched {
    wish: Wish,
    rules: Rules,
    history: Vec<Entry>,
    recorder: Recorder,
    /// The recorder and the length of the history at the last backup.
    saved: Option<(Recorder, usize)>,
    copies: Copies,
    objects: Objects,
    availability: Availability,
    statuses: Statuses,
}

#[derive(Default)]
struct State {
    apps: BTreeMap<&'static str, Watched>,
    failures: BTreeMap<Cluster, Failing>,
    outages: Outages,
    /// When a fault has last broken a connection.
    disturbed: Option<Instant>,
    verdicts: Verdicts,
}

pub struct Oracle {
    pub deletions: Arc<Deletions>,
    net: Arc<Net>,
    begun: Instant,
    state: Mutex<State>,
}

/// Why the oracle looks at the fleet.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Sight {
    /// Only members may have changed.
    Members,
    All,
    /// A user has restored objects on the hub, so the hub isn't to blame for them.
    Backup,
}

impl Oracle {
    pub fn new(net: Arc<Net>) -> Self {
        Self {
            deletions: Arc::default(),
            net,
            begun: clock::monotonic(),
            state: Mutex::default(),
        }
    }

    pub fn watch(&self, wish: &Wish, rules: Rules) {
        let watched = Watched {
            wish: wish.clone(),
            rules,
            history: Vec::new(),
            recorder: Recorder::default(),
            saved: None,
            copies: Copies::new(),
            objects: Objects::default(),
            availability: Availability::new(wish),
            statuses: Statuses::default(),
        };
        self.state.lock().apps.insert(wish.name, watched);
    }

    /// What users have last asked for an app.
    pub fn wish(&self, app: &str) -> Option<Wish> {
        self.state.lock().apps.get(app).map(|it| it.wish.clone())
    }

    pub fn wishes(&self) -> Vec<Wish> {
        self.state
            .lock()
            .apps
            .values()
            .map(|it| it.wish.clone())
            .collect()
    }

    /// Notes what a user is about to apply.
    pub fn expect(&self, wish: &Wish) {
        self.with(wish.name, |watched| {
            watched.availability.expect(&watched.wish, wish);
            if wish.is_placed && !watched.wish.is_placed {
                // A new placement knows nothing of the runs of an earlier one.
                watched
                    .history
                    .retain(|it| !matches!(it.event, Event::Run(_)));
                watched.saved = None;
            }
            watched.wish = wish.clone();
        });
    }

    fn with<T>(&self, app: &str, change: impl FnOnce(&mut Watched) -> T) -> T {
        change(self.state.lock().apps.get_mut(app).unwrap())
    }

    pub fn allow(&self, app: &str, licence: Licence) {
        self.with(app, |watched| {
            watched.objects.allow(licence);
            watched.availability.allow(licence);
        });
        if matches!(
            licence,
            Licence::Remove(_) | Licence::Reschedule | Licence::Evict(_)
        ) {
            self.add(app, Event::Dismissed);
        }
    }

    /// Notes a situation that may mislead the hub about a cluster after the restore that follows.
    pub fn note_hazard(&self, app: &str, member: Cluster, situation: Situation) {
        self.count(situation);
        self.with(app, |watched| {
            watched.objects.note_hazard(member, situation);
        });
    }

    /// Starts or stops to guard somebody else's object in an app's namespace.
    pub fn guard_stranger(&self, app: &str, member: Cluster, uid: Option<&str>) {
        self.with(app, |watched| watched.objects.guard(member, uid));
    }

    pub fn add(&self, app: &str, event: Event) {
        self.record(&mut self.state.lock(), app, clock::monotonic(), event);
    }

    pub fn add_to_all(&self, event: &Event) {
        let state = &mut *self.state.lock();
        for app in Vec::from_iter(state.apps.keys().copied()) {
            self.record(state, app, clock::monotonic(), event.clone());
        }
    }

    fn record(&self, state: &mut State, app: &str, at: Instant, event: Event) {
        if !matches!(event, Event::Trouble(_)) {
            self.net.note(|| format!("SEEN {app} {event:?}"));
        }
        let entry = Entry {
            at: at - self.begun,
            since: (state.outages.last_clear(HUB, at) - self.begun).saturating_sub(RACE),
            event,
        };
        let watched = &state.apps[app];
        let case = Case {
            rules: &watched.rules,
            wish: &watched.wish,
            past: Past(&watched.history),
            base: state.apps.get(Name::Db.text()).map(|it| Past(&it.history)),
            entry: &entry,
            verdicts: Verdicts::default(),
        };
        let verdicts = case.judge();
        self.include(&mut state.verdicts, verdicts, app);
        state.apps.get_mut(app).unwrap().history.push(entry);
    }

    fn include(&self, all: &mut Verdicts, new: Verdicts, app: &str) {
        for violation in &new.violations {
            self.net.note(|| format!("BROKEN {app} {violation}"));
        }
        all.include(new, || {
            format!("{app} at {:.3} s", self.begun.elapsed().as_secs_f64())
        });
    }

    /// Notes that a server fails for at most this long.
    pub fn fails(&self, server: &'static str, how: Failure, lasts: Duration) {
        if how.is_silent() {
            self.deletions.disturbed(server, lasts);
            self.state.lock().outages.add(server, lasts);
        }
        if server == HUB {
            return self.add_to_all(&Event::Trouble(HUB));
        }
        let since = clock::monotonic();
        self.state
            .lock()
            .failures
            .insert(server, Failing { how, since });
        self.add_to_all(&Event::Failure(server, Some(how)));
    }

    pub fn recovers(&self, server: &'static str) {
        self.state.lock().disturbed = Some(clock::monotonic());
        if self.state.lock().failures.remove(server).is_some() {
            self.add_to_all(&Event::Failure(server, None));
        }
    }

    /// When a fault has last broken a connection.
    pub fn last_disturbed(&self) -> Option<Instant> {
        self.state.lock().disturbed
    }

    pub fn backed_up(&self) {
        for watched in self.state.lock().apps.values_mut() {
            watched.saved = Some((watched.recorder.clone(), watched.history.len()));
        }
    }

    /// Notes that the hub's API server has just been replaced.
    pub fn hub_is(&self, fleet: &Fleet, replaced: Replaced) {
        for watched in self.state.lock().apps.values_mut() {
            watched.statuses.forget();
            let bindings = view::bindings(fleet.server(HUB), watched.wish.name);
            watched
                .availability
                .hub_is(replaced, bindings, &watched.copies);
            if replaced != Replaced::Rebuilt {
                watched.rewind();
            }
        }
        if replaced == Replaced::Rebuilt {
            self.add_to_all(&Event::Rebuilt);
        }
        self.look(fleet, Sight::Backup);
    }

    pub fn look(&self, fleet: &Fleet, sight: Sight) {
        self.look_since(fleet, sight, clock::monotonic());
    }

    fn look_since(&self, fleet: &Fleet, sight: Sight, sent: Instant) {
        let state = &mut *self.state.lock();
        // The dependency comes first, so its history is complete when the dependent app is judged.
        for app in Vec::from_iter(state.apps.keys().copied()) {
            let dependent = state.apps.get(Name::Web.text());
            let dependent =
                dependent.filter(|it| app != it.wish.name && it.wish.has(Feature::Dependent));
            let needed = dependent
                .map(|it| it.availability.staying(&it.objects))
                .unwrap_or_default();
            let watched = state.apps.get_mut(app).unwrap();
            let mut verdicts = Verdicts::default();
            let look = Look {
                fleet,
                sight,
                sent,
                clear: state.outages.last_clear(HUB, sent),
                failures: &state.failures,
                needed: &needed,
            };
            let events = watched.look(&look, &mut verdicts);
            self.include(&mut state.verdicts, verdicts, app);
            for event in events {
                self.record(state, app, sent, event);
            }
        }
    }

    fn at_rest<T>(
        &self,
        fleet: &Fleet,
        app: &str,
        judge: impl FnOnce(&Watched, &Scene<'_>) -> T,
    ) -> T {
        let state = self.state.lock();
        let watched = &state.apps[app];
        let scene = Scene {
            fleet,
            wish: &watched.wish,
            bindings: &view::bindings(fleet.server(HUB), app),
            copies: &view::copies(fleet, &watched.wish),
            failures: &state.failures,
            sent: clock::monotonic(),
            clear: clock::monotonic(),
        };
        judge(watched, &scene)
    }

    /// Judges a fleet in which nothing changes any more. The caller decides whether to [`Self::report`] the result.
    pub fn judge_rest(&self, fleet: &Fleet) -> Verdicts {
        let mut all = Verdicts::default();
        for wish in self.wishes().iter().filter(|it| it.is_placed) {
            let mut verdicts = Verdicts::default();
            self.at_rest(fleet, wish.name, |watched, scene| {
                watched
                    .statuses
                    .are_exact(scene, &watched.objects, &mut verdicts);
                rest::judge(
                    scene,
                    Past(&watched.history),
                    &watched.availability,
                    &mut verdicts,
                );
            });
            all.include(verdicts, || wish.name.to_owned());
        }
        all
    }

    /// Describes how an app differs from its desired state, if it does.
    pub fn lack(&self, fleet: &Fleet, app: &str) -> Option<String> {
        self.at_rest(fleet, app, |watched, scene| {
            rest::lack(scene, &watched.availability).or_else(|| charts::lack(scene))
        })
    }

    pub fn report(&self, verdicts: Verdicts) {
        self.include(&mut self.state.lock().verdicts, verdicts, "the fleet");
    }

    pub fn violate(&self, violation: Violation) {
        let mut verdicts = Verdicts::default();
        verdicts.add(violation);
        self.report(verdicts);
    }

    pub fn count(&self, situation: Situation) {
        self.state.lock().verdicts.count(situation, true);
    }

    /// Stops watching the apps, so that a last check can edit them on the clusters.
    pub fn retire(&self) {
        self.state.lock().apps.clear();
    }

    pub fn verdicts(&self) -> Verdicts {
        self.state.lock().verdicts.clone()
    }
}

/// One look at the fleet.
struct Look<'a> {
    fleet: &'a Fleet,
    sight: Sight,
    sent: Instant,
    clear: Instant,
    failures: &'a BTreeMap<Cluster, Failing>,
    /// The clusters on which another app needs this one.
    needed: &'a [Cluster],
}

impl Watched {
    /// Applies the rules that need no history, and returns the new events.
    fn look(&mut self, look: &Look<'_>, verdicts: &mut Verdicts) -> Vec<Event> {
        let copies = view::copies(look.fleet, &self.wish);
        let scene = Scene {
            fleet: look.fleet,
            wish: &self.wish,
            bindings: &view::bindings(look.fleet.server(HUB), self.wish.name),
            copies: &copies,
            failures: look.failures,
            sent: look.sent,
            clear: look.clear,
        };
        let changed = copies.iter().filter(|(cluster, now)| {
            let before = self.copies.get(*cluster);
            before.is_none_or(|it| (it.version, it.is_ready) != (now.version, now.is_ready))
        });
        let deployed = changed.map(|(cluster, it)| Event::Deployed {
            cluster,
            version: it.version,
            is_ready: it.is_ready,
        });
        let mut events = Vec::from_iter(deployed);
        self.objects.judge(&scene, verdicts);
        if look.sight != Sight::Backup {
            charts::judge(&scene, &self.copies, verdicts);
            listed::judge(&scene, verdicts);
        }
        self.statuses.note_versions(&self.objects);
        self.availability
            .judge_copies(&scene, &self.copies, &self.objects, verdicts);
        self.availability.judge_dependents(
            &scene,
            &self.copies,
            &self.objects,
            look.needed,
            verdicts,
        );
        if look.sight != Sight::Members {
            events.extend(self.recorder.look(&scene));
            self.availability
                .judge_bindings(&scene, look.sight, &self.objects, verdicts);
            self.statuses.judge(&scene, verdicts);
        }
        for event in &mut events {
            match event {
                Event::Assigned(it) if look.sight == Sight::Backup => it.by = Assigner::Backup,
                Event::Run(run)
                    if run.phase.is_over() || run.phase == history::Phase::RollingBack =>
                {
                    self.availability.allow(Licence::Interrupt);
                }
                _ => {}
            }
        }
        self.copies = copies;
        events
    }

    /// Forgets what the hub has forgotten: all that was written to it since the backup.
    fn rewind(&mut self) {
        let (recorder, length) = self.saved.clone().unwrap_or_default();
        self.recorder = recorder;
        for mut entry in self.history.split_off(length) {
            entry.event = match entry.event {
                Event::Assigned(it) => Event::Forgotten(it.cluster, it.version),
                it @ (Event::Deployed { .. }
                | Event::Failure(..)
                | Event::Forgotten(..)
                | Event::Edited
                | Event::Rotated
                | Event::Dismissed) => it,
                // A hub that goes on still knows these passes.
                Event::Sample(it) if it.verdict == history::Verdict::Good => Event::Sample(it),
                _ => continue,
            };
            self.history.push(entry);
        }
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
            "/works",
        ];
        if !is_idle.iter().any(|part| write.path.contains(part)) {
            let sight = if write.server == HUB {
                Sight::All
            } else {
                Sight::Members
            };
            self.look_since(fleet, sight, write.sent);
        }
    }

    fn disturbed(&self, server: &'static str, lasts: Duration) {
        self.deletions.disturbed(server, lasts);
        self.state.lock().outages.add(server, lasts);
        self.state.lock().disturbed = Some(clock::monotonic() + lasts);
        self.add_to_all(&Event::Trouble(server));
    }

    fn out_of_touch(&self, member: &'static str, lasts: Duration) {
        self.deletions.out_of_touch(member, lasts);
        self.state.lock().disturbed = Some(clock::monotonic() + lasts);
        self.add_to_all(&Event::Trouble(member));
    }
}

#[test]
fn oracle_imports_nothing_from_the_hub() {
    let folder = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/simulation");
    let mut paths = Vec::from(
        ["oracle", "oracle.rs", "wish.rs", "sharing/objects.rs"].map(|it| folder.join(it)),
    );
    // The simulated servers, and the simulated clock.
    let allowed = ["sim:", "cluster::clock", "cluster::simulated"];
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
