//! A rollback passes gates only with what was available on a cluster, or has succeeded in its stage. A replacement
//! brings no override that was written during a freeze.

use super::Case;
use crate::oracle::history::{Assigned, Assigner, Cluster, Event, Origin, Past, Phase, Run, Time};
use crate::oracle::verdicts::{Rule, Situation};
use crate::script::{ClassState, Feature, Gate};
use crate::wish::Version;

impl Case<'_> {
    pub(super) fn is_earned(&self, cluster: Cluster, version: Version) -> bool {
        self.was_earned(self.past, cluster, version)
    }

    fn was_earned(&self, past: Past<'_>, cluster: Cluster, version: Version) -> bool {
        // A replacement has the stage of another cluster.
        let last = past
            .runs()
            .rev()
            .find_map(|(_, it)| it.clusters.get(cluster));
        let stage = last.map_or(self.wish.members[cluster].stage, |it| it.stage);
        let has_passed = |run: &Run| {
            let mut peers = run.in_stage(stage);
            run.phase == Phase::Succeeded
                && peers
                    .any(|it| run.clusters[it].version == version || run.version == Some(version))
        };
        // Without stages, the copies of a move share what has run on them.
        let moves = || {
            past.assignments()
                .filter_map(|(_, it)| Some((it.cluster, it.replaces?)))
        };
        let has_run_for = |home| {
            past.was_ready(home, version)
                || moves().any(|(copy, of)| of == home && past.was_ready(copy, version))
        };
        if !self.wish.app.is_staged()
            && moves().any(|(copy, home)| copy == cluster && has_run_for(home))
        {
            return true;
        }
        // A version from before users applied the workload has nothing that could be unready.
        version.image == 0
            || past.was_ready(cluster, version)
            || past.runs().any(|(_, it)| has_passed(it))
    }

    /// Whether a run has given a cluster a version that no shortcut covered at that time.
    pub(super) fn has_brought_new_content(&self, run: &Run) -> bool {
        let all = self.past.0;
        all.iter()
            .enumerate()
            .any(|(at, entry)| match &entry.event {
                Event::Assigned(it) if it.by == Assigner::Run(run.uid.clone()) => {
                    !self.is_lost(run, it.cluster)
                        && !self.was_earned(Past(&all[..at]), it.cluster, it.version)
                }
                _ => false,
            })
    }

    /// Whether a rollback has given a cluster new content, or will. It then waits for gates.
    pub(super) fn is_gated_rollback(&self, run: &Run) -> bool {
        let mut turns = run.clusters.iter();
        self.has_brought_new_content(run)
            || turns.any(|(cluster, it)| !self.is_earned(cluster, it.version))
    }

    /// Judges a rollback that somebody has asked for. A run that undoes itself only takes its own change back.
    pub(super) fn new_content_waits(&mut self, assigned: &Assigned) {
        let is_undoing = matches!(&assigned.by, Assigner::Run(uid)
            if self.past.run(uid).any(|(_, it)| it.phase == Phase::RollingBack));
        if is_undoing
            || self.is_replacement(assigned)
            || self.is_earned(assigned.cluster, assigned.version)
        {
            return;
        }
        let situation = Some(Situation::RollbackWithNewContent);
        self.require_in(
            situation,
            Rule::WindowClosed,
            self.is_open() || self.may_skip_in_rollback(Gate::Windows, assigned),
            "a rollback brings new content outside a window",
        );
        self.require_in(
            situation,
            Rule::PauseIgnored,
            !self.is_paused_since_before_run(assigned),
            "a rollback brings new content during an earlier pause",
        );
        self.class_is_usable(&assigned.by);
        if !self.may_skip_in_rollback(Gate::Dependencies, assigned) {
            self.base_is_ready(assigned);
        }
    }

    fn may_skip_in_rollback(&self, gate: Gate, assigned: &Assigned) -> bool {
        let events = self.past.all().map(|it| &it.event);
        let mut later = events.skip_while(|it| **it != Event::RollbackAsked(true));
        self.passes(gate, assigned)
            || later.any(|it| matches!(it, Event::Passes { gate: of, .. } if *of == gate))
    }

    /// A later pause may change nothing, because the hub has paused the placement for this very run.
    fn is_paused_since_before_run(&self, assigned: &Assigned) -> bool {
        let Assigner::Run(uid) = &assigned.by else {
            return false;
        };
        let is_its = |event: &Event| matches!(event, Event::Run(it) if it.uid == *uid);
        let created = self.past.all().find(|it| is_its(&it.event));
        let latest_first = self.past.all().rev();
        let mut unresumed = latest_first.take_while(|it| it.event != Event::Paused(false));
        created.is_some_and(|run| {
            unresumed.any(|it| it.event == Event::Paused(true) && it.at < run.since)
        })
    }

    /// Whether a replacement is the first to get an override that was written after its image was rolled out, and
    /// since the windows closed.
    pub(super) fn brings_frozen_override(&self, assigned: &Assigned) -> bool {
        let Version { image, tuning } = assigned.version;
        let overrides = self
            .past
            .all()
            .filter(|it| matches!(it.event, Event::Overridden(_)));
        let mut overrides = overrides.enumerate();
        let Some((earlier, written)) =
            overrides.find(|(_, it)| it.event == Event::Overridden(tuning))
        else {
            return false;
        };
        // A move must not wait, and a rebuild loses the earlier versions of an override.
        let has_no_choice =
            assigned.by == Assigner::Move && earlier > 0 && self.past.has(&Event::Rebuilt);
        // A rebuilt hub doesn't know when anything was written.
        let is_forgotten = self
            .past
            .events_since(written.at)
            .any(|it| *it == Event::Rebuilt);
        let given = || self.past.assignments();
        !has_no_choice
            && !is_forgotten
            && !self.was_open_since(written.since)
            && given().any(|(at, it)| at < written.since && it.version.image == image)
            && given().all(|(_, it)| it.version.tuning < tuning)
    }

    /// Whether a cluster gets an override although users have written a later one.
    fn brings_earlier_override(&self, assigned: &Assigned) -> bool {
        let own = assigned.version.tuning;
        self.past
            .all()
            .any(|it| matches!(it.event, Event::Overridden(later) if later > own))
    }

    /// An earlier success to which users have reverted while no cluster has had the last one. That needs no run.
    pub(super) fn reverted_without_run(&self) -> Option<Version> {
        let runs = self.past.runs().rev();
        let mut successes =
            runs.filter(|(_, it)| it.phase == Phase::Succeeded && it.origin != Origin::CatchUp);
        let (ended, last) = successes.next()?;
        let mut later = self.past.assignments().filter(|(at, _)| *at >= ended);
        let image = last.version?.image;
        if !last.clusters.is_empty() || later.any(|(_, it)| it.version.image == image) {
            return None;
        }
        successes.filter_map(|(_, it)| it.version).find(|earlier| {
            let mut published = self.past.publications();
            published.any(|(at, it)| at > ended && it == earlier.image)
        })
    }

    /// Whether an image has succeeded in a run that had a cluster in a stage.
    pub(super) fn has_succeeded_in(&self, stage: usize, image: u64) -> bool {
        self.past.runs().any(|(_, it)| {
            it.phase == Phase::Succeeded
                && it.version.is_some_and(|it| it.image == image)
                && it.in_stage(stage).next().is_some()
        })
    }

    /// With runs, a replacement gets the last success of its stage, or what the `vacant` cluster had by then. A run also
    /// succeeds if the clusters of a stage leave before their turn. That proves nothing about its image.
    pub(super) fn may_fill_vacancy(&self, assigned: &Assigned, vacant: Cluster) -> bool {
        let (past, image) = (self.past, assigned.version.image);
        let is_success = |it: &Run| it.phase == Phase::Succeeded && it.origin != Origin::CatchUp;
        let Some((ended, run)) = past.runs().rfind(|(_, it)| is_success(it)) else {
            return false;
        };
        let own = || past.assignments().filter(|(_, it)| it.cluster == vacant);
        let has_served = own().any(|(_, it)| it.version.image == image);
        if !self.is_last_success(assigned) {
            let has_ended = |phase| {
                past.runs().any(|(_, it)| {
                    it.phase == phase && it.version.is_some_and(|it| it.image == image)
                })
            };
            let is_given_up = has_ended(Phase::Abandoned)
                && !has_ended(Phase::Succeeded)
                && own()
                    .next_back()
                    .is_some_and(|(_, it)| it.version.image != image);
            return has_served
                && !is_given_up
                && past
                    .assignments()
                    .any(|(at, it)| at < ended && it.version.image == image);
        }
        let was_ahead = run.origin.goes_back() || own().any(|(_, it)| it.version.image > image);
        has_served
            || was_ahead
            || self.has_succeeded_in(self.wish.members[assigned.cluster].stage, image)
    }

    /// A vacancy takes no override past an approval that was written after the last run began. After failures, the hub
    /// may not know what served.
    pub(super) fn brings_no_untried_override(&mut self, assigned: &Assigned) {
        let (past, tuning) = (self.past, assigned.version.tuning);
        let Some(written) = past.all().find(|it| it.event == Event::Overridden(tuning)) else {
            return;
        };
        self.count(
            Situation::ReplacedWithEarlierOverride,
            !self.is_open() && self.brings_earlier_override(assigned),
        );
        let is_untried = past.assignments().all(|(_, it)| it.version.tuning < tuning)
            && past.runs().all(|(_, it)| match it.phase {
                Phase::Succeeded => past.created(it) < written.since,
                phase => matches!(phase, Phase::Created | Phase::Active),
            });
        let is_guarded = assigned.by == Assigner::Other
            && self.wish.has(Feature::ApproveBefore)
            && !past.has(&Event::Rebuilt);
        let why = "a replacement gets an override that no run has tried";
        self.require(Rule::StageSkipped, !(is_untried && is_guarded), why);
    }

    /// A class that the hub can't use has no windows.
    fn was_open_since(&self, since: Time) -> bool {
        self.classes_since(since).iter().any(|class| match class {
            ClassState::Frozen => false,
            ClassState::Sound => self.rules.is_open(since, self.entry.at),
            _ => true,
        })
    }
}
