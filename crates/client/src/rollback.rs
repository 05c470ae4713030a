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
use windlass_api::collections::StableSort;
use windlass_api::names::master_snapshot_index;
use windlass_api::registry::keys;
use windlass_api::registry::keys::OVERRIDES_BEFORE;
use windlass_api::run::{RunState, UpdateRunSpec};
use windlass_api::scoped::{Binding, Placement, Scope, Snapshot, UpdateRun, UpdateStrategy};
use windlass_api::version::VersionName;
use windlass_api::{ObjectKey, text};
use windlass_cluster::{ApiError, Writer};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::planner::history::History;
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
    /// Digest of the version that it leaves.
    pub leaves: Option<String>,
    /// The snapshot index to roll back to.
    pub to: u64,
    /// The runs in progress that the new run supersedes.
    pub ends: Vec<String>,
    /// The run whose override change is undone, if the snapshot index stays the same.
    pub undoes: Option<String>,
    /// A warning that names the clusters that get the current overrides instead of the earlier ones.
    pub warning: Option<String>,
}

/// Returns the run to create, or an existing run that performs the rollback. Writes nothing.
pub async fn plan(hub: &Writer, request: &Request) -> Result<Result<Rollback, UnderWay>, Failure> {
    let key = &request.placement;
    let placement = read_placement(hub, key).await?;
    require_runs(&placement)?;
    let runs = list_runs(hub, key).await?;
    let bindings = objects::bindings(hub.client(), key).await?;
    let all_bindings = Vec::from_iter(&bindings);
    let history = History::of(&placement, runs.iter().collect(), &all_bindings);
    let Target {
        index,
        before,
        undoes,
        only_back,
    } = match in_progress::find(&placement, &runs, &bindings, request)? {
        Some(InProgress::Continues(run)) => return Ok(Err(run)),
        Some(InProgress::NeedsSuccessor(run, index)) => Target::of_run(run, index, &history),
        None => {
            let snapshots = list_snapshot_metadata(hub, key).await?;
            Target::choose(request, &placement, &history, &bindings, &snapshots)?
        }
    };
    let is_same =
        |run: &&UpdateRun| is_rolling_out(run, index) && has_same_overrides(run, request, undoes);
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
    if only_back {
        run.annotations_mut()
            .insert(keys::ONLY_BACK.to_owned(), "true".to_owned());
    }
    let mut warning = None;
    if !request.current_overrides {
        warning = overrides::check_restorable(hub, &history, &bindings, index, before).await?;
        let before = before.unwrap_or(&name).to_owned();
        let annotations = run.annotations_mut();
        annotations.insert(OVERRIDES_BEFORE.to_owned(), before);
    }
    let leaving = Departures::of(&key.name, &bindings, index, only_back);
    let under_way = runs.iter().filter(|run| is_under_way(run));
    Ok(Ok(Rollback {
        run,
        from: leaving.versions,
        clusters: leaving.clusters,
        leaves: Ledger::of(&placement)
            .running()
            .map(|it| it.version.digest.clone()),
        to: index,
        ends: under_way.map(ResourceExt::name_any).collect(),
        undoes: undoes.map(str::to_owned),
        warning,
    }))
}

/// What the run of a rollback brings back.
struct Target<'a> {
    index: u64,
    /// The run that has replaced the overrides of that time.
    before: Option<&'a str>,
    /// The same, if the index stays.
    undoes: Option<&'a str>,
    /// A cluster with an earlier index keeps it.
    only_back: bool,
}

impl<'a> Target<'a> {
    /// The target of a rollback that has not ended.
    fn of_run(run: &'a UpdateRun, index: u64, history: &History<'a>) -> Self {
        let before = run.annotations().get(OVERRIDES_BEFORE).map(String::as_str);
        Self {
            index,
            before: before.or_else(|| history.run_after(index)),
            undoes: None,
            only_back: run.annotations().contains_key(keys::ONLY_BACK),
        }
    }

    fn choose(
        request: &Request,
        placement: &Placement,
        history: &History<'a>,
        bindings: &[Binding],
        snapshots: &[PartialObjectMeta<Snapshot>],
    ) -> Result<Self, Failure> {
        let (name, only_back) = (&request.placement.name, request.to.is_none());
        let running = running_indexes(name, bindings);
        if let Some((index, run)) = last_override_only_change(request, history, &running) {
            return Ok(Self {
                index,
                before: Some(run),
                undoes: Some(run),
                only_back,
            });
        }
        let index = match request.to.filter(|it| running.contains(it)) {
            Some(index) if bindings.iter().any(may_run_any_version) => index,
            _ => StoredVersions::of(name, snapshots).choose(
                request,
                &running,
                &Ledger::of(placement),
            )?,
        };
        Ok(Self {
            index,
            before: history.run_after(index),
            undoes: None,
            only_back,
        })
    }
}

/// If the last change affected only overrides, returns the unchanged snapshot index and the run to undo.
fn last_override_only_change<'a>(
    request: &Request,
    history: &History<'a>,
    running: &BTreeSet<u64>,
) -> Option<(u64, &'a str)> {
    let index = *running
        .last()
        .filter(|_| request.to.is_none() && !request.current_overrides)?;
    Some((index, history.override_change(index)?))
}

/// Whether a run to the same snapshot index also applies the requested overrides.
fn has_same_overrides(run: &UpdateRun, request: &Request, undoes: Option<&str>) -> bool {
    match run.annotations().get(OVERRIDES_BEFORE) {
        Some(before) => !request.current_overrides && undoes.is_none_or(|undone| undone == before),
        None => request.current_overrides,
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
    runs.stable_sort_by_key(|run| (run.creation_timestamp(), run.metadata.name.clone()));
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
