//! The order in which objects are removed. Controllers go after everything that they may have to finalize:
//!
//! 1. custom resources;
//! 2. CustomResourceDefinitions, with the resources that others have created;
//! 3. other objects with a controller's finalizer, and then such Namespaces if no workload is in them;
//! 4. webhook configurations and APIServices;
//! 5. workloads and Services with a controller's finalizer;
//! 6. the rest, in the reverse order of an apply: workloads first, and Namespaces last.

use std::cmp::Reverse;
use std::collections::HashSet;

use kube::ResourceExt;
use kube::core::DynamicObject;
use windlass_objects::deletion::{can_block_other_objects, is_container, is_crd, is_workload};
use windlass_objects::manifest::ManifestId;
use windlass_objects::volumes::VOLUME;

use crate::rules::removal_delay::DependencyNeed;
use crate::rules::waves::{LAST, WEBHOOKS, wave};

/// A step of a removal. Earlier ones come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RemovalStage {
    Resources,
    Definitions,
    Finalized,
    FinalizedNamespaces,
    Webhooks,
    FinalizedServers,
    Rest(Reverse<u16>),
}

impl RemovalStage {
    /// The stage of an object, as far as its kind tells.
    pub(crate) fn of_kind(id: &ManifestId) -> Self {
        match wave(id) {
            LAST => Self::Resources,
            _ if is_crd(id) => Self::Definitions,
            WEBHOOKS => Self::Webhooks,
            // A volume stays while its claim does, so the claims of its wave are deleted first.
            number if id.kind == VOLUME => Self::Rest(Reverse(number - 1)),
            number => Self::Rest(Reverse(number)),
        }
    }
}

/// Whether an object is a workload of Kubernetes itself, and so may be a controller.
pub(super) fn is_built_in_workload(id: &ManifestId) -> bool {
    is_workload(id) && wave(id) != LAST
}

/// Whether a controller other than Kubernetes' own must act before an object is gone.
pub(super) fn has_controller_finalizer(live: &DynamicObject) -> bool {
    let is_built_in = |finalizer: &String| {
        let domain = finalizer.split('/').next().unwrap_or_default();
        [
            "orphan",
            "foregroundDeletion",
            "external-attacher",
            "kubernetes.io",
        ]
        .contains(&domain)
            || domain.ends_with(".kubernetes.io")
    };
    !live.finalizers().iter().all(is_built_in)
}

/// Which of the objects in a removal have a controller's finalizer.
#[derive(Default)]
pub(super) struct ObjectsWithFinalizers {
    objects: HashSet<ManifestId>,
    /// Those Namespaces among them that can go before the workloads.
    namespaces: HashSet<String>,
}

impl ObjectsWithFinalizers {
    pub(super) fn new(objects: HashSet<ManifestId>, all: &[ManifestId]) -> Self {
        let has_workloads = |name: &String| {
            let mut workloads = all.iter().filter(|id| is_built_in_workload(id));
            workloads.any(|id| id.namespace.as_ref() == Some(name))
        };
        let containers = objects.iter().filter(|id| is_container(id));
        let names = containers.map(|id| id.name.clone());
        let namespaces = names.filter(|name| !has_workloads(name)).collect();
        Self {
            objects,
            namespaces,
        }
    }

    pub(super) fn stage(&self, id: &ManifestId) -> RemovalStage {
        let usual = RemovalStage::of_kind(id);
        let is_inside = id.namespace.iter().any(|it| self.namespaces.contains(it));
        match id.kind.as_str() {
            _ if usual < RemovalStage::Finalized => usual,
            "Namespace" if self.namespaces.contains(&id.name) => RemovalStage::FinalizedNamespaces,
            _ if is_inside => RemovalStage::Finalized,
            // A volume waits for its claim, and that for the Pods.
            "Namespace" | "PersistentVolume" => usual,
            _ if !self.objects.contains(id) => usual,
            kind if kind == "Service" || is_built_in_workload(id) => RemovalStage::FinalizedServers,
            _ => RemovalStage::Finalized,
        }
    }
}

/// What the objects of earlier stages still need.
#[derive(Debug, Default)]
pub(super) struct RemovalBarrier {
    need: DependencyNeed,
    /// The most that objects other than custom resources can hold back.
    limit: DependencyNeed,
    /// A controller needs rights or defines its kinds, so without either the workloads can't finalize anything.
    may_finalize: bool,
}

impl RemovalBarrier {
    /// `limit`: the most that objects other than custom resources can hold back.
    pub(super) fn new(all: &[ManifestId], limit: DependencyNeed) -> Self {
        let has_workloads = all.iter().any(is_built_in_workload);
        let is_of_controller =
            |id: &ManifestId| is_crd(id) || id.group == "rbac.authorization.k8s.io";
        Self {
            need: DependencyNeed::Nothing,
            limit: if has_workloads {
                limit
            } else {
                DependencyNeed::Nothing
            },
            may_finalize: has_workloads && all.iter().any(is_of_controller),
        }
    }

    /// Whether the stages of the remaining objects depend on their finalizers.
    pub(crate) fn depends_on_finalizers(&self) -> bool {
        self.limit > DependencyNeed::Nothing && self.need < DependencyNeed::Workloads
    }

    /// Records what an object needs that is still there after its stage.
    pub(crate) fn record_need(&mut self, stage: RemovalStage, need: DependencyNeed) {
        self.need = self.need.max(self.effective_need(stage, need));
    }

    /// How much of what an object needs is granted.
    pub(crate) fn effective_need(
        &self,
        stage: RemovalStage,
        need: DependencyNeed,
    ) -> DependencyNeed {
        match (stage, need) {
            (RemovalStage::Rest(_), _) => DependencyNeed::Nothing,
            (RemovalStage::Resources, DependencyNeed::Nothing) => need,
            (RemovalStage::Resources, _) => DependencyNeed::Everything,
            _ if self.limit == DependencyNeed::Nothing => DependencyNeed::Nothing,
            _ => need.min(self.limit),
        }
    }

    /// Whether an object must wait until objects of earlier stages are gone.
    pub(crate) fn blocks_removal(&self, id: &ManifestId) -> bool {
        self.need == DependencyNeed::Everything
            || self.need == DependencyNeed::Workloads && !can_block_other_objects(id)
    }

    /// Whether the objects may include an operator.
    pub(crate) const fn may_have_operator(&self) -> bool {
        self.may_finalize
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::id_for;

    fn id(api_version: &str, kind: &str, namespace: &str, name: &str) -> ManifestId {
        ManifestId {
            namespace: Some(namespace.to_owned()).filter(|it| !it.is_empty()),
            name: name.to_owned(),
            ..id_for(api_version, kind)
        }
    }

    #[test]
    fn a_volume_goes_after_its_claim_and_before_the_namespaces() {
        let stages = [
            id("v1", "PersistentVolumeClaim", "n", "data"),
            id("v1", "PersistentVolume", "", "v"),
            id("v1", "Namespace", "", "n"),
        ]
        .map(|it| RemovalStage::of_kind(&it));
        assert!(stages.is_sorted_by(|a, b| a < b), "{stages:?}");
    }

    #[test]
    fn workloads_go_after_what_they_may_have_to_finalize() {
        // In the expected order, with whether each has a controller's finalizer.
        let rows = [
            (id("example.com/v1", "Database", "shop", "main"), false),
            (
                id(
                    "apiextensions.k8s.io/v1",
                    "CustomResourceDefinition",
                    "",
                    "d",
                ),
                false,
            ),
            (id("v1", "Secret", "operator", "finalized"), true),
            (id("v1", "ConfigMap", "shop", "inside"), false),
            (id("v1", "Namespace", "", "shop"), true),
            (
                id("apiregistration.k8s.io/v1", "APIService", "", "a"),
                false,
            ),
            (id("apps/v1", "Deployment", "operator", "app"), true),
            (id("apps/v1", "Deployment", "operator", "operator"), false),
            (id("v1", "PersistentVolume", "", "v"), true),
            (id("v1", "ServiceAccount", "operator", "operator"), false),
            (id("v1", "Namespace", "", "operator"), true),
        ];
        let all: Vec<_> = rows.iter().map(|(id, _)| id.clone()).collect();
        let finalized = rows.iter().filter(|row| row.1).map(|row| row.0.clone());
        let finalized = ObjectsWithFinalizers::new(finalized.collect(), &all);
        let stages: Vec<_> = all.iter().map(|id| finalized.stage(id)).collect();
        assert!(stages.is_sorted(), "{stages:?}");
        assert!(stages[3] < stages[4] && stages[5] < stages[6] && stages[6] < stages[7]);
    }

    #[test]
    fn finalizers_of_kubernetes_itself_need_no_controller() {
        for (finalizer, expected) in [
            ("kubernetes.io/pvc-protection", false),
            ("service.kubernetes.io/load-balancer-cleanup", false),
            ("foregroundDeletion", false),
            ("example.com/cleanup", true),
            ("finalizer", true),
        ] {
            let live = serde_json::from_value(json!({"metadata": {"finalizers": [finalizer]}}));
            assert_eq!(
                has_controller_finalizer(&live.unwrap()),
                expected,
                "{finalizer}"
            );
        }
    }
}
