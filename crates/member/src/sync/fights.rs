//! Delays the revert of a change that somebody repeats, and reports the fight ([`crate::watch::reverts`]).

use kube::ResourceExt;
use windlass_api::conditions::ManifestReason;
use windlass_api::registry::keys;
use windlass_cluster::clock;

use crate::rules::disputes::Dispute;
use crate::sync::facts::SyncContext;
use crate::sync::item::{ItemAction, PreApplyState, SyncItem};
use crate::watch::reverts::{Fight, FightRecord, Interference, Reverts};

/// The most bytes of fights in an AppliedWork. All its annotations must fit into 256 KiB.
const MAX_RECORDED: usize = 64 << 10;

/// Continues the fights in the AppliedWork. Otherwise, a restart would make the cluster `Ready` for some rounds.
pub(crate) fn resume_fights(reverts: &Reverts, facts: &SyncContext) {
    let text = facts.work.annotations().get(keys::FIGHTS);
    let records = text.and_then(|it| serde_json::from_str::<Vec<FightRecord>>(it).ok());
    for record in records.into_iter().flatten() {
        reverts.resume(record, clock::monotonic());
    }
}

/// The annotation for [`resume_fights`]; none without a fight.
pub(crate) fn fights_annotation(items: &[SyncItem<'_>]) -> Option<String> {
    let (mut texts, mut size) = (Vec::new(), 0);
    for record in items
        .iter()
        .filter_map(|it| Some(it.fight.as_ref()?.record(it.id())))
    {
        let text = serde_json::to_string(&record).ok()?;
        if size + text.len() <= MAX_RECORDED {
            size += text.len();
            texts.push(text);
        }
    }
    (size > 0).then(|| format!("[{}]", texts.join(",")))
}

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
            None => {
                fight.rules != item.ignored.rules_digest()
                    || fields.are_dropped_by(item.effective_manifest())
            }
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
