//! One Rust type for both scopes. Placements, their snapshots and their bindings each have a cluster-scoped kind and a
//! namespaced kind, which are otherwise identical.
//!
//! An object with a namespace has the namespaced kind, and an object without one has the cluster-scoped kind.

use std::borrow::Cow;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube_core::{DynamicResourceScope, PartialObjectMeta, Resource};
use serde::{Deserialize, Serialize};

use crate::Condition;
use crate::binding::{BindingSpec, BindingStatus, ClusterState};
use crate::class::{self, MetricCheckSpec, MetricCheckStatus};
use crate::log::PlacementLogSpec;
use crate::placement::{
    GatedRollout, PlacementSpec, PlacementStatus, RollbackStatus, RolloutStrategyType,
    VersionStatus,
};
use crate::run::{
    ApprovalRequestSpec, ApprovalRequestStatus, UpdateRunSpec, UpdateRunStatus, UpdateStrategySpec,
};
use crate::snapshot::{
    PolicySnapshotSpec, PolicySnapshotStatus, ResourceSnapshotSpec, ResourceSnapshotStatus,
};
use crate::{PLACEMENT_GROUP, STORAGE_VERSION};

/// Whether an object has the cluster-scoped or the namespaced kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Scope {
    /// The cluster-scoped kind.
    #[default]
    Cluster,
    /// The namespaced kind.
    Namespaced,
}

impl Scope {
    /// Both scopes, in display order.
    pub const BOTH: [Self; 2] = [Self::Cluster, Self::Namespaced];

    /// The scope for a namespace. A missing or empty namespace means cluster scope.
    #[must_use]
    pub fn of_namespace(namespace: Option<&str>) -> Self {
        match namespace {
            None | Some("") => Self::Cluster,
            Some(_) => Self::Namespaced,
        }
    }

    /// The scope of an object.
    #[must_use]
    pub fn of<K: Resource>(object: &K) -> Self {
        Self::of_namespace(object.meta().namespace.as_deref())
    }
}

/// Declares a kind in both scopes, with (kind, plural) of each. The group and version default to KubeFleet's.
macro_rules! scoped {
    ($(#[$meta:meta])* $name:ident, $spec:ident, $status:ident, $cluster:expr, $namespaced:expr) => {
        scoped!($(#[$meta])* $name, $spec, $status, $cluster, $namespaced, PLACEMENT_GROUP, STORAGE_VERSION);
    };
    (
        $(#[$meta:meta])* $name:ident, $spec:ident, $status:ident, $cluster:expr, $namespaced:expr,
        $group:expr, $version:expr
    ) => {
        $(#[$meta])*
        #[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default)]
        #[serde(rename_all = "camelCase")]
        pub struct $name {
            /// Standard metadata.
            #[serde(default)]
            pub metadata: ObjectMeta,
            /// Desired state.
            pub spec: $spec,
            /// Observed state.
            #[serde(default, skip_serializing_if = "Option::is_none")]
            pub status: Option<$status>,
        }

        impl $name {
            /// A new object, cluster-scoped until it gets a namespace.
            #[must_use]
            pub fn new(name: &str, spec: $spec) -> Self {
                Self {
                    metadata: ObjectMeta {
                        name: Some(name.to_owned()),
                        ..ObjectMeta::default()
                    },
                    spec,
                    status: None,
                }
            }

            /// Moves the object into a namespace. An empty namespace means cluster scope.
            #[must_use]
            pub fn within(mut self, namespace: &str) -> Self {
                self.metadata.namespace =
                    (!namespace.is_empty()).then(|| namespace.to_owned());
                self
            }

            /// The name of the object's kind.
            #[must_use]
            pub fn kind_text(&self) -> &'static str {
                Self::names(Scope::of(self)).0
            }

            const fn names(scope: Scope) -> (&'static str, &'static str) {
                match scope {
                    Scope::Cluster => $cluster,
                    Scope::Namespaced => $namespaced,
                }
            }
        }

        impl Resource for $name {
            type DynamicType = Scope;
            type Scope = DynamicResourceScope;

            fn kind(scope: &Scope) -> Cow<'_, str> {
                Self::names(*scope).0.into()
            }

            fn group(_: &Scope) -> Cow<'_, str> {
                $group.into()
            }

            fn version(_: &Scope) -> Cow<'_, str> {
                $version.into()
            }

            fn plural(scope: &Scope) -> Cow<'_, str> {
                Self::names(*scope).1.into()
            }

            fn meta(&self) -> &ObjectMeta {
                &self.metadata
            }

            fn meta_mut(&mut self) -> &mut ObjectMeta {
                &mut self.metadata
            }
        }
    };
}

scoped!(
    /// What to place, where, and how to roll it out.
    Placement,
    PlacementSpec,
    PlacementStatus,
    ("ClusterResourcePlacement", "clusterresourceplacements"),
    ("ResourcePlacement", "resourceplacements")
);
scoped!(
    /// One version of a placement's policy, with the decisions made for it.
    PolicySnapshot,
    PolicySnapshotSpec,
    PolicySnapshotStatus,
    (
        "ClusterSchedulingPolicySnapshot",
        "clusterschedulingpolicysnapshots"
    ),
    ("SchedulingPolicySnapshot", "schedulingpolicysnapshots")
);
scoped!(
    /// One version of a placement's resources, or a part of one.
    Snapshot,
    ResourceSnapshotSpec,
    ResourceSnapshotStatus,
    ("ClusterResourceSnapshot", "clusterresourcesnapshots"),
    ("ResourceSnapshot", "resourcesnapshots")
);
scoped!(
    /// One placement on one cluster.
    Binding,
    BindingSpec,
    BindingStatus,
    ("ClusterResourceBinding", "clusterresourcebindings"),
    ("ResourceBinding", "resourcebindings")
);

scoped!(
    /// Brings one version of a placement to its clusters, stage by stage.
    UpdateRun,
    UpdateRunSpec,
    UpdateRunStatus,
    ("ClusterStagedUpdateRun", "clusterstagedupdateruns"),
    ("StagedUpdateRun", "stagedupdateruns")
);
scoped!(
    /// The stages of update runs.
    UpdateStrategy,
    UpdateStrategySpec,
    NoStatus,
    (
        "ClusterStagedUpdateStrategy",
        "clusterstagedupdatestrategies"
    ),
    ("StagedUpdateStrategy", "stagedupdatestrategies")
);
scoped!(
    /// Asks a user whether an update run may continue.
    ApprovalRequest,
    ApprovalRequestSpec,
    ApprovalRequestStatus,
    ("ClusterApprovalRequest", "clusterapprovalrequests"),
    ("ApprovalRequest", "approvalrequests")
);
scoped!(
    /// The measurements of one check, for one stage of an update run.
    MetricCheck,
    MetricCheckSpec,
    MetricCheckStatus,
    ("ClusterMetricCheck", "clustermetricchecks"),
    ("MetricCheck", "metricchecks"),
    class::GROUP,
    class::VERSION
);
scoped!(
    /// Who has changed a placement, and what the hub has decided.
    PlacementLog,
    PlacementLogSpec,
    NoStatus,
    ("ClusterPlacementLog", "clusterplacementlogs"),
    ("PlacementLog", "placementlogs"),
    class::GROUP,
    class::VERSION
);

/// Status of a kind that has none.
#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Default)]
pub struct NoStatus {}

/// Metadata of a snapshot object, as the watch delivers it.
pub type SnapshotMeta = PartialObjectMeta<Snapshot>;

impl Binding {
    /// The state of its cluster at the last report. That may be about an earlier spec.
    #[must_use]
    pub fn state(&self) -> ClusterState {
        self.status.as_ref().map(|it| it.state).unwrap_or_default()
    }

    /// The conditions in the status.
    #[must_use]
    pub fn conditions(&self) -> &[Condition] {
        let status = self.status.as_ref();
        status
            .and_then(|it| it.conditions.as_deref())
            .unwrap_or_default()
    }
}

impl Placement {
    /// The conditions in the status.
    #[must_use]
    pub fn conditions(&self) -> &[Condition] {
        let status = self.status.as_ref();
        status
            .and_then(|it| it.conditions.as_deref())
            .unwrap_or_default()
    }

    /// The versions that the status lists, oldest first.
    #[must_use]
    pub fn versions(&self) -> &[VersionStatus] {
        self.status.as_ref().map_or(&[], |it| &it.versions)
    }

    /// The rollback that the status reports.
    #[must_use]
    pub fn rollback(&self) -> Option<&RollbackStatus> {
        self.status.as_ref()?.rollback.as_ref()
    }

    /// What its class holds back, according to the status.
    #[must_use]
    pub fn gated(&self) -> Option<&GatedRollout> {
        self.status.as_ref()?.gated.as_ref()
    }

    /// Whether its strategy is External. That decides the form of the status; [`Self::uses_runs`] says who rolls out.
    #[must_use]
    pub fn has_external_strategy(&self) -> bool {
        let type_ = self.spec.strategy.as_ref().and_then(|it| it.type_);
        type_ == Some(RolloutStrategyType::External)
    }

    /// Whether update runs roll it out: because of its strategy, or because the hub reports that of its class.
    #[must_use]
    pub fn uses_runs(&self) -> bool {
        self.has_external_strategy() || self.gated().is_some_and(|it| it.version_for_runs.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespace_determines_the_kind_and_url_path() {
        for (namespace, kind, path) in [
            (
                "",
                "ClusterResourceBinding",
                "/apis/placement.kubernetes-fleet.io/v1beta1/clusterresourcebindings",
            ),
            (
                "web",
                "ResourceBinding",
                "/apis/placement.kubernetes-fleet.io/v1beta1/namespaces/web/resourcebindings",
            ),
        ] {
            let binding = Binding::new("b", BindingSpec::default()).within(namespace);
            let scope = Scope::of(&binding);
            assert_eq!(binding.kind_text(), kind);
            let namespace = binding.metadata.namespace.as_deref();
            assert_eq!(Binding::url_path(&scope, namespace), path);
        }
    }
}
