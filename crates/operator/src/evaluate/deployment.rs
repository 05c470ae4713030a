//! Reads the state of a Deployment.

use k8s_openapi::api::apps::v1::{Deployment, DeploymentCondition};

use crate::objects::CONTAINER;

/// The relevant fields of a Deployment. Absent counts are 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Observed<'a> {
    /// Its controller has observed the current generation.
    pub is_observed: bool,
    /// Desired number of Pods.
    pub spec_replicas: i32,
    /// Pods.
    pub replicas: i32,
    /// Pods of the current version.
    pub updated: i32,
    /// Ready Pods.
    pub ready: i32,
    /// Pods that have been ready for long enough.
    pub available: i32,
    /// It made no progress within its deadline.
    pub deadline_exceeded: bool,
    /// Why it can't create Pods.
    pub replica_failure: Option<&'a str>,
    /// Somebody has paused it.
    pub is_paused: bool,
    /// All its Pods were updated and available at some point.
    pub is_complete: bool,
}

impl<'a> Observed<'a> {
    /// Reads a Deployment.
    pub fn of(deployment: &'a Deployment) -> Self {
        let spec_replicas = deployment.spec.as_ref().and_then(|spec| spec.replicas);
        let paused = deployment.spec.as_ref().and_then(|spec| spec.paused);
        let Some(status) = &deployment.status else {
            return Self {
                spec_replicas: spec_replicas.unwrap_or(1),
                is_paused: paused == Some(true),
                ..Self::default()
            };
        };
        let generation = deployment.metadata.generation.unwrap_or(0);
        let conditions = status.conditions.as_deref().unwrap_or_default();
        let find = |type_: &str| conditions.iter().find(|one| one.type_ == type_);
        let progress = |status: &str, reason: &str| {
            find("Progressing")
                .is_some_and(|one| one.status == status && one.reason.as_deref() == Some(reason))
        };
        Self {
            is_observed: status.observed_generation.unwrap_or(0) >= generation,
            spec_replicas: spec_replicas.unwrap_or(1),
            replicas: status.replicas.unwrap_or(0),
            updated: status.updated_replicas.unwrap_or(0),
            ready: status.ready_replicas.unwrap_or(0),
            available: status.available_replicas.unwrap_or(0),
            deadline_exceeded: progress("False", "ProgressDeadlineExceeded"),
            replica_failure: find("ReplicaFailure")
                .filter(|one| one.status == "True")
                .map(message),
            is_paused: paused == Some(true),
            is_complete: progress("True", "NewReplicaSetAvailable"),
        }
    }

    /// Whether it is scaled to zero and no Pod serves.
    pub const fn is_at_zero(&self) -> bool {
        self.is_observed && self.spec_replicas == 0 && self.ready == 0 && self.available == 0
    }

    /// Whether it has the desired number of Pods, and all are updated, ready and available.
    pub const fn is_rolled_out(&self, desired: i32) -> bool {
        self.is_observed
            && self.is_complete
            && self.spec_replicas == desired
            && self.replicas == desired
            && self.updated == desired
            && self.ready == desired
            && self.available == desired
    }
}

fn message(condition: &DeploymentCondition) -> &str {
    condition.message.as_deref().unwrap_or_default()
}

/// The image of our container, even if others have added containers before it.
pub fn image(deployment: &Deployment) -> Option<String> {
    let template = &deployment.spec.as_ref()?.template;
    let mut containers = template.spec.as_ref()?.containers.iter();
    containers.find(|one| one.name == CONTAINER)?.image.clone()
}
