//! The kinds of staged update runs, in both scopes.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube_core::CustomResourceExt;
use serde_json::{Value, json};

use super::finish_with_served_versions;
use super::twin::NamespacedTwin;
use crate::run::{ClusterApprovalRequest, ClusterStagedUpdateRun, ClusterStagedUpdateStrategy};
use crate::{SERVED_VERSIONS, SERVED_VERSIONS_WITH_ALPHA};

/// The CRDs of these kinds. Each cluster-scoped one is followed by its namespaced twin.
pub(crate) fn crds() -> Result<Vec<Value>, serde_json::Error> {
    let kinds: [(CustomResourceDefinition, NamespacedTwin); 3] = [
        (
            ClusterStagedUpdateRun::crd(),
            NamespacedTwin {
                kind: "StagedUpdateRun",
                plural: "stagedupdateruns",
                short: "sur",
                about: "StagedUpdateRun rolls out one version of a ResourcePlacement to its clusters, stage by stage.",
            },
        ),
        (
            ClusterStagedUpdateStrategy::crd(),
            NamespacedTwin {
                kind: "StagedUpdateStrategy",
                plural: "stagedupdatestrategies",
                short: "sus",
                about: "StagedUpdateStrategy defines the stages for updating the clusters of a ResourcePlacement.",
            },
        ),
        (
            ClusterApprovalRequest::crd(),
            NamespacedTwin {
                kind: "ApprovalRequest",
                plural: "approvalrequests",
                short: "areq",
                about: "ApprovalRequest asks a person whether a StagedUpdateRun may continue.",
            },
        ),
    ];
    let mut crds = Vec::new();
    for (crd, twin) in kinds {
        let mut crd = serde_json::to_value(crd)?;
        let namespaced = twin.convert_crd(crd.clone());
        // KubeFleet's CRD has the status subresource, although there is no status.
        if crd["spec"]["names"]["kind"] == "ClusterStagedUpdateStrategy" {
            crd["spec"]["versions"][0]["subresources"] = json!({ "status": {} });
        }
        crds.push(finish_with_served_versions(
            crd,
            &SERVED_VERSIONS_WITH_ALPHA,
        ));
        crds.push(finish_with_served_versions(namespaced, &SERVED_VERSIONS));
    }
    Ok(crds)
}
