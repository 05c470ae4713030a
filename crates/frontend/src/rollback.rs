//! Plans and creates the update run that brings an earlier version of a placement back to its clusters.

mod departures;
mod gated;
mod in_progress;
mod overrides;
pub mod rolling;
mod target;

use std::collections::BTreeSet;

use kube::api::PartialObjectMeta;
use kube::core::ApiResource;
use kube::{Api, Resource, ResourceExt};
use windlass_api::binding::BindingState;
use windlass_api::decisions::RollbackRequest;
use windlass_api::names::master_snapshot_index;
use windlass_api::registry::keys;
use windlass_api::run::{RunState, UpdateRunSpec};
use windlass_api::scoped::{Binding, Placement, Scope, Snapshot, UpdateRun, UpdateStrategy};
use windlass_api::version::VersionName;
use windlass_api::{ObjectKey, text};
use windlass_cluster::{ApiError, Writer};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::owner::named_by;
use windlass_plan::planner::ledger::Ledger;
use windlass_status::digest::Digest;
use windlass_views::run::state::AutoRun;
use windlass_views::run::{has_ended, is_under_way};

use self::departures::Departures;
pub(crate) use self::gated::read_class_strategy;
use self::in_progress::InProgress;
use self::target::StoredVersions;
use crate::kubernetes::ApiErrorContext;
use crate::{Failure, api_failure, decisions, objects};

/// Longest name of a run that the CRD allows.
const LONGEST_NAME: usize = 63;
/// The length of the hash that distinguishes runs to the same index.
const SUFFIX: usize = 6;

/// The placement to roll back, and the options.
pub struct Request {
    /// The placement. [`plan`] needs one that update runs roll out.
    pub placement: ObjectKey,
    /// Index of the resource snapshot. Default: that of a rollback in progress, or else the version that the clusters
    /// ran before.
    pub to: Option<u64>,
    /// Name of the update strategy. Defaults to the strategy of the newest run.
    pub strategy: Option<String>,
    /// Applies the current overrides instead of the earlier ones.
    pub current_overrides: bool,
}

impl Request {
    /// Creates a rollback request with the default options.
    pub fn new(placement: ObjectKey) -> Self {
        Self {
            placement,
            to: None,
            strategy: None,
            current_overrides: false,
        }
    }
}

/// An update run in progress that already performs the requested rollback.
pub struct UnderWay {
    /// The run's name.
    pub name: String,
    /// The snapshot index that the run rolls back to.
    pub index: u64,
}

/// A planned rollback, with the update run to create.
pub struct Rollback {
    /// The new run.
    pub run: UpdateRun,
    /// The snapshot indexes that clusters leave. The target, if only overrides change.
    pub from: Vec<u64>,
    /// The clusters that leave these indexes.
    pub clusters: Vec<String>,
    /// The snapshot index to roll back to.
    pub to: u64,
    /// The runs in progress that the new run supersedes.
    pub ends: Vec<String>,
    /// A warning that the clusters get the current overrides instead of the earlier ones.
    pub warning: Option<String>,
}

/// Returns the run to create, or an existing run that performs the rollback. Writes nothing.
pub async fn plan(hub: &Writer, request: &Request) -> Result<Result<Rollback, UnderWay>, Failure> {
    let key = &request.placement;
    let placement = read_placement(hub, key).await?;
    require_runs(&placement)?;
    let runs = list_runs(hub, key).await?;
    let bindings = objects::bindings(hub.client(), key).await?;
    let target = match in_progress::find(&placement, &runs, &bindings, request)? {
        Some(InProgress::Continues(run)) => return Ok(Err(run)),
        Some(InProgress::NeedsSuccessor(run, index)) => {
            successor_of(&placement, run, index, request)
        }
        None => target::choose(hub, &placement, request, &bindings).await?,
    };
    let index = target.index;
    let is_same = |run: &&UpdateRun| {
        let own = RollbackRequest::of_run(run);
        is_rolling_out(run, index) && own.and_then(|it| it.version) == target.version
    };
    if let Some(same) = runs.iter().find(is_same) {
        return Ok(Err(UnderWay {
            name: same.name_any(),
            index,
        }));
    }
    let strategy = existing_strategy(hub, &placement, choose_strategy(request, &runs)).await?;
    let spec = UpdateRunSpec {
        placement_name: key.name.clone(),
        resource_snapshot_index: Some(index.to_string()),
        staged_rollout_strategy_name: strategy,
        state: Some(RunState::Run),
        ..inherited_spec(&runs)
    };
    let name = rollback_run_name(&placement, index, &runs);
    let mut run = UpdateRun::new(&name, spec).within(&key.namespace);
    target.write_to(&mut run);
    let leaving = Departures::of(&key.name, &bindings, index, target.only_back);
    let under_way = runs.iter().filter(|run| is_under_way(run));
    let has_overrides = bindings.iter().any(|it| !named_by(&it.spec).is_empty());
    let warning = (has_overrides && target.current_overrides && !request.current_overrides).then(|| {
        format!("The hub has no record of the overrides of version {index}, so the current overrides apply")
    });
    Ok(Ok(Rollback {
        run,
        from: leaving.versions,
        clusters: leaving.clusters,
        to: index,
        ends: under_way.map(ResourceExt::name_any).collect(),
        warning,
    }))
}

/// The request of a run that takes over from a rollback.
fn successor_of(
    placement: &Placement,
    run: &UpdateRun,
    index: u64,
    request: &Request,
) -> RollbackRequest {
    let first = RollbackRequest::of_run(run).unwrap_or_default();
    RollbackRequest {
        index,
        version: first.version.filter(|_| !request.current_overrides),
        leaves: Ledger::of(placement)
            .running()
            .map(|it| it.version.digest.clone()),
        current_overrides: request.current_overrides,
        ..first
    }
}

/// The rollback has no default target. The user can still choose one with `--to`.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NeedsIndex(String);

/// Reads a placement, which must exist.
pub async fn read_placement(hub: &Writer, key: &ObjectKey) -> Result<Placement, Failure> {
    let found = objects::existing(hub.client(), key).await?;
    found.ok_or_else(|| {
        let scope = Scope::of_namespace(Some(&key.namespace));
        format!("there is no {} {}", Placement::kind(&scope), key.name).into()
    })
}

/// Fails unless update runs roll the placement out.
fn require_runs(placement: &Placement) -> Result<(), Failure> {
    match placement.uses_runs() {
        true => Ok(()),
        false => Err(format!(
            "placement {0} uses RollingUpdate, so no update run can roll it back; use windlass rollback {0}",
            ObjectKey::of(placement)
        )
        .into()),
    }
}

/// The runs of the placement, the newest last.
pub async fn list_runs(hub: &Writer, key: &ObjectKey) -> Result<Vec<UpdateRun>, Failure> {
    let api: Api<UpdateRun> = api_in(hub.client().clone(), &key.namespace);
    let runs = objects::list(&api, None).await;
    let mut runs = runs.context("reading the update runs")?;
    runs.retain(|run| run.spec.placement_name == key.name);
    runs.sort_by_cached_key(|run| (run.creation_timestamp(), run.metadata.name.clone()));
    Ok(runs)
}

/// This reads only metadata, because the content may be large.
async fn list_snapshot_metadata(
    hub: &Writer,
    key: &ObjectKey,
) -> Result<Vec<PartialObjectMeta<Snapshot>>, Failure> {
    let found = objects::snapshot_metadata(hub.client(), key).await;
    found.context("reading the versions")
}

/// One line for each of these indexes whose version has a name. A rollback must not fail for lack of them.
pub async fn version_notes(hub: &Writer, key: &ObjectKey, indexes: &[u64]) -> Vec<String> {
    let snapshots = list_snapshot_metadata(hub, key).await.unwrap_or_default();
    let note = |index: &u64| {
        let name = windlass_api::names::master_snapshot(&key.name, *index);
        let master = snapshots.iter().find(|it| it.name_any() == name)?;
        VersionName::from_annotations(master.annotations()).note(*index)
    };
    let mut seen = BTreeSet::new();
    let distinct = indexes.iter().filter(|it| seen.insert(**it));
    distinct.filter_map(note).collect()
}

/// The index of the version with this number or revision.
pub async fn find_version(hub: &Writer, key: &ObjectKey, name: &str) -> Result<u64, Failure> {
    let snapshots = list_snapshot_metadata(hub, key).await?;
    StoredVersions::of(&key.name, &snapshots).find(name)
}

/// A cluster that has joined again shows its version only when a run reaches it.
fn may_run_any_version(binding: &Binding) -> bool {
    binding.spec.state != BindingState::Unscheduled
        && binding.spec.resource_snapshot_name.is_empty()
}

/// The indexes that the placement's bindings refer to.
fn running_indexes(placement: &str, bindings: &[Binding]) -> BTreeSet<u64> {
    let bound = bindings
        .iter()
        .filter(|binding| binding.spec.state != BindingState::Unscheduled);
    bound
        .filter_map(|binding| {
            master_snapshot_index(placement, &binding.spec.resource_snapshot_name)
        })
        .collect()
}

/// A spec with the failure threshold and membership policy of the newest run. The threshold of a class is for new
/// versions.
fn inherited_spec(runs: &[UpdateRun]) -> UpdateRunSpec {
    let is_automatic = runs.last().and_then(AutoRun::of).is_some();
    let last = runs.last().map(|run| run.spec.clone()).unwrap_or_default();
    UpdateRunSpec {
        failure_threshold: last.failure_threshold.filter(|_| !is_automatic),
        membership_changes: last.membership_changes,
        ..UpdateRunSpec::default()
    }
}

/// Whether a user's active run rolls out this index. An automatic run has gates, and may leave out clusters.
fn is_rolling_out(run: &UpdateRun, index: u64) -> bool {
    let wanted = run.spec.resource_snapshot_index.as_deref();
    let should_run = run.spec.state == Some(RunState::Run);
    should_run
        && AutoRun::of(run).is_none()
        && !has_ended(run)
        && run.metadata.deletion_timestamp.is_none()
        && wanted.and_then(|wanted| wanted.parse().ok()) == Some(index)
}

fn choose_strategy(request: &Request, runs: &[UpdateRun]) -> Result<String, Failure> {
    let newest = || Some(runs.last()?.spec.staged_rollout_strategy_name.clone());
    request.strategy.clone().or_else(newest).ok_or_else(|| {
        format!(
            "placement {} has no update run to take the strategy from; name a strategy with --strategy",
            request.placement.name
        )
        .into()
    })
}

/// The chosen strategy, or else that of the class. Fails if it does not exist. If the user can't read it, the hub
/// checks it later.
async fn existing_strategy(
    hub: &Writer,
    placement: &Placement,
    chosen: Result<String, Failure>,
) -> Result<String, Failure> {
    let name = match chosen {
        Ok(name) => name,
        Err(none) => gated::read_class_strategy(hub.client(), placement)
            .await
            .ok_or(none)?,
    };
    let key = ObjectKey::of(placement);
    let api: Api<UpdateStrategy> = api_in(hub.client().clone(), &key.namespace);
    match api.get_opt(&name).await.map_err(ApiError::from_kube) {
        Ok(Some(_)) | Err(ApiError::Rejected(_)) => Ok(name),
        Ok(None) if gated::can_use_cluster_strategy(hub.client(), placement, &name).await => {
            Ok(name)
        }
        Ok(None) => {
            let scope = Scope::of_namespace(Some(&key.namespace));
            let kind = UpdateStrategy::kind(&scope);
            Err(format!("there is no {kind} {name}; name another one with --strategy").into())
        }
        Err(error) => Err(api_failure("reading the strategy", &error)),
    }
}

fn rollback_run_name(placement: &Placement, index: u64, runs: &[UpdateRun]) -> String {
    run_name(placement, &format!("rollback-{index}"), runs)
}

/// Derives a deterministic name for a run from the placement, its purpose and the existing runs.
pub(crate) fn run_name(placement: &Placement, purpose: &str, runs: &[UpdateRun]) -> String {
    let mut seen: Vec<&str> = runs
        .iter()
        .filter_map(|run| run.metadata.uid.as_deref())
        .collect();
    seen.sort_unstable();
    let uid = placement.metadata.uid.as_deref().unwrap_or_default();
    let all = format!("{uid}/{purpose}/{}", seen.join(","));
    let digest = Digest::of_bytes(all.as_bytes()).to_string();
    let suffix = text::start(&digest, SUFFIX);
    let tail = format!("-{purpose}-{suffix}");
    let name = placement.name_any();
    let of = text::start_chars(&name, LONGEST_NAME.saturating_sub(tail.len()));
    format!("{}{tail}", of.trim_end_matches(['-', '.']))
}

/// Creates the run of a rollback, in the name of the user.
pub async fn create(hub: &Writer, new: &UpdateRun) -> Result<(), Failure> {
    let scope = Scope::of(new);
    let kind = ApiResource::erase::<UpdateRun>(&scope);
    let mut object = kube::core::DynamicObject::new(&new.name_any(), &kind);
    object.metadata.namespace = new.metadata.namespace.clone();
    object.metadata.annotations = new.metadata.annotations.clone();
    object.annotations_mut().insert(
        keys::REQUESTED_BY.to_owned(),
        decisions::user_name_or_default(hub).await,
    );
    object.data = serde_json::json!({ "spec": new.spec });
    match hub.create_dyn(&kind, &object).await {
        // Another user has just created the same rollback.
        Ok(_) | Err(ApiError::AlreadyExists(_)) => Ok(()),
        Err(error) => Err(api_failure("creating the run", &error)),
    }
}

#[cfg(test)]
mod tests;
