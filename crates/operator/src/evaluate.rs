//! Computes the whole status of a Runtime from its observed state.
//!
//! The first matching row applies:
//!
//! | # | situation |
//! |---|---|
//! | 1 | The Runtime is being deleted. The operator writes nothing. |
//! | 2 | The operator can't check whether the Secrets exist. |
//! | 3 | A Secret is missing. |
//! | 4 | An object can't be created or updated, or somebody else keeps changing it. |
//! | 5 | The Deployment does not exist yet, or an old object must be deleted first. |
//! | 6 | The spec asks for 0 replicas, the Deployment has observed that, and no Pod is ready or available. |
//! | 7 | The spec asks for 0 replicas, and the Deployment is still scaling down. |
//! | 8 | The Deployment's generation is observed, and it reports Progressing=False/ProgressDeadlineExceeded. |
//! | 9 | The Deployment's generation is observed, and it reports ReplicaFailure=True. |
//! | 10 | The Deployment's generation is not observed yet. |
//! | 11 | The rollout is incomplete. |
//! | 12 | The rollout is complete. |
//!
//! A rollout is complete when the Deployment has the desired number of Pods, all of them are updated, ready and
//! available, and it reports Progressing=True/NewReplicaSetAvailable.
//!
//! | # | ConfigurationValid | Progressing | Available | Ready |
//! |---|---|---|---|---|
//! | 2 | Unknown/ReferenceCheckFailed | False/ReconciliationFailed | by Pods | False/ReconciliationFailed |
//! | 3 | False/SecretNotFound | False/ConfigurationInvalid | by Pods | False/ConfigurationInvalid |
//! | 4 | True/ReferencesResolved | False/ReconciliationFailed | by Pods | False/ReconciliationFailed |
//! | 5, 11 | True | True/DeploymentProgressing | by Pods | False/RuntimeNotReady |
//! | 6 | True | False/ScaledToZero | False/ScaledToZero | True/ScaledToZero |
//! | 7 | True | True/DeploymentGenerationPending | False/RuntimeUnavailable | False/RuntimeNotReady |
//! | 8, 9 | True | False/DeploymentFailed | by Pods | False/DeploymentFailed |
//! | 10 | True | True/DeploymentGenerationPending | by Pods | False/RuntimeNotReady |
//! | 12 | True | False/ReconciliationComplete | True/RuntimeAvailable | True/RuntimeReady |
//!
//! *By Pods* means True/RuntimeAvailable if a Pod of any version is available, and otherwise False/RuntimeUnavailable.
//! If the spec asks for 0 replicas, it means False/ScaledToZero.
//!
//! | # | Degraded | condition for kstatus |
//! |---|---|---|
//! | 2 | True/ReconciliationFailed | Reconciling/ReconciliationFailed |
//! | 3 | True/ConfigurationInvalid | Stalled/ConfigurationInvalid |
//! | 4 | True/ReconciliationFailed | Reconciling/ReconciliationFailed; Stalled if somebody must act |
//! | 5, 11 | False/AsExpected | Reconciling/DeploymentProgressing |
//! | 6, 12 | False/AsExpected | absent |
//! | 7, 10 | False/AsExpected | Reconciling/DeploymentGenerationPending |
//! | 8 | True/ProgressDeadlineExceeded | Stalled/ProgressDeadlineExceeded |
//! | 9 | True/ReplicaFailure | Stalled/ReplicaFailure |
//!
//! Rows 6 and 7 come before 8 and 9, because an earlier failure does not matter if nothing should run. Row 12 checks
//! more than the counts of ready and available Pods, because old Pods meet those during a rollout. Rows 8 and 9 require
//! an observed generation. Otherwise, a stale condition would mark the change that fixes a failure as failed.

mod conditions;
pub(crate) mod deployment;

use jiff::Timestamp;
use k8s_openapi::api::apps::v1::Deployment;
use windlass_api::runtime::{Runtime, RuntimeStatus};

use self::deployment::ObservedDeployment;

/// The outcome of a reconcile.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Pass {
    /// The check for the Secrets failed, for this reason. Nothing was applied.
    CheckFailed(String),
    /// These Secrets are missing, sorted. Nothing was applied.
    Missing(Vec<String>),
    /// An object can't be created or updated. The message names the object and the cause.
    ApplyFailed(Failure, String),
    /// The named object must be gone before it can be recreated. The objects after it were not applied.
    Waiting(String),
    /// Somebody else keeps changing the named object. The other objects are up to date.
    Quarrelled(String),
    /// All objects are up to date.
    Applied,
}

/// Whether a failure is transient. The operator retries in both cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The failure may be transient, such as an outage or missing credentials.
    Passing,
    /// Somebody must act: the object has another owner, a selector is immutable, or the server rejects the request.
    Standing,
}

/// The observed state of a Runtime.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The Runtime, with its previous status.
    pub runtime: &'a Runtime,
    /// The outcome of the reconcile.
    pub pass: &'a Pass,
    /// The Runtime's Deployment as it was last seen.
    pub deployment: Option<&'a Deployment>,
    /// Whether the Runtime's Service exists.
    pub has_service: bool,
}

/// A row of the status table in the module's documentation, 2 to 12.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Row {
    /// The operator can't check whether the Secrets exist.
    CheckFailed = 2,
    /// A Secret is missing.
    SecretMissing = 3,
    /// An object can't be created or updated, or keeps drifting.
    ApplyFailed = 4,
    /// The Deployment does not exist yet, or an old object must be deleted first.
    NoDeployment = 5,
    /// The spec asks for 0 replicas, and none run.
    AtZero = 6,
    /// The spec asks for 0 replicas, and some may still run.
    ToZero = 7,
    /// The Deployment's current generation exceeded its progress deadline.
    DeadlineExceeded = 8,
    /// The Deployment's current generation can't create Pods.
    ReplicaFailure = 9,
    /// The Deployment's generation is not observed yet.
    Unobserved = 10,
    /// The rollout is incomplete.
    RollingOut = 11,
    /// The rollout is complete.
    RolledOut = 12,
}

/// Returns the matching row of the status table, or `None` if the Runtime is being deleted.
#[must_use]
pub fn row(view: &View<'_>) -> Option<Row> {
    if view.runtime.metadata.deletion_timestamp.is_some() {
        return None;
    }
    match view.pass {
        Pass::CheckFailed(_) => return Some(Row::CheckFailed),
        Pass::Missing(_) => return Some(Row::SecretMissing),
        Pass::ApplyFailed(..) | Pass::Quarrelled(_) => return Some(Row::ApplyFailed),
        Pass::Waiting(_) => return Some(Row::NoDeployment),
        Pass::Applied => {}
    }
    // A terminating Deployment stops serving soon. The operator recreates it when it is gone.
    let is_active = |one: &&Deployment| one.metadata.deletion_timestamp.is_none();
    let Some(deployment) = view.deployment.filter(is_active) else {
        return Some(Row::NoDeployment);
    };
    let observed = ObservedDeployment::of(deployment);
    let desired = view.runtime.spec.desired_replicas();
    Some(if desired == 0 {
        if observed.is_scaled_to_zero() {
            Row::AtZero
        } else {
            Row::ToZero
        }
    } else if !observed.is_observed {
        Row::Unobserved
    } else if observed.deadline_exceeded {
        Row::DeadlineExceeded
    } else if observed.replica_failure.is_some() {
        Row::ReplicaFailure
    } else if observed.is_rolled_out(desired) {
        Row::RolledOut
    } else {
        Row::RollingOut
    })
}

/// Returns the whole status, or `None` during deletion. A transition time changes only with its condition's status.
#[must_use]
pub fn evaluate(view: &View<'_>, now: Timestamp) -> Option<RuntimeStatus> {
    let row = row(view)?;
    let runtime = view.runtime;
    let observed = view.deployment.map(ObservedDeployment::of);
    let available = observed.map_or(0, |observed| observed.available);
    let generation = runtime.metadata.generation;
    let previous = runtime.status.as_ref();
    let old = previous.and_then(|status| status.conditions.as_deref());
    let drafts = conditions::conditions_for_row(row, view, observed.unwrap_or_default());
    let conditions = drafts
        .into_iter()
        .map(|new| new.build(old.unwrap_or_default(), now));
    Some(RuntimeStatus {
        conditions: Some(conditions.collect()),
        observed_generation: generation,
        desired_replicas: Some(runtime.spec.desired_replicas()),
        ready_replicas: Some(observed.map_or(0, |observed| observed.ready)),
        available_replicas: Some(available),
        current_image: view.deployment.and_then(deployment::image),
        endpoint: view.has_service.then(|| endpoint(runtime)).flatten(),
    })
}

/// The in-cluster URL of a Runtime. `None` if it has no name or namespace.
#[must_use]
pub(crate) fn endpoint(runtime: &Runtime) -> Option<String> {
    let name = runtime.metadata.name.as_deref()?;
    let namespace = runtime.metadata.namespace.as_deref()?;
    let port = runtime.spec.port();
    Some(format!(
        "http://{name}.{namespace}.svc.cluster.local:{port}"
    ))
}
