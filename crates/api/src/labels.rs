//! Labels, annotations and finalizers.

use crate::registry::keys;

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
/// On a credentials Secret: the cluster that the credentials are for.
pub const CREDENTIALS_CLUSTER: &str = keys::CLUSTER;
/// On every object that we apply to a member; watches on members are scoped to it.
pub const PLACED: &str = keys::PLACED;
/// Value of [`PLACED`].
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
/// How manifests reach a member: `push`; absent means pull.
pub const DELIVERY: &str = keys::DELIVERY;
/// Value of [`DELIVERY`] for push.
pub const DELIVERY_PUSH: &str = "push";
/// On a MemberCluster: the UID of the cluster's kube-system namespace, which identifies the cluster under any name.
pub const CLUSTER_UID: &str = keys::CLUSTER_UID;
/// On a MemberCluster without [`CLUSTER_UID`]: the UID of the cluster that had the name before.
pub const REPLACED_CLUSTER_UID: &str = keys::REPLACED_CLUSTER_UID;
/// On a MemberCluster: the delivery mode to migrate to, `push` or `pull`.
pub const MIGRATE_TO: &str = keys::MIGRATE_TO;
/// Value of [`MIGRATE_TO`] for pull.
pub const DELIVERY_PULL: &str = "pull";
/// On a Work: the generation and the digest of the spec that the hub last wrote, separated by a slash.
pub const WRITTEN: &str = keys::WRITTEN;
/// On a Work: a short hash of the names of its objects.
pub const WORK_OBJECTS: &str = keys::OBJECTS;
/// On a Work: the Namespaces among its objects, separated by commas.
pub const WORK_NAMESPACES: &str = keys::NAMESPACES;
/// On a Work: the namespaces that its objects are in, separated by commas.
pub const WORK_IN_NAMESPACES: &str = keys::IN_NAMESPACES;
/// On the first Work of a placement: what the Windlass agent must do with the placement's Works, as JSON.
pub const ORDER: &str = keys::ORDER;
/// On the first Work of a placement: the hub's answer to the Windlass agent's question about deletions, as JSON.
pub const ANSWER: &str = keys::ANSWER;
/// On the first Work of a placement: the digest of a desired state that our agent must not apply for now.
pub const PAUSED: &str = keys::PAUSED;
/// Label of the Secrets in which the Windlass agent keeps copies of Works. The value is the cluster's name.
pub const WORK_COPY: &str = keys::WORK_COPY;
/// On the namespace of a cluster with an agent: the Works and Namespaces that have left objects on the cluster.
pub const LEFT_ON_CLUSTER: &str = keys::LEFT_ON_CLUSTER;
/// On a Work: UID of the placement that it was written for.
pub const PLACEMENT_UID: &str = keys::PLACEMENT_UID;
/// On an eviction: its own UID, once the hub has read it. One that is restored from a backup has another UID.
pub const EVICTION_UID: &str = keys::EVICTION_UID;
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
/// On a Namespace or CRD: it may be deleted together with its contents.
pub const ALLOW_CASCADE: &str = keys::ALLOW_CASCADE;
/// On a binding: its placement's deleteStrategy, unless that is the default. On a placement: it was deleted with
/// `--cascade=orphan`.
pub const DELETE_STRATEGY: &str = keys::DELETE_STRATEGY;
/// On a placement: its own UID once the hub knows that somebody deleted the placement, and not its
/// CustomResourceDefinition. Until then, deleting the placement deletes nothing on the clusters. `false` on the placement of
/// an Addon: the deletion of the Addon has to be confirmed first.
pub const DELETION_CONFIRMED: &str = keys::DELETION_CONFIRMED;
/// On a binding: the cluster's record of a version that the hub does not know. The hub may replace exactly that version
/// with its own.
pub const REPLACE_VERSION: &str = keys::REPLACE_VERSION;
/// On a binding: SHA-256 of the override effects that are currently allowed on its cluster, or `none`.
pub const OVERRIDES_MAY: &str = keys::OVERRIDES_MAY;
/// Value of [`DELETE_STRATEGY`].
pub const ABANDON: &str = "Abandon";
/// On a MemberCluster that is being deleted: placed objects are removed too.
pub const PURGE: &str = keys::PURGE;
/// On a MemberCluster that is being deleted: the hub doesn't wait for the cluster while it is unreachable.
pub const FORCE_LEAVE: &str = keys::FORCE_LEAVE;
/// On a MemberCluster that leaves or migrates to an agent: the hub has asked the cluster to revoke the hub's rights.
/// From then on, a denied request means that the rights are gone.
pub const RIGHTS_ASKED_BACK: &str = keys::RIGHTS_ASKED_BACK;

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
/// On an Addon: before it is deleted, the hub confirms the deletion on its placement, or removes the owner references if the
/// CustomResourceDefinition is being deleted.
pub const ADDON_FINALIZER: &str = keys::ADDON_CLEANUP;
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
/// On a binding: UID of the update run that changed it last.
pub const MOVED_BY_RUN: &str = keys::UPDATE_RUN;
/// On the objects that the hub creates for an Addon: the Addon's name.
pub const ADDON: &str = keys::ADDON;
/// Annotation of an envelope in a resource snapshot: the envelope holds only what the hub has rendered for an Addon.
/// The value is the digest of the whole render's content. The hub sets it during selection, and removes it from
/// envelopes that others wrote.
pub const ADDON_VOUCHED: &str = keys::ADDON_VOUCHED;
/// On a resource snapshot's master, annotation: the Addons whose renders it holds, each as `name=digest`
/// with the value of [`ADDON_VOUCHED`], separated by commas.
pub const ADDON_RENDERS: &str = keys::ADDON_RENDERS;
/// Annotation of an Addon's envelopes: the digest of the render's inputs. All envelopes of a render have the same one.
pub const ADDON_RENDER: &str = keys::ADDON_RENDER;
/// On the envelopes of an Addon, annotation: how many envelopes that render has in all.
pub const ADDON_PARTS: &str = keys::ADDON_PARTS;
/// On an AddonRepository: requests an immediate sync. Each new value requests another one.
pub const SYNC_REQUESTED_AT: &str = keys::SYNC_REQUESTED_AT;
/// On an AddonChart: the name of its AddonRepository, if that fits in a label value.
pub const ADDON_REPOSITORY: &str = keys::ADDON_REPOSITORY;
/// On a placement: with `true`, objects that are deleted or no longer selected on the hub stay on the clusters, and the
/// placement's own deletion is held. `all` also holds removals from envelopes and charts, overrides of type Delete, and
/// clusters that the policy deselects.
pub const DELETION_PROTECTION: &str = keys::DELETION_PROTECTION;
/// Annotation of a placed object: it stays on the clusters, whatever happens to it on the hub.
pub const KEEP: &str = keys::KEEP;
/// Helm's annotation. The value `keep` has the effect of [`KEEP`].
pub const HELM_RESOURCE_POLICY: &str = "helm.sh/resource-policy";
/// On a binding: an eviction deletes it. The value says whether its cluster had a taint then.
pub const EVICTED: &str = keys::EVICTED;
/// Prefix of an annotation on a member's Namespace. It lists the labels and annotations added by a placement that
/// shares the Namespace with its owner.
pub const SHARED_BY: &str = keys::SHARED_BY_PREFIX;
/// Annotation in which `kubectl apply` records what it has applied.
pub const KUBECTL_LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// Annotation of an object that stayed on a cluster when the cluster left the fleet: the UID of the placement that
/// created it. The hub uses it to recognise the object when the cluster joins again.
pub const CREATED_BY: &str = keys::CREATED_BY;
/// Annotation of the first part of a resource snapshot: the rules by which its objects were selected. If it is absent,
/// they are KubeFleet's rules.
pub const SELECTION_RULES: &str = keys::SELECTION_RULES;
/// Annotation of the first part of a resource snapshot, under strategy External: `true` once a binding has named it.
pub const ROLLED_OUT: &str = keys::ROLLED_OUT;
/// Annotation of a resource snapshot: the first eight characters of the UID of each object, in order, with spaces between;
/// nothing for an object whose UID is not known.
pub const SOURCE_UIDS: &str = keys::SOURCE_UIDS;
/// Annotation of a placed object on the hub: JSON pointers, separated by commas, of fields that are left to the
/// clusters.
pub const IGNORE_FIELDS: &str = keys::IGNORE_FIELDS;
/// Annotation of a placed object on the hub: field managers, separated by commas, whose fields are left to the clusters.
pub const IGNORE_FIELD_MANAGERS: &str = keys::IGNORE_FIELD_MANAGERS;
