//! Delays the revert of a change that somebody repeats, and reports the fight ([`crate::watch::reverts`]).

use windlass_api::conditions::ManifestReason;
use windlass_cluster::clock;

use crate::rules::disputes::Dispute;
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, PreApplyState, SyncItem};
use crate::watch::reverts::{Fight, Interference, Reverts};

/// Gives an item the fight of an earlier sync, unless a new manifest or a new ignore rule has settled it.
pub(crate) fn recall_fight(reverts: &Reverts, facts: &SyncContext, item: &mut SyncItem<'_>) {
    let ongoing = reverts.ongoing(item.id(), clock::monotonic());
    item.fight = ongoing.filter(|it| it.fight.work == facts.work_name());
    if item
        .fight
        .as_ref()
        .is_some_and(|it| is_settled(&it.fight, item))
    {
        reverts.forget(item.id());
        item.fight = None;
    }
}

fn is_settled(fight: &Fight, item: &SyncItem<'_>) -> bool {
    match &fight.dispute {
        Dispute::Fields(fields) if fight.content != item.digest() => match &fields.theirs {
            Some(theirs) => !fields.are_set_by(&item.manifest_with_live_values(theirs), theirs),
            None => fight.rules != item.ignored.rules_digest(),
        },
        _ => false,
    }
}

/// Schedules an apply. Only a revert may have to wait.
pub(crate) fn schedule_apply(
    reverts: &Reverts,
    facts: &SyncContext,
    item: &mut SyncItem<'_>,
    basis: PreApplyState,
) {
    if !basis.put_back {
        item.todo = ItemAction::Apply(basis);
        return;
    }
    let what = match item.live {
        Some(_) => Interference::Edit,
        None => Interference::Deletion,
    };
    let turn = reverts.take_turn(item.id(), what, clock::monotonic(), || {
        describe(item, facts)
    });
    item.fight = turn.fight;
    match (turn.pause, what) {
        (None, _) => item.todo = ItemAction::Apply(basis),
        (pause, Interference::Edit) => (item.todo, item.retry) = (ItemAction::Nothing, pause),
        (pause, Interference::Deletion) => {
            let message = "it was deleted on the cluster; it will be recreated".to_owned();
            item.skip_with_problem(ManifestReason::PreparingToProcess, message, pause);
        }
    }
}

fn describe(item: &SyncItem<'_>, facts: &SyncContext) -> Fight {
    let live = item.live.as_ref();
    let compared = item.differences().map(|it| &**it);
    Fight {
        work: facts.work_name().to_owned(),
        dispute: live.map_or(Dispute::Deletion, |live| {
            Dispute::of(&item.manifest_with_live_values(live), live, compared)
        }),
        content: item.digest(),
        rules: item.ignored.rules_digest(),
        generation: live.and_then(|it| it.metadata.generation).unwrap_or(0),
    }
}
