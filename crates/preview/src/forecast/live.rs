//! Reads all inputs for planning one placement from the hub. This module can't write, because it has no writer.

use std::sync::Arc;
use std::time::Duration;

use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use tokio::sync::Notify;
use windlass_api::ObjectKey;
use windlass_api::addon::Addon;
use windlass_api::names::master_snapshot;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_api::status_copy::ClusterResourcePlacementStatus;
use windlass_cluster::error::{none_if_refused, none_if_refused_or_missing};
use windlass_cluster::{ApiError, CacheSet, Discovery, clock};
use windlass_hub::caches::addons::addon_placement_name;
use windlass_hub::caches::overrides::Overrides;
use windlass_hub::caches::runs::fetch_strategy;
use windlass_hub::select::{
    Resources, SelectionCaller, content_awaiting_next_version, previously_selected_objects,
    to_select_error,
};
use windlass_objects::manifest::Manifest;
use windlass_objects::{Placed, placed};
use windlass_plan::identifier::identifier_in;
use windlass_plan::overrides::resolved::{Resolved, placement_key};
use windlass_plan::planner::empty_policy::held_policy_message;
use windlass_plan::planner::observed_state::{HeldEdit, ObservedState};
use windlass_plan::planner::protection::{Protected, is_protected};
use windlass_plan::planner::reader;
use windlass_plan::planner::runs::named_index;
use windlass_plan::planner::runs::overrides_for;
use windlass_plan::planner::status_copy::{Target, problem, target};
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::left_out::{LeftOut, Reason, note};
use windlass_plan::selection::outcome::Selection;
use windlass_plan::selection::renders::{Listing, Renders};
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::snapshots::Groups;
use windlass_rollout::run::is_initialized;

use super::HubState;
use super::listed::{ListedStateSource, UserReadScope, list_decodable, read_groups};
use super::stored::read_snapshot_content;

/// How long to wait at most for the lists that the selectors need.
const LONGEST: Duration = Duration::from_secs(30);

/// The desired placement.
#[derive(Clone)]
pub struct Proposal {
    /// The placement as it would be. It has the metadata of the existing one, if there is one.
    pub placement: Placement,
    /// Whether the placement already exists.
    pub exists: bool,
    /// The filter for placeable objects, from the hub's flags.
    pub filter: ApiFilter,
}

/// Why a preview has no selection.
struct NoSelectionReason {
    error: SelectError,
    held_edit: Option<HeldEdit>,
}

impl From<SelectError> for NoSelectionReason {
    fn from(error: SelectError) -> Self {
        Self {
            error,
            held_edit: None,
        }
    }
}

/// Reads the state of the hub for a proposed placement.
///
/// # Errors
/// The hub did not answer. A failed selection is part of the result.
pub async fn read(
    client: &Client,
    proposal: Proposal,
    sight: UserReadScope,
) -> Result<HubState, ApiError> {
    let placement = proposal.placement;
    let key = ObjectKey::of(&placement);
    let mut source = ListedStateSource::default();
    if proposal.exists {
        source.list_owned(client, &key).await?;
    }
    source.list_clusters(client, sight).await?;
    let filter = filter_with_addon_renders(client, proposal.filter).await?;
    let selected = read_selection(client, &key, &placement, filter.clone(), &source.groups).await?;
    if proposal.exists {
        source.list_runs(client, &key).await?;
        source.list_evictions(client, &key).await?;
    }
    let mut picture = reader::read(Arc::new(placement), &mut source, clock::now());
    let selected = match selected.and_then(|it| check_policy(&picture, sight).map(|()| it)) {
        Ok(selected) => Ok((selected, read_overrides(client, sight, &key).await?)),
        Err(why) => {
            if let Some(edit) = why.held_edit {
                picture.hold(edit);
            }
            Err(why.error)
        }
    };
    let selection = selected
        .as_ref()
        .map(|it| Selection::clone(&it.0.selection));
    let mut live = HubState {
        picture,
        exists: proposal.exists,
        selection: selection.map_err(Clone::clone),
        pending: Vec::new(),
        meant: Vec::new(),
        filter,
    };
    match &selected {
        Ok((selected, overrides)) => {
            overrides.put_proposed(live.filter.proposed());
            add_selection(&mut live, selected, overrides);
            let mut runs = live.picture.runs.clone();
            for open in runs.iter_mut().filter(|open| !is_initialized(&open.run)) {
                let current =
                    overrides_for_run(client, &live, &open.run, overrides, selected).await?;
                let all = Vec::from_iter(source.runs.iter().map(|run| &**run));
                let find = |key: &ObjectKey| overrides.version(key);
                open.overrides =
                    current.map(|it| overrides_for(&live.picture, &open.run, &all, it, &find));
            }
            live.picture.runs = runs;
        }
        Err(error) => live.picture.unselected = Some(error.clone()),
    }
    read_strategies(client, &mut live).await?;
    Ok(live)
}

/// Fails if the hub would hold an edit of the policy. Placeholders have no labels, so they can't show that.
fn check_policy(picture: &ObservedState, sight: UserReadScope) -> Result<(), NoSelectionReason> {
    match held_policy_message(picture).filter(|_| sight == UserReadScope::Fleet) {
        Some(message) => Err(NoSelectionReason {
            error: SelectError::User(message),
            held_edit: Some(HeldEdit::Policy),
        }),
        None => Ok(()),
    }
}

/// Adds the selected resources, and the overrides for them.
fn add_selection(live: &mut HubState, selected: &Protected, overrides: &Overrides) {
    let (observed, key, manifests) = (
        &live.picture,
        live.picture.key(),
        &selected.selection.manifests,
    );
    let (resolved, pending) = resolve_overrides(observed, overrides, manifests, selected);
    live.pending = pending;
    live.meant = overrides.meant(&Placed {
        key: placement_key(&key),
        objects: Some(placed(manifests.iter().map(|it| &it.object))),
        clusters: Vec::new(),
    });
    // The listed clusters have assumed heartbeats, and a preview stores no snapshot, so those fields stay empty.
    let observed = &mut live.picture;
    observed.overrides =
        resolved.with_cluster_rules(&key, &observed.groups, manifests, &observed.clusters);
    observed.manifests.clone_from(manifests);
    observed.hash = selected.selection.hash;
    observed.idle.clone_from(&selected.selection.idle);
    observed.kept.clone_from(&selected.kept);
}

/// Reads the strategies of new update runs, as far as the user may.
async fn read_strategies(client: &Client, live: &mut HubState) -> Result<(), ApiError> {
    for open in live
        .picture
        .runs
        .iter_mut()
        .filter(|open| !is_initialized(&open.run))
    {
        let strategy = fetch_strategy(client, &live.picture.placement, &open.run).await;
        open.strategy = none_if_refused(strategy)?.flatten();
    }
    Ok(())
}

/// The current overrides for the snapshot that a run names; none unless the user can read such a snapshot.
async fn overrides_for_run(
    client: &Client,
    live: &HubState,
    run: &UpdateRun,
    overrides: &Overrides,
    selected: &Protected,
) -> Result<Option<Resolved>, ApiError> {
    let (observed, key) = (&live.picture, live.picture.key());
    let index = named_index(run).and_then(|index| index.parse().ok());
    let named = index.and_then(|index| observed.groups.by_name(&master_snapshot(&key.name, index)));
    let Some((index, group)) = named.filter(|(_, group)| group.is_complete()) else {
        return Ok(None);
    };
    let content =
        none_if_refused_or_missing(read_snapshot_content(client, live, index, group).await)?;
    let resolved =
        content.map(|it| resolve_overrides(observed, overrides, &it.manifests, selected).0);
    Ok(resolved.map(|it| it.with_cluster_rules(&key, &observed.groups, &[], &observed.clusters)))
}

/// Adds the envelopes that the hub's Addons list, so that the preview selects them as the hub does.
async fn filter_with_addon_renders(
    client: &Client,
    filter: ApiFilter,
) -> Result<ApiFilter, ApiError> {
    let all = match list_decodable::<Addon>(&Api::all(client.clone()), None).await {
        Err(ApiError::Rejected(_)) => return Ok(filter.with_renders(Renders::hidden())),
        Err(ApiError::NotFound(_)) => Vec::new(),
        other => other?,
    };
    let mut listings = filter.proposed().renders.clone();
    for addon in all {
        if listings.iter().all(|it| it.1.addon != addon.name_any()) {
            listings.push((addon_placement_name(&addon), Listing::of(&addon)));
        }
    }
    Ok(filter.with_renders(Renders::new(Arc::new(move |placement| {
        let own = listings
            .iter()
            .filter(|it| *placement == ObjectKey::cluster(&it.0));
        own.map(|it| it.1.clone()).collect()
    }))))
}

/// The namespace that has a copy of the placement's status.
async fn status_copy_namespace(
    client: &Client,
    placement: &Placement,
) -> Result<Option<String>, ApiError> {
    if placement.metadata.uid.is_none() || target(placement) == Target::None {
        return Ok(None);
    }
    let api: Api<ClusterResourcePlacementStatus> = Api::all(client.clone());
    let params = ListParams::default().fields(&format!("metadata.name={}", placement.name_any()));
    let copies = api
        .list_metadata(&params)
        .await
        .map_err(ApiError::from_kube)?;
    let ours = copies.items.into_iter().find(|copy| {
        let mut owners = copy.owner_references().iter();
        owners.any(|owner| Some(&owner.uid) == placement.metadata.uid.as_ref())
    });
    Ok(ours.and_then(|copy| copy.namespace()))
}

/// The resources that the placement selects, or why they are not read.
async fn read_selection(
    client: &Client,
    key: &ObjectKey,
    placement: &Placement,
    filter: ApiFilter,
    groups: &Groups,
) -> Result<Result<Protected, NoSelectionReason>, ApiError> {
    if placement.metadata.deletion_timestamp.is_some() {
        // The kinds of the selected resources may no longer exist.
        let message = "the placement is being deleted".to_owned();
        return Ok(Err(SelectError::User(message).into()));
    }
    let copied_to = status_copy_namespace(client, placement).await?;
    Ok(match problem(placement, copied_to.as_deref()) {
        Some(message) => Err(SelectError::User(message).into()),
        None => select_or_hold(client, key, placement, filter, groups).await,
    })
}

/// The resources that the placement selects or holds. The watches for this end afterwards.
pub(super) async fn select_resources(
    client: &Client,
    key: &ObjectKey,
    placement: &Placement,
    filter: ApiFilter,
    groups: &Groups,
) -> Result<Protected, SelectError> {
    let selected = select_or_hold(client, key, placement, filter, groups).await;
    selected.map_err(|why| why.error)
}

async fn select_or_hold(
    client: &Client,
    key: &ObjectKey,
    placement: &Placement,
    filter: ApiFilter,
    groups: &Groups,
) -> Result<Protected, NoSelectionReason> {
    let (resources, found, _) = run_selectors(client, key, placement, filter, groups).await?;
    let latest = groups.latest().map(|(_, group)| group);
    let held = resources.held_edit_message(placement, latest, &found).await;
    if let Some(message) = held.map_err(|error| to_select_error(&error))? {
        return Err(NoSelectionReason {
            error: SelectError::User(message),
            held_edit: Some(HeldEdit::Selectors),
        });
    }
    let completed = add_held_objects(&resources, placement, found, groups).await;
    Ok(completed.map_err(|error| to_select_error(&error))?.0)
}

/// The objects and fields that the selectors of a placement match and that clusters don't get, sorted by reason.
///
/// # Errors
/// Why the selected resources are unknown.
pub async fn left_out(
    client: &Client,
    placement: &Placement,
    filter: ApiFilter,
) -> Result<Vec<LeftOut>, SelectError> {
    let (key, failed) = (ObjectKey::of(placement), |error: ApiError| {
        to_select_error(&error)
    });
    let stored = none_if_refused_or_missing(read_groups(client, &key).await);
    let groups = stored.map_err(failed)?.unwrap_or_default();
    let filter = filter_with_addon_renders(client, filter)
        .await
        .map_err(failed)?;
    let (resources, found, mut all) =
        run_selectors(client, &key, placement, filter, &groups).await?;
    let related = resources
        .find_related_objects(&key, &found)
        .await
        .map_err(failed)?;
    all.extend(
        related
            .into_iter()
            .map(|id| LeftOut::object(id, Reason::NotSelected)),
    );
    let completed = add_held_objects(&resources, placement, found, &groups).await;
    all.extend(completed.map_err(failed)?.1);
    all.extend(
        resources
            .list_excluded_objects(&key)
            .await
            .map_err(failed)?,
    );
    all.sort_by(Ord::cmp);
    Ok(all)
}

/// Adds the held objects to the selection, as the latest or the next snapshot has them. Also returns the content that
/// waits for the next snapshot.
async fn add_held_objects(
    resources: &Resources,
    placement: &Placement,
    found: Selection,
    groups: &Groups,
) -> Result<(Protected, Vec<LeftOut>), ApiError> {
    let (key, latest) = (
        ObjectKey::of(placement),
        groups.latest().map(|(_, group)| group),
    );
    let mut all = resources
        .selection_with_held_objects(placement, latest, Arc::new(found))
        .await?;
    let hash = resources.hash_in(&key, latest, &all.selection).await?;
    let waiting = content_awaiting_next_version(latest, &all.selection, hash);
    let selection = Arc::make_mut(&mut all.selection);
    selection.hash = hash;
    selection.idle.extend(note(waiting.iter()));
    Ok((all, waiting))
}

/// The objects that the selectors find once the first lists have arrived, and those that the rules omit.
async fn run_selectors(
    client: &Client,
    key: &ObjectKey,
    placement: &Placement,
    filter: ApiFilter,
    groups: &Groups,
) -> Result<(Resources, Selection, Vec<LeftOut>), SelectError> {
    let has_files = !filter.proposed().is_empty();
    let changed = Arc::new(Notify::new());
    let notifier = Arc::clone(&changed);
    let namespace = Some(key.namespace.clone()).filter(|namespace| !namespace.is_empty());
    let resources = Resources::new(
        SelectionCaller::Command { namespace },
        client.clone(),
        Discovery::new(client.clone()),
        filter,
        Arc::new(move |_: &ObjectKey| notifier.notify_one()),
    );
    resources.set_tool_marks(key, placement);
    let stored = async {
        let Some((_, latest)) = groups.latest() else {
            return Ok(Vec::new());
        };
        let parts = resources.fetch_and_cache_parts(key, latest).await?;
        let objects = parts.iter().flat_map(|part| &part.spec.selected_resources);
        Ok(objects.map(|object| identifier_in(&object.0)).collect())
    };
    let before = previously_selected_objects(placement, stored).await?;
    let selectors = &placement.spec.resource_selectors;
    let until = clock::monotonic() + LONGEST;
    loop {
        let found = resources
            .select(key, selectors, &before, groups.renders())
            .await;
        if resources.put_proposed(key) {
            continue;
        }
        let Err(SelectError::Pending(what)) = found else {
            let (found, left_out) = found?;
            let latest = groups.latest().map(|(_, group)| group);
            let settled = resources
                .complete_selection_cached(placement, latest, Arc::new(found))
                .await?;
            let mut selection = Arc::unwrap_or_clone(settled.selection);
            match settled.secret_wait {
                // The Secret can arrive only after the files are applied, and the rest of them is worth a preview.
                Some(why) if has_files => selection.idle.push(why),
                Some(why) => return Err(SelectError::Unwritten(why)),
                None => {}
            }
            return Ok((resources, selection, left_out));
        };
        tokio::select! {
            biased;
            () = changed.notified() => {}
            () = clock::sleep_until(until) => {
                return Err(SelectError::Api {
                    message: format!("{what} did not arrive within {} seconds", LONGEST.as_secs()),
                    retry: true,
                });
            }
        }
    }
}

/// Lists the overrides that the user may read.
async fn read_overrides(
    client: &Client,
    sight: UserReadScope,
    key: &ObjectKey,
) -> Result<Overrides, ApiError> {
    let caches = CacheSet::default();
    let overrides = match sight {
        UserReadScope::Fleet => Overrides::read_only(client, &caches),
        UserReadScope::Namespace => {
            Overrides::read_only_in_namespace(client, &caches, &key.namespace)
        }
    };
    let listed = tokio::select! {
        biased;
        () = caches.wait_synced() => Ok(()),
        error = overrides.wait_for_list_rejection() => Err(error),
        () = clock::sleep(LONGEST) => Err(ApiError::transient(caches.unsynced().join("; "))),
    };
    caches.stop();
    listed.map(|()| overrides)
}

/// The effect of overrides on these resources once each override has a snapshot, and which ones have none yet.
fn resolve_overrides(
    observed: &ObservedState,
    overrides: &Overrides,
    manifests: &[Arc<Manifest>],
    selected: &Protected,
) -> (Resolved, Vec<String>) {
    let (key, bindings) = (observed.key(), &observed.bindings);
    let objects = placed(manifests.iter().map(|manifest| &manifest.object));
    let (mut resolved, pending) =
        overrides.resolve_with_pending(&key, &objects, bindings, &observed.clusters);
    if is_protected(&observed.placement) {
        let held = selected.held();
        let held = placed(held.iter().map(|manifest| &manifest.object));
        for (parent, snapshot) in &overrides.deleted_but_referenced(&resolved, bindings) {
            if resolved.selects_any(snapshot, &held) {
                resolved.keep(parent, snapshot, bindings);
            }
        }
    }
    (resolved, pending)
}
