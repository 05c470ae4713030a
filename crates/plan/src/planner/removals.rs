//! The clusters from which a placement is being removed, or will be. A status has entries only for selected clusters,
//! so its condition Scheduled names these.

use std::collections::{BTreeMap, BTreeSet};

use kube_core::ResourceExt;
use windlass_api::decisions::Pause;
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;
use windlass_api::text;
use windlass_api::work::RemovalMode;
use windlass_status::runs::{emptied_clusters, has_started_rollback};

use super::observed_state::ObservedState;
use super::protection::protects_all;
use super::waiting::wait_reason;
use crate::removal::{self, Fate, is_selected};

/// For how many clusters a note explains what the removal waits for.
const EXPLAINED: usize = 10;
/// How many further clusters a note names. The length of a condition's message is limited.
const NAMED: usize = 100;
/// Maximum length of one cluster's wait reason, in bytes.
const LONGEST: usize = 600;
const ROOM: &str = "waiting until the rollout strategy allows it";

/// The notes about removals; none if there is no removal.
pub(super) fn removal_messages(observed: &ObservedState) -> Vec<String> {
    let (mut begun, mut planned) = (BTreeMap::new(), BTreeMap::new());
    for binding in bindings_being_removed(observed) {
        let cluster = binding.spec.target_cluster.as_str();
        if binding.metadata.deletion_timestamp.is_some() {
            begun.insert(cluster, removal_progress_message(observed, binding));
        } else if !observed.uses_runs() {
            // Under External, another note names these bindings.
            planned.insert(cluster, why_removal_not_started(observed, cluster));
        }
    }
    [("is being removed", begun), ("will be removed", planned)]
        .into_iter()
        .filter(|(_, waits)| !waits.is_empty())
        .map(|(what, waits)| format!("the placement {what} from {}", format_cluster_waits(&waits)))
        .collect()
}

/// Under External, says which run will empty which deselected clusters; none if no run will empty any.
pub(super) fn removals_by_runs_message(observed: &ObservedState) -> Option<String> {
    if !observed.uses_runs() || protects_all(&observed.placement) {
        return None;
    }
    let waiting = bindings_being_removed(observed)
        .into_iter()
        .filter(|it| it.metadata.deletion_timestamp.is_none());
    let mut left = BTreeSet::from_iter(waiting.map(|it| it.spec.target_cluster.as_str()));
    let paused = Vec::from_iter(
        left.iter()
            .copied()
            .filter(|it| cluster_pause(observed, it).is_some()),
    );
    left.retain(|it| !paused.contains(it));
    let mut sentences = Vec::from_iter(paused.first().map(|first| {
        let (names, advice) = (
            text::some_of(&paused, EXPLAINED),
            cluster_pause(observed, first)
                .unwrap_or_default()
                .advice(first),
        );
        format!("A pause keeps the app on {names}; {advice}")
    }));
    let mut announce = |run: &str, clusters: Vec<&str>| {
        if !clusters.is_empty() {
            let clusters = text::some_of(clusters, EXPLAINED);
            sentences.push(format!("{run} will remove the app from {clusters}"));
        }
    };
    for run in observed
        .runs
        .iter()
        .map(|open| &open.run)
        .filter(|run| !has_started_rollback(run))
    {
        let own = run.status.iter().flat_map(emptied_clusters);
        let own = own.filter(|it| left.remove(it)).collect();
        announce(&format!("Update run {}", run.name_any()), own);
    }
    announce("The next update run", Vec::from_iter(left));
    (!sentences.is_empty()).then(|| sentences.join(". "))
}

/// The bindings whose objects are deleted. If the cluster is selected again, its new binding takes them over.
fn bindings_being_removed(observed: &ObservedState) -> Vec<&Binding> {
    let bindings = observed.bindings.iter().map(|binding| &**binding);
    let (ending, live): (Vec<_>, Vec<_>) = bindings.partition(|binding| !is_selected(binding));
    if ending.is_empty() {
        return ending;
    }
    let selected: BTreeSet<&String> = live.iter().map(|b| &b.spec.target_cluster).collect();
    let members = observed.clusters.iter();
    let members: BTreeMap<_, _> = members
        .filter_map(|member| Some((member.metadata.name.as_ref()?, member)))
        .collect();
    let deletes = |binding: &&Binding| {
        let cluster = &binding.spec.target_cluster;
        let member = members.get(cluster);
        let fate = member.map(|member| removal::fate(member, Some(&observed.placement), binding));
        !binding.spec.resource_snapshot_name.is_empty()
            && !selected.contains(cluster)
            && matches!(
                fate,
                Some(Fate::Removed(RemovalMode::Placement | RemovalMode::Purge))
            )
    };
    ending.into_iter().filter(deletes).collect()
}

/// What a removal that has begun waits for.
fn removal_progress_message(observed: &ObservedState, binding: &Binding) -> String {
    let cluster = &binding.spec.target_cluster;
    match wait_reason(binding) {
        Some(reason) => text::shortened(reason, LONGEST),
        None if observed.unreachable.contains(cluster) => unreachable_message(cluster),
        None => "removing".to_owned(),
    }
}

/// Why a removal has not begun.
fn why_removal_not_started(observed: &ObservedState, cluster: &str) -> String {
    let protection = keys::DELETION_PROTECTION;
    if protects_all(&observed.placement) {
        format!("held by the annotation {protection}")
    } else if let Some(pause) = cluster_pause(observed, cluster) {
        format!("the cluster is {pause}; {}", pause.advice(cluster))
    } else if observed.unreachable.contains(cluster) {
        format!("{ROOM}, and {}", unreachable_message(cluster))
    } else {
        ROOM.to_owned()
    }
}

fn cluster_pause(observed: &ObservedState, cluster: &str) -> Option<Pause> {
    let mut all = observed.clusters.iter();
    Pause::of(&**all.find(|it| it.metadata.name.as_deref() == Some(cluster))?)
}

fn unreachable_message(cluster: &str) -> String {
    format!("waiting for cluster {cluster} to be reachable")
}

fn format_cluster_waits(waits: &BTreeMap<&str, String>) -> String {
    let mut waits: Vec<_> = waits.iter().collect();
    waits.sort_by_cached_key(|(cluster, _)| text::natural(cluster));
    let explained = waits.iter().take(EXPLAINED);
    let explained = explained.map(|(cluster, wait)| format!("{cluster} ({wait})"));
    let named = waits
        .iter()
        .skip(EXPLAINED)
        .take(NAMED)
        .map(|(cluster, _)| cluster);
    let all: Vec<String> = explained.chain(named.map(ToString::to_string)).collect();
    match waits.len() - all.len() {
        0 => all.join(", "),
        more => format!("{} and {more} more", all.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use windlass_api::binding::BindingState;

    use jiff::Timestamp;
    use windlass_api::Time;
    use windlass_api::member::MemberCluster;
    use windlass_api::scoped::Placement;

    use super::*;
    use crate::binding_status::refused::filled;
    use crate::binding_status::report::RemovalWait;

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    fn bound(cluster: &str) -> Binding {
        let mut binding = Binding::default();
        binding.spec.target_cluster = cluster.to_owned();
        binding.spec.resource_snapshot_name = "web-0-snapshot".to_owned();
        binding.spec.state = BindingState::Bound;
        binding
    }

    fn unscheduled(cluster: &str) -> Binding {
        let mut binding = bound(cluster);
        removal::give_up(&mut binding);
        binding
    }

    fn deleted(mut binding: Binding) -> Binding {
        binding.metadata.deletion_timestamp = Some(Time(NOW));
        binding
    }

    fn observed_state(bindings: Vec<Binding>) -> ObservedState {
        let member = |binding: &Binding| {
            let mut member = MemberCluster::default();
            member.metadata.name = Some(binding.spec.target_cluster.clone());
            Arc::new(member)
        };
        ObservedState {
            clusters: bindings.iter().map(member).collect(),
            bindings: bindings.into_iter().map(Arc::new).collect(),
            unreachable: BTreeSet::from(["away".to_owned()]),
            ..ObservedState::of(Arc::new(Placement::new("web", Default::default())), NOW)
        }
    }

    #[test]
    fn removal_notes_name_each_cluster_and_its_wait_reason() {
        let mut blocked = deleted(unscheduled("east"));
        blocked.status = Some(filled(&blocked, None, NOW, |report| {
            report.removing(RemovalWait::Blocked("waiting for Namespace web".to_owned()));
        }));
        let away = deleted(unscheduled("away"));
        let all = vec![blocked, away, unscheduled("west"), bound("north")];
        assert_eq!(
            removal_messages(&observed_state(all)),
            [
                "the placement is being removed from away (waiting for cluster away to be reachable), east (waiting \
                 for Namespace web)",
                "the placement will be removed from west (waiting until the rollout strategy allows it)",
            ]
        );
    }

    #[test]
    fn binding_whose_objects_stay_is_not_reported_as_a_removal() {
        let mut empty = unscheduled("east");
        empty.spec.resource_snapshot_name.clear();
        let selected_again = vec![deleted(unscheduled("east")), bound("east")];
        let mut leaves = observed_state(vec![deleted(unscheduled("east"))]);
        let member = Arc::make_mut(&mut leaves.clusters[0]);
        member.metadata.deletion_timestamp = Some(Time(NOW));
        for (what, observed) in [
            ("selected", observed_state(vec![bound("east")])),
            ("never delivered", observed_state(vec![empty])),
            (
                "deleted by mistake",
                observed_state(vec![deleted(bound("east"))]),
            ),
            ("selected again", observed_state(selected_again)),
            ("leaves without a purge", leaves),
        ] {
            assert_eq!(removal_messages(&observed), [""; 0], "{what}");
        }
    }

    #[test]
    fn removal_note_names_the_protection_annotation() {
        let mut observed = observed_state(vec![unscheduled("east")]);
        let all = (keys::DELETION_PROTECTION.to_owned(), "all".to_owned());
        let placement = Arc::make_mut(&mut observed.placement);
        placement.annotations_mut().extend([all]);
        let note = removal_messages(&observed).concat();
        assert!(note.contains("east (held by the annotation"), "{note}");
    }

    #[test]
    fn removal_note_is_truncated_for_a_large_fleet() {
        let all = (0..200).map(|n| deleted(unscheduled(&format!("c{n:03}"))));
        let note = removal_messages(&observed_state(all.collect())).concat();
        assert!(note.contains("c009 (removing), c010, c011"), "{note}");
        assert!(note.ends_with("c109 and 90 more"), "{note}");
    }
}
