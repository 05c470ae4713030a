//! Reads all inputs for planning one placement from the hub. This module can't write, because it has no writer.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use tokio::sync::Notify;
use windlass_api::addon::Addon;
use windlass_api::collections::StableSort;
use windlass_api::conditions::Status;
use windlass_api::member::{AgentStatus, MemberCluster};
use windlass_api::names::is_name;
use windlass_api::scoped::{ApprovalRequest, UpdateRun};
use windlass_api::scoped::{Binding, Placement, PolicySnapshot, Snapshot, SnapshotMeta};
use windlass_api::status_copy::ClusterResourcePlacementStatus;
use windlass_api::{Condition, ObjectKey, Time, labels};
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, CacheSet, Discovery, clock};
use windlass_plan::cluster::MEMBER_AGENT;
use windlass_plan::identifier::identifier_in;
use windlass_plan::overrides::resolved::{Resolved, placement_key};
use windlass_plan::owner::placement_of_run;
use windlass_plan::planner::open::OpenRun;
use windlass_plan::planner::picture::Picture;
use windlass_plan::planner::protection::{Protected, is_protected};
use windlass_plan::planner::status_copy::{Target, problem, target};
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::left_out::{LeftOut, Reason, note};
use windlass_plan::selection::outcome::Selection;
use windlass_plan::selection::renders::{Listing, Renders};
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::snapshots::{Groups, meta_of};
use windlass_render::Placed;
use windlass_render::manifest::Manifest;
use windlass_rollout::run::is_over;

use super::HubState;
use super::heartbeats::{answers, with_assumed_heartbeats};
use crate::caches::addons::name_of;
use crate::caches::overrides::Overrides;
use crate::caches::overrides::without_effect::Meant;
use crate::caches::scoped::{api_in, get_live};
use crate::select::{Reader, Resources, remembered, unanswered, waiting_in};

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

/// Reads the state of the hub for a proposed placement.
///
/// # Errors
/// The hub did not answer. A failed selection is part of the result.
pub async fn read(client: &Client, proposal: Proposal) -> Result<HubState, ApiError> {
    read_with(client, proposal, Sight::Fleet).await
}

/// How much of the hub the user may read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Sight {
    Fleet,
    /// Only the namespace of a ResourcePlacement. Placeholders replace its clusters.
    Namespace,
}

pub(super) async fn read_with(
    client: &Client,
    proposal: Proposal,
    sight: Sight,
) -> Result<HubState, ApiError> {
    let placement = proposal.placement;
    let key = ObjectKey::of(&placement);
    let (groups, policies, bindings) = match proposal.exists {
        true => owned(client, &key).await?,
        false => Default::default(),
    };
    let clusters = match sight {
        Sight::Fleet => clusters(client, &bindings).await?,
        Sight::Namespace => stand_ins(&bindings, clock::now()),
    };
    let filter = with_renders(client, proposal.filter).await?;
    let (mut kept, mut held) = (None, Vec::new());
    let selection = match selected(client, &key, &placement, filter.clone(), &groups).await? {
        Ok(protected) => {
            if is_protected(&placement) {
                held = protected.held();
            }
            kept = protected.kept;
            Ok(Arc::unwrap_or_clone(protected.selection))
        }
        Err(error) => Err(error),
    };
    let (overrides, pending, meant) = match &selection {
        Ok(selection) => {
            let source = read_overrides(client, sight, &key).await?;
            source.put_proposed(filter.proposed());
            let (resolved, pending, meant) =
                overrides(&source, &key, selection, &held, &bindings, &clusters);
            (
                resolved.with_variants(&key, &groups, &selection.manifests, &clusters),
                pending,
                meant,
            )
        }
        Err(_) => (Resolved::default(), Vec::new(), Vec::new()),
    };
    let silent = clusters.iter().filter(|cluster| !answers(cluster));
    let unreachable = silent.map(|cluster| cluster.name_any()).collect();
    let mut picture = Picture::of(Arc::new(placement), clock::now());
    match &selection {
        Ok(selection) => {
            picture.manifests.clone_from(&selection.manifests);
            picture.idle.clone_from(&selection.idle);
            picture.hash = selection.hash;
        }
        Err(error) => picture.unselected = Some(error.clone()),
    }
    Ok(HubState {
        picture: Picture {
            groups,
            policies,
            bindings,
            clusters,
            unreachable,
            overrides,
            runs: runs(client, &key, proposal.exists).await?,
            kept,
            // The selection has just been listed.
            is_current: Some(true),
            ..picture
        },
        exists: proposal.exists,
        selection,
        pending,
        meant,
        filter,
    })
}

/// The snapshots, policy snapshots and bindings of a placement.
async fn owned(
    client: &Client,
    key: &ObjectKey,
) -> Result<(Groups, Vec<Arc<PolicySnapshot>>, Vec<Arc<Binding>>), ApiError> {
    let label = format!("{}={}", labels::PARENT_PLACEMENT, key.name);
    Ok((
        Groups::of(&snapshots(client, key, &label).await?),
        list_all(&api_in(client.clone(), &key.namespace), &label).await?,
        list_all(&api_in(client.clone(), &key.namespace), &label).await?,
    ))
}

/// Lists the member clusters. Like the hub, skips a cluster that can't be decoded, unless the placement is on it.
async fn clusters(
    client: &Client,
    bindings: &[Arc<Binding>],
) -> Result<Vec<Arc<MemberCluster>>, ApiError> {
    let mut found = once::list::<MemberCluster>(&Api::all(client.clone()), None).await?;
    let is_bound = |name: &str| {
        bindings
            .iter()
            .any(|binding| binding.spec.target_cluster == name)
    };
    found
        .unreadable
        .retain(|cluster| is_bound(&cluster.key.name));
    let clusters: Vec<_> = found.complete()?.into_iter().map(Arc::new).collect();
    Ok(with_assumed_heartbeats(&clusters, clock::now()))
}

/// Healthy clusters without labels, one for each binding.
fn stand_ins(bindings: &[Arc<Binding>], now: Timestamp) -> Vec<Arc<MemberCluster>> {
    let condition = |type_: &str| Condition {
        type_: type_.to_owned(),
        status: Status::True.as_str().to_owned(),
        reason: String::new(),
        message: String::new(),
        observed_generation: None,
        last_transition_time: Time(now),
    };
    let conditions = Some(vec![condition("Joined"), condition("Healthy")]);
    let agent = AgentStatus {
        type_: MEMBER_AGENT.to_owned(),
        conditions: conditions.clone(),
        last_received_heartbeat: Some(Time(now)),
    };
    let stand_in = |name: &String| {
        let mut cluster = MemberCluster::new(name, Default::default());
        let status = cluster.status.get_or_insert_default();
        status.conditions.clone_from(&conditions);
        status.agent_status = Some(vec![agent.clone()]);
        Arc::new(cluster)
    };
    let names: BTreeSet<&String> = bindings.iter().map(|b| &b.spec.target_cluster).collect();
    names.into_iter().map(stand_in).collect()
}

/// The update runs of a placement that are not over. If the user may not read them, the preview omits them.
async fn runs(client: &Client, key: &ObjectKey, exists: bool) -> Result<Vec<OpenRun>, ApiError> {
    if !exists {
        return Ok(Vec::new());
    }
    let runs: Vec<Arc<UpdateRun>> =
        readable(list(&api_in(client.clone(), &key.namespace), None).await)?;
    let mut open = Vec::new();
    for run in runs {
        let is_open = run.metadata.deletion_timestamp.is_none() && !is_over(&run);
        if placement_of_run(&run) != *key || !is_open {
            continue;
        }
        let requests: Api<ApprovalRequest> = api_in(client.clone(), &key.namespace);
        let label = format!("{}={}", labels::TARGET_RUN, run.name_any());
        let requests = readable(list(&requests, Some(&label)).await)?;
        let name = &run.spec.staged_rollout_strategy_name;
        let strategy = match is_name(name) {
            true => match get_live(client, &key.namespace, name).await {
                Err(ApiError::Rejected(_)) => None,
                other => other?,
            },
            false => None,
        };
        open.push(OpenRun {
            run,
            requests,
            strategy,
            overrides: None,
            is_stuck: false,
        });
    }
    Ok(open)
}

/// Treats a list that is forbidden, or whose kind doesn't exist on this hub, as empty.
fn readable<K>(found: Result<Vec<K>, ApiError>) -> Result<Vec<K>, ApiError> {
    match found {
        Err(ApiError::Rejected(_) | ApiError::NotFound(_)) => Ok(Vec::new()),
        other => other,
    }
}

/// Adds the envelopes that the hub's Addons list, so that the preview selects them as the hub does.
async fn with_renders(client: &Client, filter: ApiFilter) -> Result<ApiFilter, ApiError> {
    let all = match list::<Addon>(&Api::all(client.clone()), None).await {
        Err(ApiError::Rejected(_)) => return Ok(filter.with_renders(Renders::hidden())),
        Err(ApiError::NotFound(_)) => Vec::new(),
        other => other?,
    };
    let mut listings = filter.proposed().renders.clone();
    for addon in all {
        if listings.iter().all(|it| it.1.addon != addon.name_any()) {
            listings.push((name_of(&addon), Listing::of(&addon)));
        }
    }
    Ok(filter.with_renders(Renders::new(Arc::new(move |placement| {
        let own = listings
            .iter()
            .filter(|it| *placement == ObjectKey::cluster(&it.0));
        own.map(|it| it.1.clone()).collect()
    }))))
}

/// Lists objects, and skips those that can't be decoded, as the hub does.
pub(super) async fn list<K>(api: &Api<K>, label: Option<&str>) -> Result<Vec<Arc<K>>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    let found = once::list(api, label).await?;
    Ok(found.objects.into_iter().map(Arc::new).collect())
}

/// Lists objects that must all be readable, because the hub decides nothing without them.
async fn list_all<K>(api: &Api<K>, label: &str) -> Result<Vec<Arc<K>>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    let all = once::list(api, Some(label)).await?.complete()?;
    Ok(all.into_iter().map(Arc::new).collect())
}

pub(super) async fn snapshots(
    client: &Client,
    key: &ObjectKey,
    label: &str,
) -> Result<Vec<Arc<SnapshotMeta>>, ApiError> {
    let api: Api<Snapshot> = api_in(client.clone(), &key.namespace);
    let params = ListParams::default().labels(label);
    let found = api.list_metadata(&params).await;
    let found = found.map_err(ApiError::from_kube)?.items.into_iter();
    Ok(found.map(|meta| Arc::new(meta_of(meta.metadata))).collect())
}

/// The namespace that has a copy of the placement's status.
async fn copied_to(client: &Client, placement: &Placement) -> Result<Option<String>, ApiError> {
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
async fn selected(
    client: &Client,
    key: &ObjectKey,
    placement: &Placement,
    filter: ApiFilter,
    groups: &Groups,
) -> Result<Result<Protected, SelectError>, ApiError> {
    if placement.metadata.deletion_timestamp.is_some() {
        // The kinds of the selected resources may no longer exist.
        let message = "the placement is being deleted".to_owned();
        return Ok(Err(SelectError::User(message)));
    }
    let copied_to = copied_to(client, placement).await?;
    Ok(match problem(placement, copied_to.as_deref()) {
        Some(message) => Err(SelectError::User(message)),
        None => select(client, key, placement, filter, groups).await,
    })
}

/// The resources that the placement selects or holds. The watches for this end afterwards.
pub(super) async fn select(
    client: &Client,
    key: &ObjectKey,
    placement: &Placement,
    filter: ApiFilter,
    groups: &Groups,
) -> Result<Protected, SelectError> {
    let (resources, found, _) = find(client, key, placement, filter, groups).await?;
    let latest = groups.latest().map(|(_, group)| group);
    let held = resources.held_edit(placement, latest, &found).await;
    if let Some(message) = held.map_err(|error| unanswered(&error))? {
        return Err(SelectError::User(message));
    }
    let completed = complete(&resources, placement, found, groups).await;
    Ok(completed.map_err(|error| unanswered(&error))?.0)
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
        unanswered(&error)
    });
    let label = format!("{}={}", labels::PARENT_PLACEMENT, key.name);
    let groups = Groups::of(&readable(snapshots(client, &key, &label).await).map_err(failed)?);
    let filter = with_renders(client, filter).await.map_err(failed)?;
    let (resources, found, mut all) = find(client, &key, placement, filter, &groups).await?;
    let related = resources.related(&key, &found).await.map_err(failed)?;
    all.extend(
        related
            .into_iter()
            .map(|id| LeftOut::object(id, Reason::NotSelected)),
    );
    let completed = complete(&resources, placement, found, &groups).await;
    all.extend(completed.map_err(failed)?.1);
    all.extend(resources.of_excluded_kinds(&key).await.map_err(failed)?);
    all.stable_sort_by(Ord::cmp);
    Ok(all)
}

/// Adds the held objects to the selection, as the latest or the next snapshot has them. Also returns the content that
/// waits for the next snapshot.
async fn complete(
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
        .with_held(placement, latest, Arc::new(found))
        .await?;
    let hash = resources.hash_in(&key, latest, &all.selection).await?;
    let waiting = waiting_in(latest, &all.selection, hash);
    let selection = Arc::make_mut(&mut all.selection);
    selection.hash = hash;
    selection.idle.extend(note(waiting.iter()));
    Ok((all, waiting))
}

/// The objects that the selectors find once the first lists have arrived, and those that the rules omit.
async fn find(
    client: &Client,
    key: &ObjectKey,
    placement: &Placement,
    filter: ApiFilter,
    groups: &Groups,
) -> Result<(Resources, Selection, Vec<LeftOut>), SelectError> {
    let changed = Arc::new(Notify::new());
    let notifier = Arc::clone(&changed);
    let namespace = Some(key.namespace.clone()).filter(|namespace| !namespace.is_empty());
    let resources = Resources::with_reader(
        Reader::Command { namespace },
        client.clone(),
        Discovery::new(client.clone()),
        filter,
        Arc::new(move |_: &ObjectKey| notifier.notify_one()),
    );
    let stored = async {
        let Some((_, latest)) = groups.latest() else {
            return Ok(Vec::new());
        };
        let parts = resources.read_parts(key, latest).await?;
        let objects = parts.iter().flat_map(|part| &part.spec.selected_resources);
        Ok(objects.map(|object| identifier_in(&object.0)).collect())
    };
    let before = remembered(placement, stored).await?;
    let selectors = &placement.spec.resource_selectors;
    let until = clock::monotonic() + LONGEST;
    loop {
        let found = resources
            .select_and_list(key, selectors, &before, groups.renders())
            .await;
        if resources.put_proposed(key) {
            continue;
        }
        let Err(SelectError::Pending(what)) = found else {
            let (found, left_out) = found?;
            let latest = groups.latest().map(|(_, group)| group);
            let settled = resources
                .settled(placement, latest, Arc::new(found))
                .await?;
            return Ok((resources, Arc::unwrap_or_clone(settled), left_out));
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
    sight: Sight,
    key: &ObjectKey,
) -> Result<Overrides, ApiError> {
    let caches = CacheSet::default();
    let overrides = match sight {
        Sight::Fleet => Overrides::read_only(client, &caches),
        Sight::Namespace => Overrides::in_namespace(client, &caches, &key.namespace),
    };
    let listed = tokio::select! {
        biased;
        () = caches.wait_synced() => Ok(()),
        error = overrides.refusal() => Err(error),
        () = clock::sleep(LONGEST) => Err(ApiError::transient(caches.unsynced().join("; "))),
    };
    caches.stop();
    listed.map(|()| overrides)
}

/// The effect of overrides on the selected resources once each override has a snapshot, which ones have none yet, and
/// which ones may be intended for the placement.
fn overrides(
    overrides: &Overrides,
    key: &ObjectKey,
    selection: &Selection,
    held: &[Arc<Manifest>],
    bindings: &[Arc<Binding>],
    clusters: &[Arc<MemberCluster>],
) -> (Resolved, Vec<String>, Vec<Meant>) {
    let objects =
        windlass_render::placed(selection.manifests.iter().map(|manifest| &manifest.object));
    let (mut resolved, pending) = overrides.resolve_with_pending(key, &objects, bindings, clusters);
    let held = windlass_render::placed(held.iter().map(|manifest| &manifest.object));
    for (parent, snapshot) in &overrides.deleted(&resolved, bindings) {
        if resolved.selects_any(snapshot, &held) {
            resolved.keep((parent, snapshot), bindings);
        }
    }
    let placed = Placed {
        key: placement_key(key),
        objects: Some(objects),
        clusters: Vec::new(),
    };
    (resolved, pending, overrides.meant(&placed))
}
