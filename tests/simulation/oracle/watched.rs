//! An app, what the rules remember of it, and the order in which they look at it.

use std::collections::BTreeMap;

use windlass_cluster::clock::{self, Instant};

use super::authored::Authored;
use super::availability::Availability;
use super::bake::Bake;
use super::charts::{self, Hooks};
use super::data::NamedData;
use super::deliveries::Deliveries;
use super::departures::Departures;
use super::history::{self, Assigner, Cluster, Entry, Event, Past, Phase, RACE};
use super::moves::Moves;
use super::objects::Objects;
use super::ready::Readiness;
use super::recorder::Recorder;
use super::restarts::PodValues;
use super::rules::Rules;
use super::secrets;
use super::services::ServiceRoutes;
use super::status::Statuses;
use super::turns::Turns;
use super::verdicts::{Rule, Verdicts};
use super::versions::Offers;
use super::view::{self, Bound, Copies, Role};
use super::{Look, Replaced, Scene, Sight, listed, rest, situations};
use crate::fleet::{Fleet, HUB};
use crate::wish::Wish;

pub(super) struct Watched {
    pub wish: Wish,
    pub rules: Rules,
    pub history: Vec<Entry>,
    /// What the last look has found.
    found: Found,
    pub memory: Memory,
}

#[derive(Default)]
struct Found {
    authored: Authored,
    bindings: Vec<Bound>,
    copies: Copies,
    /// Since when each copy has been ready without interruption.
    ready: BTreeMap<Cluster, Instant>,
}

/// What the oracle knew at the last backup.
#[derive(Clone, Default)]
struct Saved {
    recorder: Recorder,
    offers: Offers,
    history: Vec<Entry>,
    /// The position in the current history of the first entry after the backup.
    end: usize,
}

/// The state of each group of rules.
#[derive(Default)]
pub(super) struct Memory {
    recorder: Recorder,
    saved: Saved,
    pub departures: Departures,
    data: NamedData,
    pub moves: Moves,
    offers: Offers,
    pub objects: Objects,
    pub availability: Availability,
    bake: Bake,
    turns: Turns,
    hooks: Hooks,
    pub statuses: Statuses,
    deliveries: Deliveries,
    readiness: Readiness,
    services: ServiceRoutes,
    values: PodValues,
}

impl Found {
    fn scene<'a>(&'a self, look: &'a Look<'a>, wish: &'a Wish) -> Scene<'a> {
        Scene {
            look,
            wish,
            authored: &self.authored,
            bindings: &self.bindings,
            copies: &self.copies,
            ready: &self.ready,
        }
    }

    /// Returns the copies until now.
    fn read_copies(&mut self, fleet: &Fleet, wish: &Wish) -> Copies {
        let before = std::mem::replace(&mut self.copies, view::copies(fleet, wish));
        let ready = self.copies.iter().filter(|(_, it)| it.is_ready);
        let since = |cluster| {
            self.ready
                .get(cluster)
                .copied()
                .unwrap_or_else(clock::monotonic)
        };
        self.ready = ready.map(|(it, _)| (*it, since(it))).collect();
        before
    }
}

impl Watched {
    pub(super) fn new(wish: &Wish, rules: Rules) -> Self {
        Self {
            wish: wish.clone(),
            rules,
            history: Vec::new(),
            found: Found::default(),
            memory: Memory {
                availability: Availability::new(wish),
                ..Memory::default()
            },
        }
    }

    pub(super) fn expect(&mut self, wish: &Wish) {
        self.memory.availability.expect(&self.wish, wish);
        if wish.is_placed && !self.wish.is_placed {
            // A new placement knows nothing of the runs of an earlier one.
            let stays = |it: &Entry| !matches!(it.event, Event::Run(_));
            let end = &mut self.memory.saved.end;
            *end = self.history[..*end].iter().filter(|it| stays(it)).count();
            self.history.retain(stays);
        }
        self.wish = wish.clone();
    }

    /// The clusters on which the app runs, and is meant to stay.
    pub(super) fn staying(&self) -> Vec<Cluster> {
        let staying = self.found.bindings.iter().filter(|it| !it.is_leaving());
        let clusters = staying.map(|it| it.cluster);
        clusters
            .filter(|it| self.found.copies.contains_key(it))
            .collect()
    }

    /// The clusters with a binding, also one that is being deleted.
    pub(super) fn present(&self, fleet: &Fleet) -> Vec<Cluster> {
        let all = view::all_bindings(fleet, self.wish.name);
        all.map(|it| it.cluster).collect()
    }

    /// Applies the rules that need no history, and returns the new events. `needed` are the clusters on which another
    /// app needs this one.
    pub(super) fn look(
        &mut self,
        look: &Look<'_>,
        needed: &[Cluster],
        verdicts: &mut Verdicts,
    ) -> Vec<Event> {
        let before = self.found.read_copies(look.fleet, &self.wish);
        let changed = self.found.copies.iter().filter(|(cluster, now)| {
            let before = before.get(*cluster);
            before.is_none_or(|it| (it.version, it.is_ready) != (now.version, now.is_ready))
        });
        let mut events = Vec::from_iter(changed.map(|(cluster, it)| Event::Deployed {
            cluster,
            version: it.version,
            is_ready: it.is_ready,
        }));
        if look.sight != Sight::Members {
            events.extend(self.confirm_roles(look, verdicts));
        }
        let (scene, it) = (&self.found.scene(look, &self.wish), &mut self.memory);
        if look.sight != Sight::Members {
            it.offers.look(scene);
            events.extend(it.recorder.look(scene, &it.departures, &it.moves));
            it.availability
                .judge_bindings(scene, &it.departures, verdicts);
            listed::judge(scene, verdicts);
            secrets::judge(scene, verdicts);
        }
        it.moves.watch(scene, &it.departures);
        events.extend(
            it.objects
                .judge(scene, &it.departures, &it.data, &it.offers, verdicts),
        );
        it.hooks.judge(scene, &before, &it.offers, verdicts);
        it.bake.judge(scene, verdicts);
        it.turns.judge(scene, verdicts);
        charts::judge_variants(scene, verdicts);
        it.availability
            .judge_copies(scene, &before, &it.departures, verdicts);
        it.availability
            .judge_dependents(scene, &before, &it.departures, needed, verdicts);
        it.statuses
            .judge(scene, &it.departures, &it.objects, verdicts);
        it.deliveries.judge(scene, verdicts);
        it.readiness.judge(scene, verdicts);
        it.services.judge(scene, verdicts);
        it.values.judge(scene, verdicts);
        situations::count(scene, verdicts);
        situations::count_former_objects(scene, verdicts);
        for event in &mut events {
            match event {
                Event::Assigned(assigned) if look.sight == Sight::Backup => {
                    assigned.by = Assigner::Backup;
                }
                Event::Run(run) if run.phase.is_over() || run.phase == Phase::RollingBack => {
                    it.availability.interrupt();
                }
                _ => {}
            }
        }
        events
    }

    /// Reads the hub's objects, and gives each binding those of its marks that have a cause.
    fn confirm_roles(&mut self, look: &Look<'_>, verdicts: &mut Verdicts) -> Vec<Event> {
        self.found.authored = Authored::read(look.fleet, self.wish.name, look.hub.flags);
        self.found.bindings = view::bindings(look.fleet, self.wish.name);
        let (scene, it) = (&self.found.scene(look, &self.wish), &mut self.memory);
        let events = it.departures.look(scene, &it.moves.parties());
        it.data.look(scene, &it.departures, &it.objects);
        it.moves.judge(scene, &it.departures, verdicts);
        for binding in it.departures.judge(scene, verdicts) {
            it.objects
                .judge_leaving(scene, &it.departures, &binding, verdicts);
        }
        for binding in &mut self.found.bindings {
            let (cluster, says_so) = (binding.cluster, binding.says_it_keeps_version());
            let has_cause = it.departures.may_keep_version(cluster)
                || it.availability.rebound().contains(cluster);
            verdicts.require(Rule::KeptWithoutCause, has_cause || !says_so, || {
                format!("{cluster} keeps a version, although the hub has never lost its record")
            });
            let reason = it.departures.reason(cluster, look.clear - RACE);
            binding.role = Role {
                is_failed_over: it.moves.has_failed_over(cluster),
                replaces: it.moves.home_of(cluster),
                is_leaving: binding.says_it_leaves() && reason.is_some(),
                keeps_version: says_so && has_cause,
            };
        }
        events
    }

    /// Judges a fleet in which nothing has changed since the last look.
    pub(super) fn judge_rest(&self, look: &Look<'_>, verdicts: &mut Verdicts) {
        let (scene, it) = (&self.found.scene(look, &self.wish), &self.memory);
        if let Some(placement) = view::placement(look.fleet.server(HUB), self.wish.name) {
            it.statuses
                .are_exact(scene, &placement, &it.objects, verdicts);
            rest::judge(scene, &placement, Past(&self.history), it, verdicts);
        }
    }

    /// As [`Self::judge_rest`], also for an app without a placement.
    pub(super) fn judge_data(&self, look: &Look<'_>, needed: &[Cluster], verdicts: &mut Verdicts) {
        let (scene, it) = (&self.found.scene(look, &self.wish), &self.memory);
        it.data
            .judge_rest(scene, &it.departures, &it.objects, needed, verdicts);
    }

    pub(super) fn lack(&self, look: &Look<'_>) -> Option<String> {
        let scene = &self.found.scene(look, &self.wish);
        super::goal::lack(scene, &self.memory).or_else(|| charts::lack(scene))
    }

    pub(super) fn back_up(&mut self) {
        let it = &mut self.memory;
        it.saved = Saved {
            recorder: it.recorder.clone(),
            offers: it.offers.clone(),
            history: self.history.clone(),
            end: self.history.len(),
        };
        it.departures.back_up(clock::monotonic());
        it.data.back_up();
    }

    /// Notes that the hub's API server has just been replaced.
    pub(super) fn hub_is(&mut self, fleet: &Fleet, replaced: Replaced) {
        let (it, bindings) = (&mut self.memory, view::bindings(fleet, self.wish.name));
        it.statuses.forget();
        it.bake.forget_bindings();
        it.turns.forget_bindings();
        it.availability
            .hub_is(replaced, bindings, &self.found.copies);
        if replaced == Replaced::Rebuilt {
            it.departures.back_up(clock::monotonic());
            it.data.back_up();
        } else {
            it.offers.restore(fleet, &it.saved.offers);
            self.rewind();
        }
    }

    /// Forgets what the hub has forgotten: all that was written to it since the backup.
    fn rewind(&mut self) {
        let saved = self.memory.saved.clone();
        let later = self.history.split_off(saved.end);
        self.memory.saved.end = saved.history.len();
        (self.memory.recorder, self.history) = (saved.recorder, saved.history);
        for mut entry in later {
            entry.event = match entry.event {
                Event::Assigned(it) => Event::Forgotten(it.cluster, it.version),
                it @ (Event::Deployed { .. }
                | Event::Failure(..)
                | Event::Forgotten(..)
                | Event::Edited
                | Event::Overridden(_)
                | Event::Reverted { .. }
                | Event::Recreated
                | Event::Jumped(_)
                | Event::Stays(_)
                | Event::Dismissed(_)) => it,
                // A hub that goes on still knows these passes.
                Event::Sample(it) if it.verdict == history::Verdict::Good => Event::Sample(it),
                _ => continue,
            };
            self.history.push(entry);
        }
    }
}
