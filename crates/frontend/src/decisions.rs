//! Writes what a user decides about a rollout, with the user's name (docs/reference/decisions.md).

pub mod cluster;

use std::time::Duration;

use k8s_openapi::api::authorization::v1::ResourceAttributes;
use kube::api::ListParams;
use kube::core::ApiResource;
use kube::{Resource, ResourceExt};
use serde_json::{Value, json};
use windlass_api::decisions::{
    ApprovalTool, OF_PAUSE, RollbackRequest, SKIP_LATEST, SkippableGate, is_pausing_value,
    rollback_now_request_name, rollback_reason,
};
use windlass_api::labels::placement_selector;
use windlass_api::registry::keys;
use windlass_api::scoped::{ApprovalRequest, Placement, PolicySnapshot, Scope, UpdateRun};
use windlass_api::{ObjectKey, PLACEMENT_GROUP};
use windlass_cluster::{Writer, clock};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::snapshots::policy_index;
use windlass_status::decisions::paused_condition;
use windlass_views::run::has_ended;

use crate::kubernetes::{ApiErrorContext, is_denied};
use crate::{Failure, checks, objects, runs};

/// How long a command waits for the hub to take note of a decision.
const PATIENCE: Duration = Duration::from_secs(10);
/// How often it looks meanwhile.
const POLL: Duration = Duration::from_millis(50);

/// The user's name. An API server before 1.28 doesn't tell it, and that must not stop a command on a bad day.
pub async fn user_name_or_default(hub: &Writer) -> String {
    checks::user_name(hub).await.unwrap_or_default()
}

/// Sets annotations in one write, and leaves everything else to its owners.
async fn annotate<K>(
    hub: &Writer,
    object: &K,
    values: &[(&str, &str)],
    doing: &str,
) -> Result<(), Failure>
where
    K: Resource<DynamicType = Scope>,
{
    let meta = object.meta();
    let values: Value = values.iter().copied().collect();
    let patch = json!({ "metadata": { "uid": meta.uid, "annotations": values } });
    let (namespace, name) = (meta.namespace.as_deref(), object.name_any());
    let kind = ApiResource::erase::<K>(&Scope::of_namespace(namespace));
    let sent = hub.merge_patch_dyn(&kind, namespace, &name, &patch).await;
    sent.context(doing)
}

/// Waits briefly until `read` returns a value. None if the hub doesn't react in time.
pub async fn poll_for_confirmation<T>(mut read: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    let (until, mut pause) = (clock::monotonic() + PATIENCE, POLL);
    loop {
        let found = read().await;
        if found.is_some() || clock::monotonic() >= until {
            return found;
        }
        clock::sleep(pause).await;
        pause = (pause * 2).min(10 * POLL);
    }
}

/// Waits briefly until a placement is in a state.
pub async fn wait_for_placement(
    hub: &Writer,
    key: &ObjectKey,
    is_so: impl Fn(&Placement) -> bool,
) -> Option<Placement> {
    // Not `poll_for_confirmation`: the compiler can't prove that an async closure is Send, as the dashboard needs.
    let (until, mut pause) = (clock::monotonic() + PATIENCE, POLL);
    loop {
        let found = objects::existing(hub.client(), key).await.ok().flatten();
        let found = found.filter(&is_so);
        if found.is_some() || clock::monotonic() >= until {
            return found;
        }
        clock::sleep(pause).await;
        pause = (pause * 2).min(10 * POLL);
    }
}

/// Whether a placement's annotation pauses it.
pub fn is_paused(placement: &Placement) -> bool {
    let value = placement.annotations().get(keys::PAUSE);
    value.is_some_and(|it| is_pausing_value(it))
}

/// Pauses a placement. With a target, a rolling update goes back to it.
pub async fn pause(
    hub: &Writer,
    placement: &Placement,
    reason: &str,
    target: Option<&RollbackRequest>,
) -> Result<(), Failure> {
    let index = target.map(|it| it.index.to_string()).unwrap_or_default();
    let (user, target) = (
        user_name_or_default(hub).await,
        target.map(|it| json!(it).to_string()),
    );
    let target = target.unwrap_or_default();
    let values = [
        (keys::PAUSE, "true"),
        (keys::PAUSE_BY, &user),
        (keys::PAUSE_REASON, reason),
        (keys::PAUSED_FOR, &index),
        (keys::ROLLBACK_TO, &target),
    ];
    annotate(hub, placement, &values, "pausing the placement").await
}

/// Pauses a rolling update, and takes it back.
pub async fn roll_back(
    hub: &Writer,
    placement: &Placement,
    target: &RollbackRequest,
    why: &str,
) -> Result<(), Failure> {
    let colon = if why.is_empty() { "" } else { ": " };
    let reason = format!("{}{colon}{why}", rollback_reason(target.index));
    pause(hub, placement, &reason, Some(target)).await
}

/// Waits briefly until the hub reports that a placement is paused, or is not. None if it doesn't.
///
/// A hub that is down or starting makes no copy of the decision, so a tool that replaces the placement would undo it.
/// The command then makes that copy, if the user may.
pub async fn confirm_pause(hub: &Writer, key: &ObjectKey, is_paused: bool) -> Option<Placement> {
    let confirmed =
        wait_for_placement(hub, key, |it| paused_condition(it).is_some() == is_paused).await;
    copy_pause(hub, key, confirmed.clone()).await;
    confirmed
}

async fn copy_pause(hub: &Writer, key: &ObjectKey, confirmed: Option<Placement>) -> Option<()> {
    let placement: Placement = match confirmed {
        Some(placement) => placement,
        None => objects::existing(hub.client(), key).await.ok()??,
    };
    let values = OF_PAUSE
        .into_iter()
        .filter_map(|key| Some((key, placement.annotations().get(key)?.as_str())));
    let values = Vec::from_iter(values);
    let own = ListParams::default().labels(&placement_selector(&key.name));
    let api = api_in::<PolicySnapshot>(hub.client().clone(), &key.namespace);
    let latest = api
        .list(&own)
        .await
        .ok()?
        .into_iter()
        .max_by_key(policy_index)?;
    let lacks =
        |(key, value): &(&str, &str)| latest.annotations().get(*key).is_none_or(|it| it != value);
    if !values.iter().any(lacks) {
        return None;
    }
    annotate(hub, &latest, &values, "copying the pause")
        .await
        .ok()
}

/// Ends a pause, and the rollback of a rolling update.
/// The reason is for the log.
pub async fn resume(hub: &Writer, placement: &Placement, reason: &str) -> Result<(), Failure> {
    let user = user_name_or_default(hub).await;
    let values = [
        (keys::PAUSE, "false"),
        (keys::PAUSE_BY, &user),
        (keys::PAUSE_REASON, reason),
        (keys::PAUSED_FOR, ""),
        (keys::ROLLBACK_TO, ""),
    ];
    annotate(hub, placement, &values, "resuming the placement").await
}

/// Lets a rolling update head for the version on the hub again, although it was rolled back.
pub async fn retry(hub: &Writer, placement: &Placement) -> Result<(), Failure> {
    let values = [(keys::RETRY_OF, "latest")];
    annotate(hub, placement, &values, "asking for the retry").await
}

/// Lets the latest version of a placement pass these gates.
pub async fn skip_gates_for_placement(
    hub: &Writer,
    placement: &Placement,
    gates: &[SkippableGate],
) -> Result<(), Failure> {
    let user = user_name_or_default(hub).await;
    let values = gates.iter().flat_map(|it| {
        [
            (it.skip_annotation(), SKIP_LATEST),
            (it.skipped_by_annotation(), &*user),
        ]
    });
    annotate(hub, placement, &Vec::from_iter(values), "skipping the gate").await
}

/// Lets a run pass these gates.
pub async fn skip_gates_for_run(
    hub: &Writer,
    run: &UpdateRun,
    gates: &[SkippableGate],
) -> Result<(), Failure> {
    let user = user_name_or_default(hub).await;
    let new = gates
        .iter()
        .filter(|it| !run.annotations().contains_key(it.skipped_by_annotation()));
    let values = Vec::from_iter(new.map(|it| (it.skipped_by_annotation(), &*user)));
    annotate(hub, run, &values, "skipping the gate").await
}

/// Ends a run, which takes its clusters back.
pub async fn abort(hub: &Writer, run: &UpdateRun) -> Result<(), Failure> {
    annotate(
        hub,
        run,
        &[(keys::ABORT_BY, &user_name_or_default(hub).await)],
        "aborting the run",
    )
    .await
}

/// Fails if the API server says that the user can't approve in this namespace.
pub async fn require_approver(hub: &Writer, namespace: &str) -> Result<(), Failure> {
    let resource = ApprovalRequest::plural(&Scope::of_namespace(Some(namespace))).into_owned();
    let right = ResourceAttributes {
        group: Some(PLACEMENT_GROUP.to_owned()),
        resource: Some(resource.clone()),
        subresource: Some("status".to_owned()),
        namespace: Some(namespace.to_owned()),
        verb: Some("patch".to_owned()),
        ..ResourceAttributes::default()
    };
    match is_denied(hub, right).await {
        false => Ok(()),
        true => Err(format!(
            "--now skips approvals, so it needs an approver's right to patch {resource}/status; nothing was changed. \
             Ask an approver, or roll back without --now"
        )
        .into()),
    }
}

/// Lets a rollback skip its waiting times and approvals. The hub asks for one approval of that, and this gives it.
pub async fn expedite_rollback(hub: &Writer, key: &ObjectKey) -> Result<(), Failure> {
    let run = runs::read(hub, key).await?;
    if !run.annotations().contains_key(keys::NOW) {
        annotate(hub, &run, &[(keys::NOW, "true")], "changing the run").await?;
    }
    let (name, requests) = (
        rollback_now_request_name(&key.name),
        api_in::<ApprovalRequest>(hub.client().clone(), &key.namespace),
    );
    let is_asked = poll_for_confirmation(async || match requests.get_opt(&name).await.ok()? {
        Some(_) => Some(true),
        None => has_ended(&runs::read(hub, key).await.ok()?).then_some(false),
    });
    match is_asked.await {
        Some(true) => runs::approve_request(hub, &run, &name, ApprovalTool::RollbackNow).await.map(drop),
        Some(false) => Ok(()),
        None => Err(format!(
            "the hub has not asked for approval {name}, so {} keeps its waiting times and approvals. Either the hub is \
             not running, or the run gives a cluster a later version; check the run, and try again",
            key.name
        )
        .into()),
    }
}
