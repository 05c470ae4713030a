//! Labels, annotations and finalizers.

/// Name of the placement that an object belongs to.
pub const PARENT_PLACEMENT: &str = "kubernetes-fleet.io/parent-CRP";
/// `true` on the latest snapshot of a placement.
pub const IS_LATEST_SNAPSHOT: &str = "kubernetes-fleet.io/is-latest-snapshot";
/// Index of a policy snapshot.
pub const POLICY_INDEX: &str = "kubernetes-fleet.io/policy-index";
/// Index of a resource snapshot.
pub const RESOURCE_INDEX: &str = "kubernetes-fleet.io/resource-index";
/// Index of an override snapshot.
pub const OVERRIDE_INDEX: &str = "kubernetes-fleet.io/override-index";
/// On an override snapshot: the name of its override.
pub const PARENT_OVERRIDE: &str = "kubernetes-fleet.io/parent-resource-override";
/// A MemberCluster's own name.
pub const MEMBER_NAME: &str = "kubernetes-fleet.io/member-name";
/// Marks objects that the hub created for its own use.
pub const IS_FLEET_RESOURCE: &str = "kubernetes-fleet.io/is-fleet-resource";
/// Value of `keys::PLACED`.
pub const PLACED_VALUE: &str = "true";

/// Placement generation that a policy snapshot is valid for.
pub const PLACEMENT_GENERATION: &str = "kubernetes-fleet.io/CRP-generation";
/// On a policy snapshot: the number of clusters that a PickN policy requests.
pub const NUMBER_OF_CLUSTERS: &str = "kubernetes-fleet.io/number-of-clusters";
/// Hash of all selected resources, on the master resource snapshot.
pub const RESOURCE_HASH: &str = "kubernetes-fleet.io/resource-hash";
/// On the master resource snapshot: the number of snapshots in its group.
pub const NUMBER_OF_RESOURCE_SNAPSHOTS: &str = "kubernetes-fleet.io/number-of-resource-snapshots";
/// On the master resource snapshot: the number of selected envelopes.
pub const NUMBER_OF_ENVELOPED_OBJECT: &str = "kubernetes-fleet.io/number-of-enveloped-object";
/// Position of a part, on snapshots that are not the master.
pub const SUBINDEX: &str = "kubernetes-fleet.io/subindex-of-resource-snapshot";
/// State of a binding before it became Unscheduled.
pub const PREVIOUS_BINDING_STATE: &str = "kubernetes-fleet.io/previous-binding-state";
/// Hash of the manifest, on objects on the member.
pub const SPEC_HASH: &str = "kubernetes-fleet.io/spec-hash";
/// The last applied manifest, on objects that needed a three-way merge.
pub const LAST_APPLIED: &str = "kubernetes-fleet.io/last-applied-configuration";
/// Value of `keys::DELIVERY` for push.
pub const DELIVERY_PUSH: &str = "push";
/// Value of `keys::MIGRATE_TO` for pull.
pub const DELIVERY_PULL: &str = "pull";
/// On a Work: the name of its binding.
pub const PARENT_BINDING: &str = "kubernetes-fleet.io/parent-resource-binding";
/// On a Work: index of the resource snapshot that it was last written for.
pub const PARENT_SNAPSHOT_INDEX: &str = "kubernetes-fleet.io/parent-resource-snapshot-index";
/// On the Work of a ResourcePlacement: the placement's namespace.
pub const PARENT_NAMESPACE: &str = "kubernetes-fleet.io/parent-placement-namespace";
/// On the Work of an envelope: the envelope's kind.
pub const ENVELOPE_KIND: &str = "kubernetes-fleet.io/envelope-work";
/// On the Work of an envelope: the envelope's name.
pub const ENVELOPE_NAME: &str = "kubernetes-fleet.io/envelope-name";
/// On the Work of a ResourceEnvelope: the envelope's namespace.
pub const ENVELOPE_NAMESPACE: &str = "kubernetes-fleet.io/envelope-namespace";
/// On a Work, annotation: name of the resource snapshot that it was last written for.
pub const PARENT_SNAPSHOT_NAME: &str = "kubernetes-fleet.io/parent-resource-snapshot-name";
/// On a Work, annotation: hash of the ClusterResourceOverride snapshots that it was last written for.
pub const PARENT_CLUSTER_OVERRIDES_HASH: &str =
    "kubernetes-fleet.io/parent-cluster-resource-override-snapshot-hash";
/// On a Work, annotation: hash of the ResourceOverride snapshots that it was last written for.
pub const PARENT_OVERRIDES_HASH: &str =
    "kubernetes-fleet.io/parent-resource-override-snapshot-hash";
/// Value of `keys::DELETE_STRATEGY`.
pub const ABANDON: &str = "Abandon";

/// Key of the taint on a drained cluster, as in KubeFleet's kubectl plugin.
pub const CORDON_KEY: &str = "cordon-key";
/// Value of the taint [`CORDON_KEY`].
pub const CORDON_VALUE: &str = "cordon-value";

/// On a placement: its snapshots and bindings are cleaned up first.
pub const PLACEMENT_FINALIZER: &str = "kubernetes-fleet.io/crp-cleanup";
/// On a placement, written by other implementations: its bindings are cleaned up first.
pub const SCHEDULER_FINALIZER: &str = "kubernetes-fleet.io/scheduler-cleanup";
/// The scheduler's finalizer on a binding. Only other implementations write it.
pub const SCHEDULER_BINDING_FINALIZER: &str = "kubernetes-fleet.io/scheduler-crb-cleanup";
/// On a binding: its objects on the member are removed first.
pub const WORK_FINALIZER: &str = "kubernetes-fleet.io/work-cleanup";
/// On a MemberCluster, written by other implementations: its ClusterProfile is removed first.
pub const PROFILE_FINALIZER: &str = "kubernetes-fleet.io/cluster-profile-cleanup";
/// On an override: its snapshots are cleaned up first.
pub const OVERRIDE_FINALIZER: &str = "kubernetes-fleet.io/override-cleanup";
/// On a MemberCluster: the cluster leaves the fleet before the object is deleted.
pub const MEMBER_FINALIZER: &str = "kubernetes-fleet.io/membercluster-finalizer";

/// On an approval request: the name of its update run.
pub const TARGET_RUN: &str = "kubernetes-fleet.io/targetUpdateRun";
/// On an approval request: name of the stage that it is about.
pub const TARGET_STAGE: &str = "kubernetes-fleet.io/targetUpdatingStage";
/// On an approval request: `beforeStage` or `afterStage`.
pub const TASK_TYPE: &str = "kubernetes-fleet.io/taskType";
/// On an approval request: `true` if it is the run's current request for its stage.
pub const IS_LATEST_APPROVAL: &str = "kubernetes-fleet.io/isLatestUpdateRunApproval";
/// On an update run: its approval requests are deleted first.
pub const RUN_FINALIZER: &str = "kubernetes-fleet.io/stagedupdaterun-finalizer";
/// Helm's annotation. The value `keep` has the effect of `keys::KEEP`.
pub const HELM_RESOURCE_POLICY: &str = "helm.sh/resource-policy";
/// Annotation in which `kubectl apply` records what it has applied.
pub const KUBECTL_LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The label selector for the objects that belong to a placement.
#[must_use]
pub fn placement_selector(placement: &str) -> String {
    format!("{PARENT_PLACEMENT}={placement}")
}
