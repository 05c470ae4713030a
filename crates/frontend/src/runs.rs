//! Reads update runs, changes their state and approves their stages. Writes are patches, so unknown fields stay.

use kube::Resource;
use kube::core::ApiResource;
use serde_json::{Value, json};
use windlass_api::conditions::{RunCondition, Status};
use windlass_api::decisions::ApprovalTool;
use windlass_api::registry::keys;
use windlass_api::run::RunState;
use windlass_api::scoped::{ApprovalRequest, Scope, UpdateRun};
use windlass_api::{Condition, ObjectKey};
use windlass_cluster::cache::once;
use windlass_cluster::retry::ConflictRetry;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_hub::caches::scoped::api_in;
use windlass_objects::pointer;
use windlass_status::conditions;
use windlass_views::naming::run_text;
use windlass_views::run::is_under_way;
use windlass_views::table::line;

use crate::kubernetes::ApiErrorContext;
use crate::kubernetes::connect::TENANT_HINT;
use crate::{Failure, api_failure, checks, objects};

/// Reads an update run by key.
pub async fn read(hub: &Writer, key: &ObjectKey) -> Result<UpdateRun, Failure> {
    let api = api_in::<UpdateRun>(hub.client().clone(), &key.namespace);
    let run = once::get(&api, &key.name).await;
    let run = run.map_err(|error| refused("reading the run", &error, &key.namespace))?;
    let run = run.complete().map_err(|error| line(error.message()))?.pop();
    let hint = namespace_hint(&key.namespace);
    run.ok_or_else(|| format!("there is no {}{hint}", run_text(key)).into())
}

/// The hint to add `-n`, if the namespace is empty.
fn namespace_hint(namespace: &str) -> &'static str {
    match namespace {
        "" => " (for a StagedUpdateRun, add -n NAMESPACE)",
        _ => "",
    }
}

/// Like [`api_failure`], with a hint for users who have permissions in only one namespace. The hint comes first,
/// because the server's message is long.
pub fn refused(doing: &str, error: &ApiError, namespace: &str) -> Failure {
    let why = api_failure(doing, error);
    match error {
        ApiError::Rejected(_) if namespace.is_empty() => format!("{TENANT_HINT}; {why}").into(),
        _ => why,
    }
}

/// The other runs of the same placement that are in progress. Empty if the runs can't be listed.
pub async fn others(hub: &Writer, run: &UpdateRun) -> Vec<String> {
    let namespace = run.metadata.namespace.as_deref().unwrap_or_default();
    let runs = once::list(&api_in::<UpdateRun>(hub.client().clone(), namespace), None).await;
    let runs = runs.unwrap_or_default();
    objects::warn_unreadable(&runs.unreadable);
    let mut names = Vec::new();
    for other in runs.objects {
        if other.spec.placement_name == run.spec.placement_name
            && other.metadata.uid != run.metadata.uid
            && is_under_way(&other)
        {
            names.extend(other.metadata.name);
        }
    }
    names
}

/// Changes `spec.state` in the name of the user, unless another client has changed it since the run was read.
pub async fn set_state(hub: &Writer, run: &UpdateRun, state: RunState) -> Result<(), Failure> {
    let name = run.metadata.name.as_deref().unwrap_or_default();
    let kind = ApiResource::erase::<UpdateRun>(&Scope::of(run));
    let namespace = run.metadata.namespace.as_deref();
    let user = checks::user_name(hub).await.ok();
    let is_change = run.spec.state != Some(state);
    let mut patch = Vec::new();
    if let Some((user, generation)) = user.zip(run.metadata.generation).filter(|_| is_change) {
        if run.metadata.annotations.is_none() {
            // A JSON patch could create the map only by replacing one that the hub has just written.
            let empty = json!({ "metadata": { "annotations": { keys::STATE_BY: "" } } });
            let sent = hub.merge_patch_dyn(&kind, namespace, name, &empty).await;
            sent.context("changing the run's state")?;
        }
        let path = pointer::child("/metadata/annotations", keys::STATE_BY);
        patch.extend([
            json!({ "op": "test", "path": "/metadata/generation", "value": generation }),
            json!({ "op": "add", "path": path, "value": format!("{}/{user}", generation + 1) }),
        ]);
    }
    if let Some(before) = run.spec.state {
        patch.push(json!({ "op": "test", "path": "/spec/state", "value": before }));
    }
    patch.push(json!({ "op": "add", "path": "/spec/state", "value": state }));
    let patch = serde_json::from_value(Value::Array(patch))?;
    match hub.json_patch_dyn(&kind, namespace, name, &patch).await {
        Ok(_) => Ok(()),
        Err(ApiError::Conflict(_)) => Err(
            "somebody else has just changed the run's state; check the run and try again".into(),
        ),
        Err(error) => Err(api_failure("changing the run's state", &error)),
    }
}

/// The result of an approval.
pub struct Approved {
    /// False if the request was already approved.
    pub is_new: bool,
    /// The user who gave a new approval, if the API server tells who that is.
    pub by: Option<String>,
}

/// Approves a request of a run in the name of the user. The condition's message names the `tool`.
pub async fn approve_request(
    hub: &Writer,
    run: &UpdateRun,
    request: &str,
    tool: ApprovalTool,
) -> Result<Approved, Failure> {
    let key = ObjectKey::of(run);
    let user = checks::user_name(hub).await.ok();
    let mut retry = ConflictRetry::immediate();
    loop {
        let live = read_request(hub, &key.namespace, request).await?;
        if live.spec.parent_stage_rollout != key.name {
            return Err(format!(
                "approval request {request} belongs to run {}, not to this one",
                live.spec.parent_stage_rollout
            )
            .into());
        }
        if is_of_earlier_run(&live, run) {
            return Err(format!(
                "approval request {request} belongs to an earlier run with this name. The hub recreates it; try \
                 again in a moment"
            )
            .into());
        }
        let Some(patch) = approval_patch(&live, tool, user.as_deref(), clock::now()) else {
            return Ok(Approved {
                is_new: false,
                by: None,
            });
        };
        let patch = serde_json::from_value(patch)?;
        let kind = ApiResource::erase::<ApprovalRequest>(&Scope::of(&live));
        let namespace = live.metadata.namespace.as_deref();
        let sent = hub.json_patch_status_dyn(&kind, namespace, request, &patch);
        match sent.await {
            Ok(answer) => {
                let by = answer.data.pointer("/status/approvedBy");
                let by = by.and_then(Value::as_str).map(str::to_owned);
                return Ok(Approved { is_new: true, by });
            }
            Err(ApiError::Conflict(_)) if retry.next_attempt().await => {}
            Err(ApiError::Conflict(_)) => break,
            Err(error) => return Err(api_failure("approving", &error)),
        }
    }
    Err(format!("approval request {request} keeps changing").into())
}

async fn read_request(
    hub: &Writer,
    namespace: &str,
    name: &str,
) -> Result<ApprovalRequest, Failure> {
    let api = api_in::<ApprovalRequest>(hub.client().clone(), namespace);
    let found = api.get_opt(name).await.map_err(ApiError::from_kube);
    let found = found.context("reading the approval request")?;
    found.ok_or_else(|| {
        format!(
            "there is no approval request {name} yet. The hub creates it; try again in a moment"
        )
        .into()
    })
}

/// Whether a request belongs to an earlier run with the same name.
fn is_of_earlier_run(live: &ApprovalRequest, run: &UpdateRun) -> bool {
    let owners = live.metadata.owner_references.iter().flatten();
    let mut uids = owners.map(|owner| Some(&owner.uid));
    uids.next()
        .is_some_and(|uid| uid != run.metadata.uid.as_ref())
}

/// The patch that approves this version of a request. `None` if it is already approved.
fn approval_patch(
    live: &ApprovalRequest,
    tool: ApprovalTool,
    user: Option<&str>,
    now: jiff::Timestamp,
) -> Option<Value> {
    let status = live.status.as_ref();
    let list = status.and_then(|status| status.conditions.as_deref());
    let list = list.unwrap_or_default();
    let is_current = |condition: &&Condition| {
        condition.observed_generation.is_none()
            || condition.observed_generation == live.metadata.generation
    };
    let found = conditions::find(list, RunCondition::Approved.as_str());
    if found
        .filter(is_current)
        .is_some_and(|condition| conditions::status(condition) == Status::True)
    {
        return None;
    }
    let mut conditions = list.to_vec();
    conditions::set(
        &mut conditions,
        conditions::NewCondition {
            type_: RunCondition::Approved.as_str(),
            status: Status::True,
            // KubeFleet's kubectl plugin gives the same reason.
            reason: &format!("{}Approved", ApprovalRequest::kind(&Scope::of(live))),
            message: tool.message().to_owned(),
            observed_generation: live.metadata.generation,
        },
        now,
    );
    let value = match status {
        None => {
            json!({ "op": "add", "path": "/status", "value": { "conditions": conditions } })
        }
        Some(_) => json!({ "op": "add", "path": "/status/conditions", "value": conditions }),
    };
    let mut patch = vec![
        json!({ "op": "test", "path": "/metadata/resourceVersion", "value": live.metadata.resource_version }),
        value,
    ];
    if let Some(user) = user {
        patch.push(json!({ "op": "add", "path": "/status/approvedBy", "value": user }));
    } else if status.is_some_and(|status| status.approved_by.is_some()) {
        // A withdrawn approval has left it.
        patch.push(json!({ "op": "remove", "path": "/status/approvedBy" }));
    }
    Some(Value::Array(patch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn approval_condition_matches_kubefleets_plugin() {
        let now = "2026-01-01T00:05:00Z".parse().unwrap();
        for (namespace, reason) in [
            ("", "ClusterApprovalRequestApproved"),
            ("web", "ApprovalRequestApproved"),
        ] {
            let live = request().within(namespace);
            let patch = approval_patch(&live, ApprovalTool::Command, None, now).unwrap();
            let condition = patch.pointer("/1/value/conditions/0").unwrap();
            assert_eq!(condition["type"], "Approved");
            assert_eq!(condition["status"], "True");
            assert_eq!(condition["reason"], reason);
            assert_eq!(condition["observedGeneration"], 1);
            assert_eq!(patch.pointer("/0/value").unwrap(), "7");
            let mut approved = live;
            approved.status = serde_json::from_value(json!({ "conditions": [condition] })).unwrap();
            assert_eq!(
                approval_patch(&approved, ApprovalTool::Command, None, now),
                None
            );
        }
    }

    #[test]
    fn approval_removes_a_stale_approver() {
        let now = "2026-01-01T00:05:00Z".parse().unwrap();
        let mut left = request();
        left.status = serde_json::from_value(json!({ "approvedBy": "ann" })).unwrap();
        let patch = approval_patch(&left, ApprovalTool::Command, None, now).unwrap();
        let removed = json!({ "op": "remove", "path": "/status/approvedBy" });
        assert_eq!(patch.pointer("/2"), Some(&removed));
        let patch = approval_patch(&left, ApprovalTool::Command, Some("bob"), now).unwrap();
        assert_eq!(patch.pointer("/2/value").unwrap(), "bob");
        assert_eq!(
            approval_patch(&request(), ApprovalTool::Command, None, now)
                .unwrap()
                .pointer("/2"),
            None
        );
    }

    pub(super) fn request() -> ApprovalRequest {
        serde_json::from_value(json!({
            "metadata": { "name": "web-3-after-canary", "generation": 1, "resourceVersion": "7" },
            "spec": { "parentStageRollout": "web-3", "targetStage": "canary" },
        }))
        .unwrap()
    }

    #[test]
    fn cluster_scope_denial_suggests_the_namespace_flag() {
        let rejected = ApiError::Rejected("forbidden at the cluster scope".into());
        let outage = ApiError::transient("away");
        for (error, namespace, expected) in [
            (&rejected, "", true),
            (&rejected, "shop", false),
            (&outage, "", false),
        ] {
            let text = super::refused("reading the runs", error, namespace).to_string();
            assert_eq!(
                text.starts_with("if your rights are for one namespace, add -n NAMESPACE; "),
                expected,
                "{text}"
            );
        }
    }
}
