//! Situations in which a correct hub does nothing, so that no rule gets to count them. Scripts must still reach them.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Scene;
use super::history::{Cluster, Event, Past, Phase, Run, Time};
use super::verdicts::{Situation, Verdicts};
use super::view::{self, image_of};
use crate::fleet::{Delivery, HUB};
use crate::script::{Failure, Feature};
use crate::wish::Wish;

/// A cluster that is down has failed over after this time.
const LONG: Duration = Duration::from_secs(140);

pub(super) fn count(scene: &Scene<'_>, verdicts: &mut Verdicts) {
    let wish = scene.wish;
    let went_back = scene
        .bindings
        .iter()
        .filter(|it| it.is_available() && it.annotation("rolled-back").is_some());
    let target = went_back
        .filter_map(|it| Some(scene.copies.get(it.cluster)?.version.image))
        .min();
    verdicts.count(
        Situation::RollbackMeetsEarlierVersion,
        scene
            .copies
            .values()
            .any(|it| Some(it.version.image) < target),
    );
    let waits = scene.copies.values().any(|it| it.runs && !it.is_ready);
    verdicts.count(
        Situation::OperatorLags,
        waits && wish.has(Feature::SlowOperator),
    );
    verdicts.count(
        Situation::OperatorDoubts,
        waits && wish.has(Feature::DoubtingOperator),
    );
    let mut failures = scene.health.failures();
    let is_locked_out =
        failures.any(|it| it.how == Failure::LockedOut && it.since.elapsed() > LONG);
    verdicts.count(
        Situation::LockedOutForLong,
        is_locked_out && wish.app.on_return.is_some(),
    );
    let was_unhealthy = |at| {
        wish.members
            .keys()
            .any(|it| scene.health.may_be_unhealthy(it, at))
    };
    verdicts.count(
        Situation::UnhealthyInBackup,
        wish.app.on_return.is_some() && scene.hub.restored_from.is_some_and(was_unhealthy),
    );
    let hangs = |cluster: &Cluster| {
        let job = view::object(
            scene.fleet.server(cluster),
            "jobs.batch",
            wish.name,
            "migrate",
        );
        job.is_some_and(|it| wish.is_missing(image_of(&it)))
    };
    verdicts.count(
        Situation::HookHangs,
        wish.has(Feature::Hooks) && wish.members.keys().any(hangs),
    );
}

/// Counts the states in which a cluster has objects that its binding has not delivered.
pub(super) fn count_former_objects(scene: &Scene<'_>, verdicts: &mut Verdicts) {
    let name = scene.wish.name;
    for cluster in scene.wish.members.keys() {
        let server = scene.fleet.server(cluster);
        let has_mark = |resource, key: &str| {
            view::object(server, resource, name, "app")
                .is_some_and(|it| it["metadata"]["annotations"][key].is_string())
        };
        let Some(binding) = scene.binding(cluster) else {
            continue;
        };
        verdicts.count(
            Situation::ClaimOfUnusedBinding,
            binding.snapshot().is_empty()
                && has_mark("persistentvolumeclaims", "windlass.dev/released"),
        );
        verdicts.count(
            Situation::LeftoverOfReleasedCopy,
            scene.authored.content.config.is_none()
                && has_mark("configmaps", "windlass.dev/released"),
        );
        verdicts.count(
            Situation::EnvelopeOfFormerAgent,
            scene.fleet.delivery(cluster) != Delivery::KubeFleet
                && view::applied_works(server, name)
                    .any(|it| view::name_of(&it).contains("-work-envelope-")),
        );
    }
}

/// Whether a request has failed between the creation and the start of the run that takes over from this one.
fn was_successor_delayed(past: Past<'_>, run: &Run) -> bool {
    let next = past.last_run().filter(|it| it.uid != run.uid);
    next.is_some_and(|next| {
        let is_start = |event: &Event| matches!(event, Event::Run(it) if it.uid == next.uid && it.phase != Phase::Created);
        past.events_since(past.created(next))
            .take_while(|it| !is_start(it))
            .any(|it| *it == Event::Trouble(HUB))
    })
}

pub(super) fn count_event(wish: &Wish, past: Past<'_>, event: &Event, verdicts: &mut Verdicts) {
    let is_paused = || {
        let mut events = past.all().map(|it| &it.event);
        events.rfind(|it| matches!(it, Event::Paused(_))) == Some(&Event::Paused(true))
    };
    let open = || past.last_run().filter(|it| !it.phase.is_over());
    let is_updated = |cluster| {
        open().is_some_and(|run| past.changes_by(run).any(|(_, it)| it.cluster == cluster))
    };
    match event {
        Event::RollbackAsked(true) => {
            verdicts.count(Situation::RolledBackAfterRebuild, past.has(&Event::Rebuilt));
        }
        Event::Accepted(_) => {
            let is_open = |uid: &&str| {
                past.run(uid)
                    .next_back()
                    .is_some_and(|(_, it)| !it.phase.is_over())
            };
            let runs = BTreeSet::from_iter(past.runs().map(|(_, it)| &*it.uid).filter(is_open));
            verdicts.count(Situation::AcceptedBesideOpenRuns, runs.len() > 1);
        }
        Event::Published(_) => {
            verdicts.count(
                Situation::FixDuringRollback,
                open().is_some_and(Run::is_going_back),
            );
            verdicts.count(Situation::PublishedWhilePaused, is_paused());
            verdicts.count(
                Situation::PublishedWhileStopped,
                open().is_some_and(|it| it.is_stopped),
            );
        }
        Event::Reverted { .. } => {
            let mut all = past.assignments();
            verdicts.count(
                Situation::RevertDuringMove,
                all.any(|(_, it)| it.replaces.is_some()),
            );
        }
        Event::Deselected(cluster) => {
            verdicts.count(Situation::UpdatedClustersDeselected, is_updated(*cluster));
        }
        Event::Reselected(cluster) => {
            let is_down = past.failures(cluster, Time::MAX) == [Some(Failure::Down)];
            verdicts.count(Situation::UnhealthyClusterNamedAgain, is_down);
        }
        Event::MemberRestored(cluster) => {
            verdicts.count(
                Situation::RestoredMemberMeasured,
                wish.app.has_checks() && is_updated(*cluster),
            );
        }
        Event::NameTaken(cluster) => {
            verdicts.count(Situation::NameTaken, true);
            verdicts.count(Situation::NameTakenDuringRun, is_updated(*cluster));
        }
        Event::RestoredUnnoticed => verdicts.count(Situation::RestoreUnnoticed, true),
        Event::Replaced => verdicts.count(Situation::SyncedWhilePaused, is_paused()),
        Event::FailedOver(cluster, false) => {
            verdicts.count(Situation::RecoveredDuringRun, is_updated(*cluster));
        }
        Event::Dismissed(cluster) => {
            verdicts.count(
                Situation::ReplacedClusterDismissed,
                past.has(&Event::FailedOver(cluster, true)),
            );
            verdicts.count(Situation::UpdatedClusterDismissed, is_updated(*cluster));
            verdicts.count(
                Situation::DismissedAfterFailedRun,
                past.last_run().is_some_and(|it| it.phase == Phase::Failed),
            );
        }
        Event::Failure(cluster, Some(Failure::Pods | Failure::Nodes)) => {
            verdicts.count(Situation::CanaryCrashed, is_updated(*cluster));
        }
        Event::Run(run) => {
            let is_install = past
                .changes_by(run)
                .any(|(_, it)| it.before.is_some_and(|it| it.image == 0));
            verdicts.count(
                Situation::RollbackWithoutWorkload,
                is_install && run.phase == Phase::Failed,
            );
            let mut turns = run.clusters.iter();
            let is_taken_over =
                turns.any(|(cluster, turn)| turn.stage != wish.members[cluster].stage);
            verdicts.count(Situation::StageTakenOver, is_taken_over);
            let is_ahead = past.all().any(|it| match it.event {
                Event::Forgotten(of, version) => run
                    .clusters
                    .get(of)
                    .is_some_and(|it| it.version.image < version.image),
                _ => false,
            });
            verdicts.count(
                Situation::ForgottenVersionMeasured,
                is_ahead && wish.app.has_checks(),
            );
            let is_first = past
                .runs()
                .all(|(_, it)| it.uid == run.uid && !it.phase.is_over());
            verdicts.count(
                Situation::FirstRunDeleted,
                is_first && run.phase == Phase::Deleted,
            );
            verdicts.count(
                Situation::SuccessorUninitialized,
                run.phase == Phase::Abandoned && was_successor_delayed(past, run),
            );
        }
        _ => {}
    }
}
