//! Reads the state of a Deployment.

use k8s_openapi::api::apps::v1::{Deployment, DeploymentCondition, DeploymentSpec};
use k8s_openapi::api::core::v1::{Container, PodSpec};
use kube::core::DynamicObject;
use serde::Deserialize;

use crate::objects::CONTAINER;

/// The relevant fields of a Deployment. Absent counts are 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ObservedDeployment<'a> {
    /// The Deployment controller has observed the current generation.
    pub is_observed: bool,
    /// Desired number of Pods.
    pub spec_replicas: i32,
    /// All Pods, of any version.
    pub replicas: i32,
    /// Pods of the current version.
    pub updated: i32,
    /// Ready Pods.
    pub ready: i32,
    /// Pods that have been ready for long enough.
    pub available: i32,
    /// The Deployment made no progress within its deadline.
    pub deadline_exceeded: bool,
    /// Why the Deployment can't create Pods.
    pub replica_failure: Option<&'a str>,
    /// The Deployment is paused.
    pub is_paused: bool,
    /// All Pods were updated and available at some point.
    pub is_complete: bool,
}

impl<'a> ObservedDeployment<'a> {
    /// Reads a Deployment.
    pub(crate) fn of(deployment: &'a Deployment) -> Self {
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

    /// Whether the Deployment is scaled to zero and no Pod serves.
    pub(crate) const fn is_scaled_to_zero(&self) -> bool {
        self.is_observed && self.spec_replicas == 0 && self.ready == 0 && self.available == 0
    }

    /// Whether the Deployment has the desired number of Pods, and all are updated, ready and available.
    pub(crate) const fn is_rolled_out(&self, desired: i32) -> bool {
        self.is_observed
            && self.is_complete
            && self.spec_replicas == desired
            && self.replicas == desired
            && self.updated == desired
            && self.ready == desired
            && self.available == desired
    }
}

/// Decodes only the fields that this module reads. A decoder for the whole Deployment would add a lot of code.
pub(crate) fn decode_deployment(object: DynamicObject) -> serde_json::Result<Deployment> {
    let given = &object.data["spec"];
    let mut containers = Vec::new();
    let listed = given["template"]["spec"]["containers"].as_array();
    for container in listed.into_iter().flatten() {
        containers.push(Container {
            name: Deserialize::deserialize(&container["name"])?,
            image: Deserialize::deserialize(&container["image"])?,
            ..Container::default()
        });
    }
    let mut spec = DeploymentSpec {
        replicas: Deserialize::deserialize(&given["replicas"])?,
        paused: Deserialize::deserialize(&given["paused"])?,
        ..DeploymentSpec::default()
    };
    spec.template.spec = Some(PodSpec {
        containers,
        ..PodSpec::default()
    });
    Ok(Deployment {
        status: Deserialize::deserialize(&object.data["status"])?,
        spec: Some(spec),
        metadata: object.metadata,
    })
}

fn message(condition: &DeploymentCondition) -> &str {
    condition.message.as_deref().unwrap_or_default()
}

/// The image of our container, even if others have added containers before it.
pub(crate) fn image(deployment: &Deployment) -> Option<String> {
    let template = &deployment.spec.as_ref()?.template;
    let mut containers = template.spec.as_ref()?.containers.iter();
    containers.find(|one| one.name == CONTAINER)?.image.clone()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn partial_decoding_matches_decoding_the_whole_deployment() {
        let containers =
            json!([{"name": "proxy"}, {"name": CONTAINER, "image": "i:1", "args": ["a"]}]);
        let failure = json!({"type": "ReplicaFailure", "status": "True", "message": "quota"});
        for object in [
            json!({"metadata": {}}),
            json!({"metadata": {"generation": 2},
                "spec": {"replicas": 3, "paused": true, "template": {"spec": {"containers": containers}}},
                "status": {"observedGeneration": 1, "readyReplicas": 2, "conditions": [failure]}}),
        ] {
            let part = decode_deployment(serde_json::from_value(object.clone()).unwrap()).unwrap();
            let whole: Deployment = serde_json::from_value(object).unwrap();
            assert_eq!(
                ObservedDeployment::of(&part),
                ObservedDeployment::of(&whole)
            );
            assert_eq!(image(&part), image(&whole));
        }
    }
}
