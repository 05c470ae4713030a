//! The chart versions that the clusters of an Addon run.

use std::collections::BTreeMap;

use crate::addons::wording::PlacementSubject;
use kube::ResourceExt;
use windlass_addons::placed::{Placed, Why};
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::ObjectKey;
use windlass_api::addon::placed::RunningChart;
use windlass_api::addon::{Addon, AddonStatus};
use windlass_api::conditions::RunCondition;
use windlass_api::placement::VersionStatus;
use windlass_api::registry::{keys, reasons};
use windlass_api::scoped::Placement;
use windlass_status::decisions::rollback_condition;

use crate::caches::addons::addon_placement_name;
use crate::world::World;

/// Updates the fields about what runs. They have no counts, so a rollout changes them only at its start and its end.
pub(in crate::addons) fn update_running_charts(
    world: &World,
    addon: &Addon,
    status: &mut AddonStatus,
) {
    let key = ObjectKey::cluster(addon_placement_name(addon));
    let placement = world.placements.get(&key);
    let groups = world.groups_of(&key);
    let renders = groups.iter().filter_map(|(index, group)| {
        let renders = group
            .master
            .as_ref()?
            .annotations()
            .get(keys::ADDON_RENDERS);
        Some((*index, renders.map_or("", String::as_str)))
    });
    let mut by_index = BTreeMap::new();
    by_index.extend(renders);
    status.running = running_charts(
        &addon.name_any(),
        placement.as_ref().map_or(&[], |it| it.versions()),
        &by_index,
        &status.running,
    );
    status.running_version = describe(&status.running);
}

/// `renders` has the annotation of each snapshot that lists the renders in it.
fn running_charts(
    addon: &str,
    versions: &[VersionStatus],
    renders: &BTreeMap<u64, &str>,
    before: &[RunningChart],
) -> Vec<RunningChart> {
    // A placement can have several Addons, and may have had none.
    let has_addon = |version: &&VersionStatus| {
        renders
            .get(&version.index)
            .is_none_or(|all| all.split(',').any(|it| it.split('=').next() == Some(addon)))
    };
    let running = versions
        .iter()
        .filter(|it| it.clusters + it.remaining > 0)
        .filter(has_addon);
    let chart = |it: &VersionStatus| {
        let known = || {
            before
                .iter()
                .find(|known| known.index == it.index)?
                .version
                .as_deref()
        };
        RunningChart {
            index: it.index,
            version: it
                .name
                .chart_version_of(addon)
                .or_else(known)
                .map(str::to_owned),
        }
    };
    running.map(chart).collect()
}

fn describe(running: &[RunningChart]) -> Option<String> {
    let mut names = Vec::new();
    for chart in running {
        let name = chart
            .version
            .clone()
            .unwrap_or_else(|| format!("version {}", chart.index));
        if !names.contains(&name) {
            names.push(name);
        }
    }
    (!names.is_empty()).then(|| names.join(", "))
}

/// The state while a user's rollback takes the snapshot with this index from the clusters, and afterwards.
pub(super) fn rollback_state(placement: &Placement, index: u64) -> Option<Placed> {
    let rollback = placement.rollback().filter(|it| it.index.is_some())?;
    rollback.undoes.as_ref().filter(|it| it.index == index)?;
    let (condition, ready) = (
        rollback_condition(placement)?,
        Readiness::reported(placement),
    );
    if ready.as_ref().is_some_and(|it| it.state == State::Ready) {
        return None;
    }
    let is_failure = condition.reason == reasons::ROLLBACK_FAILED;
    let detail = ready
        .as_ref()
        .filter(|_| !is_failure)
        .map_or(&condition.message, |it| &it.message);
    let message = PlacementSubject::of(placement).quote(detail);
    let rolled_back = RunCondition::RolledBack.as_str();
    Some(match &*condition.reason {
        reasons::ON_LATEST_VERSION => return None,
        reasons::ROLLBACK_FAILED => Placed::Refused(Why::new(reasons::ROLLBACK_FAILED, message)),
        // The spec doesn't run, and won't until somebody acts.
        reason if reason == rolled_back => Placed::Refused(Why::new(rolled_back, message)),
        _ => Placed::Waits(Why::new(reasons::ROLLING_BACK, message)),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_version_is_what_clusters_run() {
        let version = |index: u64, chart: Option<&str>, clusters: u32| json!({"index": index, "chartVersion": chart, "clusters": clusters, "started": 0});
        let (old, new) = (Some("1.0.0"), Some("1.1.0"));
        let remaining =
            json!({"index": 0, "chartVersion": old, "clusters": 0, "started": 0, "remaining": 1});
        let renders =
            BTreeMap::from([(0, "dns=a"), (1, "dns=b,web=c"), (2, "web=c"), (3, "dns=d")]);
        let before = [RunningChart {
            index: 3,
            version: Some("0.9.0".to_owned()),
        }];
        for (what, versions, expected) in [
            ("no cluster has it yet", json!([version(0, old, 0)]), None),
            (
                "rolled back",
                json!([version(0, old, 5), version(1, new, 0)]),
                old,
            ),
            (
                "a rollout",
                json!([version(0, old, 3), version(1, new, 2)]),
                Some("1.0.0, 1.1.0"),
            ),
            (
                "only values differ",
                json!([version(0, old, 3), version(1, old, 2)]),
                old,
            ),
            (
                "old Pods remain",
                json!([remaining, version(1, new, 1)]),
                Some("1.0.0, 1.1.0"),
            ),
            (
                "a shared placement",
                json!([version(1, Some("dns 1.1.0, web 7"), 1)]),
                new,
            ),
            (
                "only the other Addon",
                json!([version(2, Some("7"), 1)]),
                None,
            ),
            (
                "an earlier release",
                json!([version(0, None, 1)]),
                Some("version 0"),
            ),
            (
                "known from before",
                json!([version(3, None, 1)]),
                Some("0.9.0"),
            ),
        ] {
            let versions: Vec<VersionStatus> = serde_json::from_value(versions).unwrap();
            let running = running_charts("dns", &versions, &renders, &before);
            assert_eq!(describe(&running).as_deref(), expected, "{what}");
        }
    }
}
