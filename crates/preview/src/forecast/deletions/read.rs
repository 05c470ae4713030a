//! Reads the versions that clusters have, and what other placements want there.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::join_all;
use kube::{Api, Client};
use windlass_api::placement::ResourceSelectorTerm;
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{ObjectKey, PLACEMENT_GROUP};
use windlass_cluster::cache::once;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_cluster::{ApiError, clock};
use windlass_hub::caches::scoped::api_in;
use windlass_objects::manifest::ManifestId;
use windlass_plan::render;
use windlass_plan::selection::proposed::ProposedObjects;

use super::super::HubState;
use super::super::live::{self, Proposal};
use super::super::stored::read_snapshot_content;
use super::changes::{ObjectChangeGroup, change_warnings, group_clusters_by_changes};
use super::dropped::{
    DropDetectionInputs, RolloutEndState, find_dropped_objects, has_delivered, reports_diff,
    snapshots_on_cluster,
};
use super::{Deletions, Manifests, OtherPlacement, decide_deletions};
use crate::forecast::UserReadScope;

/// Other placements that are read at the same time.
const AT_ONCE: usize = 8;
/// How many names a warning lists.
const NAMED: usize = 5;

/// Finds out what the change deletes. `proposed` are other placements that would be applied with it. They replace the
/// existing ones of the same names. If the placement drops nothing, this reads no other placement.
///
/// # Errors
/// The hub did not answer. What the user may not read causes a warning.
pub async fn read(
    client: &Client,
    live: Arc<HubState>,
    proposed: Vec<Proposal>,
) -> Result<Deletions, ApiError> {
    let earlier = read_drop_inputs(client, &live).await?;
    let state = Arc::clone(&live);
    let ((losses, unknown), mut warnings) = run_blocking(move || {
        (
            find_dropped_objects(&state, &earlier),
            change_warnings(&state, &earlier),
        )
    })
    .await?;
    if !unknown.is_empty() {
        warnings.push(format!(
            "can't read the version that runs on {}, so objects may be deleted there that this preview does not list",
            format_names(&unknown)
        ));
    }
    let dropped = losses.iter().flat_map(|loss| &loss.dropped);
    let ids: BTreeSet<&ManifestId> = dropped.map(|dropped| &dropped.manifest.id).collect();
    let (others, unread) = match ids.is_empty() {
        true => Default::default(),
        false => read_other_placements(client, &live, proposed, &ids).await?,
    };
    if !unread.is_empty() {
        warnings.push(format!(
            "can't find out what other placements want ({}), so this preview may list objects as deleted that stay",
            format_names(&unread)
        ));
    }
    let objects =
        run_blocking(move || decide_deletions(&live.picture.placement, &losses, &others)).await?;
    Ok(Deletions { objects, warnings })
}

/// The changes on the selected clusters. Those whose version the user can't read are left out.
///
/// # Errors
/// The hub did not answer.
pub async fn read_changes(
    client: &Client,
    live: Arc<HubState>,
) -> Result<Vec<ObjectChangeGroup>, ApiError> {
    let earlier = read_drop_inputs(client, &live).await?;
    run_blocking(move || group_clusters_by_changes(&live, &earlier)).await
}

/// Runs a computation on a blocking thread, because rendering for a large fleet takes seconds.
async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, ApiError> {
    let result = clock::spawn_blocking("deletions", work).await;
    result.map_err(|error| ApiError::transient(error.to_string()))
}

fn format_names(names: &BTreeSet<impl Display>) -> String {
    windlass_api::text::some_of(names, NAMED)
}

async fn read_drop_inputs(
    client: &Client,
    live: &HubState,
) -> Result<DropDetectionInputs, ApiError> {
    let observed = &live.picture;
    let bindings = observed.bindings.iter().filter(|b| has_delivered(b));
    let mut names: BTreeSet<&String> = bindings.flat_map(|b| snapshots_on_cluster(b)).collect();
    let latest = observed.groups.newest();
    if live.selection.is_err() && !names.is_empty() {
        names.extend(latest.iter().map(|latest| &latest.name));
    }
    let unchanged = latest
        .as_ref()
        .filter(|latest| live.selection.is_ok() && latest.hash == observed.hash.to_string());
    let mut contents = BTreeMap::new();
    for name in names {
        let is_selection = unchanged.as_ref().is_some_and(|known| known.name == *name);
        let group = observed.groups.by_name(name);
        if let Some((index, group)) =
            group.filter(|(_, group)| group.is_complete() && !is_selection)
        {
            let content = none_if_refused_or_missing(
                read_snapshot_content(client, live, index, group).await,
            )?;
            contents.extend(content.map(|content| (name.clone(), content)));
        }
    }
    let found = match observed.kept {
        Some(_) => Some(read_selected_manifests(client, live).await?),
        None => None,
    };
    Ok(DropDetectionInputs { contents, found })
}

/// The objects that the selectors find, without those that protection keeps.
async fn read_selected_manifests(client: &Client, live: &HubState) -> Result<Manifests, ApiError> {
    let (observed, filter) = (&live.picture, live.filter.clone());
    let key = observed.key();
    let found =
        live::select_resources(client, &key, &observed.placement, filter, &observed.groups).await;
    let found = found.map_err(|error| ApiError::transient(error.to_string()))?;
    let objects = found
        .found
        .manifests
        .iter()
        .map(|m| m.object.clone())
        .collect();
    Ok(render::open(objects, &[], &live.filter).manifests)
}

/// The placements that may want one of these objects, and those that can't be read.
pub(super) async fn read_other_placements(
    client: &Client,
    live: &HubState,
    proposed: Vec<Proposal>,
    ids: &BTreeSet<&ManifestId>,
) -> Result<(Vec<OtherPlacement>, BTreeSet<String>), ApiError> {
    let mut unread = BTreeSet::new();
    let mut all = list_placements(client, live, &mut unread).await?;
    all.extend(
        proposed
            .into_iter()
            .map(|p| (ObjectKey::of(&p.placement), p)),
    );
    all.remove(&live.picture.key());
    all.retain(|_, other| ids.iter().any(|id| may_reference(&other.placement, id)));
    let mut others = Vec::new();
    while !all.is_empty() {
        let batch = std::iter::from_fn(|| all.pop_first()).take(AT_ONCE);
        let (keys, reads): (Vec<_>, Vec<_>) = batch
            .map(|(key, proposal)| (key, desired_objects_by_cluster(client, proposal).boxed()))
            .unzip();
        for (key, wanted) in keys.into_iter().zip(join_all(reads).await) {
            match wanted? {
                Some(wanted) => others.push(OtherPlacement { key, wanted }),
                None => drop(unread.insert(key.to_string())),
            }
        }
    }
    Ok((others, unread))
}

/// The placements of both scopes. A user who may not list all ResourcePlacements gets those in the namespace of the
/// previewed one.
async fn list_placements(
    client: &Client,
    live: &HubState,
    unread: &mut BTreeSet<String>,
) -> Result<BTreeMap<ObjectKey, Proposal>, ApiError> {
    let namespace = live.picture.key().namespace;
    let mut all: Vec<Placement> = Vec::new();
    for scope in Scope::BOTH {
        let api = Api::all_with(client.clone(), &scope);
        let mut listed = none_if_refused_or_missing(once::list(&api, None).await)?;
        if listed.is_none() && scope == Scope::Namespaced && !namespace.is_empty() {
            listed = none_if_refused_or_missing(
                once::list(&api_in(client.clone(), &namespace), None).await,
            )?;
        }
        match (listed, scope) {
            (Some(listed), _) => {
                all.extend(listed.objects);
                unread.extend(listed.unreadable.iter().map(|other| other.key.to_string()));
            }
            (None, Scope::Cluster) => drop(unread.insert("ClusterResourcePlacements".to_owned())),
            (None, Scope::Namespaced) => drop(unread.insert("ResourcePlacements".to_owned())),
        }
    }
    // The files say nothing about the objects of other placements.
    let filter = live.filter.clone().with_proposed(ProposedObjects {
        prunes: false,
        ..live.filter.proposed().clone()
    });
    let proposal = |placement: Placement| {
        let proposal = Proposal {
            placement,
            exists: true,
            filter: filter.clone(),
        };
        (ObjectKey::of(&proposal.placement), proposal)
    };
    Ok(all.into_iter().map(proposal).collect())
}

/// The objects that a placement wants on each cluster; `None` if they are unknown.
async fn desired_objects_by_cluster(
    client: &Client,
    proposal: Proposal,
) -> Result<Option<BTreeMap<String, Manifests>>, ApiError> {
    let Some(state) =
        none_if_refused_or_missing(live::read(client, proposal, UserReadScope::Fleet).await)?
    else {
        return Ok(None);
    };
    if reports_diff(&state) {
        return Ok(Some(BTreeMap::new()));
    }
    run_blocking(move || {
        let targets = RolloutEndState::of(&state)?.targets.into_iter();
        let rendered = targets.filter_map(|(cluster, target)| Some((cluster, target.ok()?)));
        Some(rendered.collect())
    })
    .await
}

/// Whether a placement may want an object, or something in it. This saves reading the selections of all placements.
pub(super) fn may_reference(placement: &Placement, id: &ManifestId) -> bool {
    let namespace = match id.kind.as_str() {
        "Namespace" => Some(&id.name),
        _ => id.namespace.as_ref(),
    };
    let has_instances = id.kind == "CustomResourceDefinition";
    let may_match = |term: &ResourceSelectorTerm| {
        let name = term.name.as_ref().filter(|name| !name.is_empty());
        match term.kind.as_str() {
            _ if term.group == PLACEMENT_GROUP => true,
            "Namespace" => namespace.is_some() && (name.is_none() || name == namespace),
            kind => kind == id.kind && name.is_none_or(|name| *name == id.name),
        }
    };
    let selects = match &placement.metadata.namespace {
        Some(own) if !own.is_empty() => namespace == Some(own),
        _ => placement.spec.resource_selectors.iter().any(may_match),
    };
    placement.metadata.deletion_timestamp.is_none() && (selects || has_instances)
}
