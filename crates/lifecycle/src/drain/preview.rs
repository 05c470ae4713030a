//! Says what a drain does, before it does it.

use windlass_api::decisions::Pause;
use windlass_api::health::{Cause, unhealthy_state};
use windlass_api::member::MemberCluster;
use windlass_frontend::suggest;
use windlass_views::table::line;

use super::DrainOptions;
use super::survey::{BudgetEffect, DrainPlan, PlacementToDrain};
use crate::data::{self, section};

/// All that `--dry-run` prints.
pub(crate) fn dry_run(plan: &DrainPlan, member: &MemberCluster, options: &DrainOptions) -> String {
    let cluster = &options.name;
    let evicted = Vec::from_iter(plan.items.iter().filter(|it| it.evict));
    let removed = plan.items.iter().filter(|it| !it.evict);
    let stays = plan.remaining.iter().map(|it| it.describe(options));
    let mut parts = vec![
        describe_data(&evicted, member),
        section(
            &format!("It would cordon {cluster}, and evict:"),
            evicted.iter().map(|it| with_notes(it)),
        ),
        section(
            "Already being removed:",
            removed.map(|it| it.placement.clone()),
        ),
        section("These would stay:", stays),
    ];
    if evicted.is_empty() {
        parts[0] = format!("The drain would cordon {cluster}, and evict nothing.\n");
    } else if !evicted
        .iter()
        .filter_map(|it| it.data.as_ref())
        .any(|it| it.is_deleted)
    {
        parts[0] += &format!("The drain would delete no data on {cluster}.\n");
    }
    if plan.would_fail(options) {
        parts.push(
            "The drain would evict what it can, and then fail because of what stays.\n".to_owned(),
        );
    }
    parts.extend(waits_for_cluster(member, cluster));
    parts.push(match Pause::of(member) {
        Some(pause) if pause.agent_protocol.is_some() => {
            line(&format!(
                "Nothing is removed while {}",
                pause.explain(cluster)
            )) + "\n"
        }
        Some(pause) => {
            line(&format!(
                "{cluster} is {pause}, but that doesn't hold a drain back."
            )) + "\n"
        }
        None => pause_hint(cluster),
    });
    parts.concat() + "This was a dry run, so nothing was changed."
}

/// What the real drain says before it evicts `new`: their data, and what keeps it from finishing.
pub(crate) fn announcement(
    plan: &DrainPlan,
    new: &[&PlacementToDrain],
    member: &MemberCluster,
    options: &DrainOptions,
) -> String {
    let cluster = &options.name;
    let blocking = plan.remaining.iter().filter(|it| !it.is_ignored(options));
    let waiting = new
        .iter()
        .filter(|it| it.budget >= BudgetEffect::AllowsNone);
    let data = describe_data(new, member);
    let hint = if data.is_empty() {
        String::new()
    } else {
        pause_hint(cluster)
    };
    [
        section(
            &format!(
                "These can't leave {cluster}, so the drain evicts the others, and then fails:"
            ),
            blocking.map(|it| it.describe(options)),
        ),
        section("These evictions wait:", waiting.map(|it| with_notes(it))),
        data,
        hint,
    ]
    .concat()
}

fn describe_data(items: &[&PlacementToDrain], member: &MemberCluster) -> String {
    data::describe(
        &Vec::from_iter(items.iter().filter_map(|it| it.data.as_ref())),
        member,
    )
}

fn with_notes(item: &PlacementToDrain) -> String {
    let budget = match item.budget {
        BudgetEffect::None => None,
        BudgetEffect::Limits => Some("when its disruption budget allows it"),
        BudgetEffect::AllowsNone => Some(
            "its disruption budget allows no eviction, so the drain waits until you change that",
        ),
        BudgetEffect::Unusable => Some(
            "its disruption budget doesn't fit its policy, and blocks evictions until you correct it",
        ),
    };
    let shared = item.shared.iter().filter_map(|it| {
        Some(format!(
            "{} stays, because {} has objects in it",
            it.container.as_ref()?,
            it.user
        ))
    });
    let returns = item
        .tolerates
        .then_some("it tolerates the cordon, so it may return");
    let notes = budget
        .into_iter()
        .chain(returns)
        .map(str::to_owned)
        .chain(shared);
    match Vec::from_iter(notes).join("; ") {
        notes if notes.is_empty() => item.placement.clone(),
        notes => format!("{}: {notes}", item.placement),
    }
}

fn waits_for_cluster(member: &MemberCluster, cluster: &str) -> Option<String> {
    let since = unhealthy_state(member)
        .filter(|it| it.cause == Cause::Unreachable)?
        .since;
    Some(format!(
        "{cluster} has been unreachable since {since}. Nothing is deleted there until it answers.\n"
    ))
}

fn pause_hint(cluster: &str) -> String {
    format!(
        "For maintenance, you can stop updates and delete nothing: windlass pause cluster/{cluster}{}\n",
        suggest::flags()
    )
}
