//! Plans the update run for `windlass run retry`.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
use windlass_api::run::{RunState, UpdateRunSpec};
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_cluster::Writer;
use windlass_status::runs::index_used;
use windlass_views::run::state::{AutoRun, Phase};
use windlass_views::run::{has_ended, view};

use crate::{Failure, rollback};

/// Whether a run has not ended, and is more than prepared.
#[must_use]
pub fn is_active(run: &UpdateRun) -> bool {
    !has_ended(run) && run.spec.state != Some(RunState::Initialize)
}

/// The run that tries a version again: that of an ended run, or else the one on the hub.
pub async fn plan(
    hub: &Writer,
    placement: &Placement,
    first: Option<&UpdateRun>,
) -> Result<UpdateRun, Failure> {
    let key = ObjectKey::of(placement);
    if !placement.uses_runs() {
        return Err(format!("placement {key} uses RollingUpdate, which has no runs").into());
    }
    let all = rollback::list_runs(hub, &key).await?;
    if let Some(active) = all
        .iter()
        .rfind(|run| is_active(run))
        .or(first.filter(|it| !has_ended(it)))
    {
        let name = ObjectKey::of(active);
        return Err(format!(
            "update run {name} has not ended; wait for it, or end it: windlass run abort {name}"
        )
        .into());
    }
    if let Some(first) = first {
        check_retryable(first, &key)?;
    }
    let of_class = rollback::read_class_strategy(hub.client(), placement)
        .await
        .filter(|_| first.is_none());
    let forward = || {
        all.iter()
            .rfind(|it| !it.annotations().contains_key(keys::ROLLBACK_TO))
    };
    let model = first.or_else(forward);
    let strategy = of_class.or_else(|| Some(model?.spec.staged_rollout_strategy_name.clone()));
    let index = first.and_then(|it| {
        index_used(it)
            .map(|it| it.to_string())
            .or_else(|| it.spec.resource_snapshot_index.clone())
    });
    let spec = UpdateRunSpec {
        placement_name: key.name.clone(),
        resource_snapshot_index: index,
        staged_rollout_strategy_name: strategy
            .ok_or_else(|| format!("placement {key} has had no run to try again"))?,
        state: Some(RunState::Run),
        // The class's threshold applies anyway, and may have changed since.
        failure_threshold: model
            .filter(|it| AutoRun::of(it).is_none())
            .and_then(|it| it.spec.failure_threshold.clone()),
        membership_changes: model.and_then(|it| it.spec.membership_changes),
    };
    let mut run =
        UpdateRun::new(&rollback::run_name(placement, "retry", &all), spec).within(&key.namespace);
    run.annotations_mut().insert(
        keys::RETRY_OF.to_owned(),
        first.map(ResourceExt::name_any).unwrap_or_default(),
    );
    Ok(run)
}

fn check_retryable(run: &UpdateRun, placement: &ObjectKey) -> Result<(), Failure> {
    let name = run.name_any();
    let why = if run.annotations().contains_key(keys::ROLLBACK_TO) {
        format!("{name} is a rollback; to try it again: windlass rollback {placement}")
    } else if AutoRun::of(run) == Some(AutoRun::CatchUp) {
        format!(
            "{name} is a catch-up run; to roll out the version on the hub: windlass run retry {placement}"
        )
    } else if view::of(run).state == Phase::Succeeded {
        format!(
            "{name} has succeeded; to roll out the version on the hub: windlass run retry {placement}"
        )
    } else {
        return Ok(());
    };
    Err(why.into())
}
