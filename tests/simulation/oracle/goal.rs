//! What an app still lacks of the state that users have asked for. The ending goes on until that is nothing.

use serde_json::Value;
use windlass_simulator::text;

use super::objects::Part;
use super::rest::has_latest;
use super::view::{self, Bound, condition, find, items};
use super::watched::Memory;
use super::{STRANGER, Scene};
use crate::fleet::HUB;
use crate::script::{Feature, OnReturn};

/// Describes how an app differs from its desired state, if it does.
pub(super) fn lack(scene: &Scene<'_>, memory: &Memory) -> Option<String> {
    let (hub, wish) = (scene.fleet.server(HUB), scene.wish);
    let placement = view::placement(hub, wish.name);
    if !wish.is_placed {
        let is_bound = view::all_bindings(scene.fleet, wish.name).next().is_some();
        let status = placement.map(|it| {
            format!(
                "its placement is still there: {}",
                it["status"]["conditions"]
            )
        });
        return status
            .or_else(|| leaked(scene, memory))
            .or(is_bound.then(|| "a binding is still there".to_owned()));
    }
    let Some(placement) = placement else {
        return Some("it has no placement".to_owned());
    };
    let why = unfinished(scene, &placement)
        .or_else(|| misplaced(scene, memory))
        .or_else(|| leaked(scene, memory))?;
    let ours = items(&placement["status"]["conditions"])
        .filter(|it| !text(it, "/type").contains("ResourcePlacement"));
    let messages = Vec::from_iter(
        ours.map(|it| text(it, "/message"))
            .filter(|it| !it.is_empty()),
    );
    Some(format!("{why}; {messages:?}"))
}

/// An object on a cluster without a binding, unless the hub has forgotten it. Nobody cleans up after the hub.
fn leaked(scene: &Scene<'_>, memory: &Memory) -> Option<String> {
    let wish = scene.wish;
    let mut clusters = wish.members.keys().filter(|it| scene.binding(it).is_none());
    clusters.find_map(|cluster| {
        let may_stay = |part| memory.objects.may_stay(&memory.departures, cluster, part);
        let has = |part| memory.objects.seen.contains_key(&(*cluster, part));
        // Data stays, and so does a Namespace for what is in it.
        let claim = memory.objects.seen.get(&(*cluster, Part::Claim));
        let is_data = claim.is_some_and(|it| it.bound.is_some());
        let namespace = memory.objects.seen.get(&(*cluster, Part::Namespace));
        let holds_more = [Part::Workload, Part::Config, Part::Claim]
            .into_iter()
            .any(has)
            || view::object(
                scene.fleet.server(cluster),
                "configmaps",
                wish.name,
                STRANGER,
            )
            .is_some()
            || namespace.is_some_and(|it| it.was_hidden) && wish.has(Feature::Claim);
        let parts = [
            (Part::Workload, false),
            (Part::Config, false),
            (Part::Packed, false),
            (Part::Claim, is_data),
            (Part::Namespace, holds_more),
        ];
        let (part, _) = parts
            .into_iter()
            .find(|(part, waits)| !waits && !may_stay(*part))?;
        Some(format!("its {part:?} is still on {cluster}"))
    })
}

/// Whether a failover may leave both copies.
fn keeps_both(scene: &Scene<'_>) -> bool {
    scene.wish.app.on_return == Some(OnReturn::Both) || scene.wish.has(Feature::Claim)
}

fn has_unexplained_surplus(scene: &Scene<'_>, placement: &Value) -> bool {
    let is_home = |it: &&Bound| it.is_selected() && it.says_it_replaces().is_none();
    scene.bindings.iter().filter(is_home).count() > scene.wish.copies()
        && !placement["status"].to_string().contains("to remove a copy")
}

fn unfinished(scene: &Scene<'_>, placement: &Value) -> Option<String> {
    let (hub, app) = (scene.fleet.server(HUB), scene.wish.name);
    let latest = view::latest_snapshots(hub, app).len();
    let moves = |it: &Bound| it.is_leaving() || it.is_failed_over();
    Some(if let Some(run) = view::open_run(hub, app) {
        format!(
            "run {} does not end: {}",
            view::name_of(&run),
            find(&run["status"], "Progressing")
        )
    } else if !view::is_ready(placement) {
        "it is not ready".to_owned()
    } else if !keeps_both(scene) && scene.bindings.iter().any(moves) {
        "a move does not end".to_owned()
    } else if !condition(&placement["status"], "Rebalance").is_empty() && !keeps_both(scene) {
        "a rebalance does not end".to_owned()
    } else if has_unexplained_surplus(scene, placement) {
        "it has too many copies, and the status names no step".to_owned()
    } else if latest != 1 {
        format!("{latest} snapshots are the latest")
    } else {
        return None;
    })
}

fn misplaced(scene: &Scene<'_>, memory: &Memory) -> Option<String> {
    let (wish, bindings, homes) = (scene.wish, scene.bindings, memory.availability.homes());
    let differs = |it: &&Bound| {
        let replicas = if wish.is_divided() {
            it.count()
        } else {
            wish.total
        };
        !has_latest(scene, it.cluster) || scene.copies[it.cluster].replicas != replicas
    };
    let is_eligible = |it: &Bound| wish.eligible().contains(&it.cluster);
    let clusters = Vec::from_iter(bindings.iter().map(|it| it.cluster));
    Some(
        if bindings.len() < wish.copies()
            || bindings.len() > wish.copies() && !keeps_both(scene)
            || !bindings.iter().all(is_eligible)
        {
            format!(
                "it is on {clusters:?}, not on {} of {:?}",
                wish.copies(),
                wish.eligible()
            )
        } else if !homes.iter().all(|it| clusters.contains(it)) {
            format!("it has not returned to {homes:?}")
        } else if wish.is_divided() && bindings.iter().map(Bound::count).sum::<u64>() != wish.total
        {
            format!("its sum is not {}", wish.total)
        } else {
            let cluster = bindings.iter().find(differs)?.cluster;
            format!("{cluster} has {:?}", scene.copies.get(cluster))
        },
    )
}
