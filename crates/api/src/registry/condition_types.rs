//! Condition types, except those that are variants of an enum in this crate.

use super::EntryKind::Condition;

entries! {
    "conditions": Record {
        on "a placement, an Addon, an AddonRepository, a Runtime or a component" by "its controller" {
            /// The state [for kstatus](readiness.md#conditions). On a placement, it has [a summary of the
            /// rollout](../operations/why-is-my-placement-stuck.md#the-summary).
            READY = "Ready", Condition;
            /// True while the controller continues by itself.
            RECONCILING = "Reconciling", Condition;
            /// True while somebody must act.
            STALLED = "Stalled", Condition;
        }
        on "a placement" by "the hub" {
            /// Whether its policy is fulfilled.
            CLUSTER_RESOURCE_PLACEMENT_SCHEDULED = "ClusterResourcePlacementScheduled", Condition;
            /// `ClusterResourcePlacementScheduled` for a ResourcePlacement.
            RESOURCE_PLACEMENT_SCHEDULED = "ResourcePlacementScheduled", Condition;
            /// `RolloutStarted` of all its clusters.
            CLUSTER_RESOURCE_PLACEMENT_ROLLOUT_STARTED = "ClusterResourcePlacementRolloutStarted", Condition;
            /// `ClusterResourcePlacementRolloutStarted` for a ResourcePlacement.
            RESOURCE_PLACEMENT_ROLLOUT_STARTED = "ResourcePlacementRolloutStarted", Condition;
            /// `Overridden` of all its clusters.
            CLUSTER_RESOURCE_PLACEMENT_OVERRIDDEN = "ClusterResourcePlacementOverridden", Condition;
            /// `ClusterResourcePlacementOverridden` for a ResourcePlacement.
            RESOURCE_PLACEMENT_OVERRIDDEN = "ResourcePlacementOverridden", Condition;
            /// `WorkSynchronized` of all its clusters.
            CLUSTER_RESOURCE_PLACEMENT_WORK_SYNCHRONIZED = "ClusterResourcePlacementWorkSynchronized", Condition;
            /// `ClusterResourcePlacementWorkSynchronized` for a ResourcePlacement.
            RESOURCE_PLACEMENT_WORK_SYNCHRONIZED = "ResourcePlacementWorkSynchronized", Condition;
            /// `Applied` of all its clusters.
            CLUSTER_RESOURCE_PLACEMENT_APPLIED = "ClusterResourcePlacementApplied", Condition;
            /// `ClusterResourcePlacementApplied` for a ResourcePlacement.
            RESOURCE_PLACEMENT_APPLIED = "ResourcePlacementApplied", Condition;
            /// `Available` of all its clusters.
            CLUSTER_RESOURCE_PLACEMENT_AVAILABLE = "ClusterResourcePlacementAvailable", Condition;
            /// `ClusterResourcePlacementAvailable` for a ResourcePlacement.
            RESOURCE_PLACEMENT_AVAILABLE = "ResourcePlacementAvailable", Condition;
            /// `DiffReported` of all its clusters.
            CLUSTER_RESOURCE_PLACEMENT_DIFF_REPORTED = "ClusterResourcePlacementDiffReported", Condition;
            /// `ClusterResourcePlacementDiffReported` for a ResourcePlacement.
            RESOURCE_PLACEMENT_DIFF_REPORTED = "ResourcePlacementDiffReported", Condition;
            /// Whether its status was copied into the selected namespace.
            CLUSTER_RESOURCE_PLACEMENT_STATUS_SYNCED = "ClusterResourcePlacementStatusSynced", Condition;
            /// What [the deletion](deletion.md) waits for.
            CLUSTER_RESOURCE_PLACEMENT_DELETING = "ClusterResourcePlacementDeleting", Condition;
            /// `ClusterResourcePlacementDeleting` for a ResourcePlacement.
            RESOURCE_PLACEMENT_DELETING = "ResourcePlacementDeleting", Condition;
            /// True, with the reason `DataLeft`, while a cluster has [data that the app has left](deletion.md#what-stays). It
            /// doesn't affect `Ready`. Absent otherwise.
            CLUSTER_RESOURCE_PLACEMENT_DATA_RETAINED = "ClusterResourcePlacementDataRetained", Condition;
            /// `ClusterResourcePlacementDataRetained` for a ResourcePlacement.
            RESOURCE_PLACEMENT_DATA_RETAINED = "ResourcePlacementDataRetained", Condition;
            /// Whether the hub has [copied the statuses](readiness.md#statuses-that-are-copied-to-the-hub).
            CLUSTER_RESOURCE_PLACEMENT_STATUS_REPORTED_BACK = "ClusterResourcePlacementStatusReportedBack", Condition;
            /// `ClusterResourcePlacementStatusReportedBack` for a ResourcePlacement.
            RESOURCE_PLACEMENT_STATUS_REPORTED_BACK = "ResourcePlacementStatusReportedBack", Condition;
            /// Objects [stay on the clusters](deletion.md#what-deletes-an-object) although they or their cluster are no
            /// longer selected. Absent otherwise.
            CLUSTER_RESOURCE_PLACEMENT_DELETION_HELD = "ClusterResourcePlacementDeletionHeld", Condition;
            /// `ClusterResourcePlacementDeletionHeld` for a ResourcePlacement.
            RESOURCE_PLACEMENT_DELETION_HELD = "ResourcePlacementDeletionHeld", Condition;
            /// True while `AutoRun` has that reason. `status.failedResourceIndex` has the version.
            /// Absent otherwise.
            VERSION_NOT_ROLLED_OUT = "VersionNotRolledOut", Condition;
            /// True while the status [omits entries](../development/design.md#size-of-a-status). `status.omitted`
            /// has the numbers. Absent otherwise.
            STATUS_TRUNCATED = "StatusTruncated", Condition;
            /// The state of its [divided replicas](replicas.md).
            REPLICAS_DIVIDED = "ReplicasDivided", Condition;
            /// True beside `Reconciling`, with the same reason, while [waiting doesn't
            /// help](readiness.md#when-waiting-doesnt-help). Absent otherwise.
            CHANGE_REQUIRED = "ChangeRequired", Condition;
            /// True while the labels of a chosen cluster [no longer match](scheduling.md#when-labels-no-longer-match).
            /// Absent otherwise.
            LABELS_MISMATCHED = "LabelsMismatched", Condition;
        }
        on "a placement or a binding" by "the hub" {
            /// True while a cluster [lacks objects that belong to the app](selection.md#what-an-app-lacks). It doesn't
            /// affect `Ready`. Absent otherwise.
            RESOURCES_MISSING = "ResourcesMissing", Condition;
            /// True while an available workload [keeps Pods of an earlier version](versions.md#what-each-cluster-runs).
            /// It doesn't affect `Ready`. Absent otherwise.
            PODS_OUTDATED = "PodsOutdated", Condition;
            /// True while a cluster's own Argo CD or Flux [may prune placed objects](gitops-marks.md#tracking-marks).
            /// It doesn't affect `Ready`. Absent otherwise.
            TRACKED_ON_CLUSTER = "TrackedOnCluster", Condition;
            /// True while a cluster [keeps a CRD](chart-crds.md) although the chart's has more. It doesn't affect
            /// `Ready`. Absent otherwise.
            CRDS_KEPT = "CRDsKept", Condition;
            /// True while a cluster keeps [what can only go forward](drift.md#what-can-only-go-forward). It doesn't
            /// affect `Ready`. Absent otherwise.
            VALUES_KEPT = "ValuesKept", Condition;
            /// Whether the class's [health rules](health-rules.md) decide availability. Absent if no rule is for a
            /// placed kind. A placement has it only while it is False.
            HEALTH_RULES_APPLIED = "HealthRulesApplied", Condition;
        }
        on "a cluster of a placement, or a policy snapshot" by "the hub" {
            /// Whether the cluster is selected, or the policy is fulfilled.
            SCHEDULED = "Scheduled", Condition;
        }
        on "a cluster of a placement" by "the hub" {
            /// False while the cluster doesn't answer; its other conditions are its last report. Absent otherwise.
            REACHABLE = "Reachable", Condition;
            /// True while the cluster has the latest version, but waits for a rollback, changed overrides or a
            /// changed apply strategy. Not with `--status-form=kubefleet`.
            CHANGE_PENDING = "ChangePending", Condition;
        }
        on "a binding" by "the hub" {
            /// True while an object fails on the cluster. The reason is [the cause](failure-causes.md#causes). The
            /// cluster's entry in the placement has a copy.
            WORKLOAD_FAILING = "WorkloadFailing", Condition;
            /// True while [an error of its delivery](failure-causes.md#errors-that-last) has lasted for 10 seconds;
            /// absent otherwise. The cluster's entry in the placement has a copy.
            DELIVERY_FAILING = "DeliveryFailing", Condition;
            /// The replicas on the cluster, if they are divided, or if the placement has a class and a workload is not
            /// available. `status.observedReplicas` has the numbers.
            REPLICAS_AVAILABLE = "ReplicasAvailable", Condition;
            /// The version has been available, and `Available` is not True now.
            WAS_AVAILABLE = "WasAvailable", Condition;
            /// Since its time, the version has been available, except for new counts and for moments with at least half
            /// of its Pods. It exists only after such an interruption. The bake time counts from it.
            STILL_SERVING = "StillServing", Condition;
            /// Present while the hub [waits for the first status](readiness.md#custom-resources-without-a-status) of a
            /// custom resource. It is Unknown with KubeFleet's agent, which doesn't say whether there is one.
            STATUS_PENDING = "StatusPending", Condition;
            /// The expression `failed` of a [health rule](health-rules.md) is true for an object. The reason is
            /// `FinalFailure` if the rule has `failedIsFinal`.
            HEALTH_RULE_FAILED = "HealthRuleFailed", Condition;
            /// Whether the hub has copied this cluster's statuses.
            STATUS_REPORTED_BACK = "StatusReportedBack", Condition;
            /// True while it waits to delete objects that its version has dropped, and that `leftoverPlacements`
            /// doesn't list; absent otherwise, and with KubeFleet's agent.
            PRUNING = "Pruning", Condition;
            /// The state of its version's [hooks](hooks.md#when-a-hook-fails); absent if that has none.
            HOOKS_SUCCEEDED = "HooksSucceeded", Condition;
            /// `DiffReported` is True, but `diffedPlacements` may lack differences. Absent otherwise.
            DIFF_INCOMPLETE = "DiffIncomplete", Condition;
            /// The cluster [keeps a version](../operations/back-up-and-restore.md#versions-that-clusters-keep) that the
            /// hub doesn't know; the message has the AppliedWork's record. Absent otherwise.
            VERSION_KEPT = "VersionKept", Condition;
            /// The cluster [already runs the app](restores.md#copies-without-a-record) in another version, and waits
            /// for its turn. Absent otherwise.
            COPY_FOUND = "CopyFound", Condition;
        }
        on "a Work" by "an agent" {
            /// The agent has dropped details from the status.
            STATUS_TRIMMED = "StatusTrimmed", Condition;
        }
        on "a MemberCluster" by "the hub" {
            /// Whether the hub is ready for the cluster or its agent.
            READY_TO_JOIN = "ReadyToJoin", Condition;
            /// False while it [is declared lost, or has no ready node](failover.md#health) for placed Pods. True
            /// afterwards, and absent before.
            SERVING = "Serving", Condition;
            /// Whether [the brake](failover.md#the-brake) lets its placements fail over. It is False while [its
            /// credentials are invalid](failover.md#invalid-credentials). Present only while it is unhealthy and a
            /// placement needs that.
            FAILOVER_ALLOWED = "FailoverAllowed", Condition;
            /// Whether [this hub manages the cluster](member-clusters.md#one-hub-per-cluster).
            CLAIMED = "Claimed", Condition;
            /// What a [change between push and pull](../operations/agents.md#change-between-push-and-pull) waits for.
            MIGRATING = "Migrating", Condition;
            /// False while our agent has [another protocol](agent.md#the-protocol) than the hub. Absent otherwise.
            AGENT_COMPATIBLE = "AgentCompatible", Condition;
            /// While it leaves: whether the placed objects still exist, without an owner.
            RELEASED = "Released", Condition;
        }
        on "a MemberCluster" by "the hub or an agent" {
            /// Whether the cluster has joined. Its `agentStatus` and its ClusterProfile have the condition, too.
            JOINED = "Joined", Condition;
            /// Whether the cluster answers, or its agent reports that it is healthy. Its `agentStatus` has the
            /// condition, too.
            HEALTHY = "Healthy", Condition;
            /// False while it has nodes, and none is ready. Absent otherwise.
            NODES_READY = "NodesReady", Condition;
            /// `status.namespaces` lists its namespaces, for [the scheduler](scheduling.md). Unknown until the first
            /// list arrives.
            NAMESPACE_COLLECTION_SUCCEEDED = "NamespaceCollectionSucceeded", Condition;
            /// Whether the cluster accepts the hub's credentials, and when they expire, or whether [their provider
            /// works](credential-providers.md#conditions). With our agent, it is about [the agent's
            /// credentials](agent.md#the-agents-credentials).
            CREDENTIALS_VALID = "CredentialsValid", Condition;
            /// Which keys of the ConfigMap `windlass-properties` [are ignored](member-clusters.md#custom-properties);
            /// only while it exists.
            CUSTOM_PROPERTIES_VALID = "CustomPropertiesValid", Condition;
            /// Whether its properties are up to date.
            CLUSTER_PROPERTY_COLLECTION_SUCCEEDED = "ClusterPropertyCollectionSucceeded", Condition;
        }
        on "a MemberCluster" by "`discover`" {
            /// Whether [the cluster's source](discovery.md#after-a-cluster-has-joined) still describes it.
            DISCOVERED = "Discovered", Condition;
        }
        on "a cluster's `agentStatus`" by "our agent" {
            /// Our agent runs [hooks](hooks.md), and keeps generated values.
            RUNS_HOOKS = "RunsHooks", Condition;
            /// Our agent reads [packs](agent.md#large-apps).
            READS_PACKS = "ReadsPacks", Condition;
            /// Our agent applies a [changed ConfigMap or Secret](config-changes.md) before it restarts a workload.
            RESTARTS_WORKLOADS = "RestartsWorkloads", Condition;
        }
        on "a ClusterProfile" by "the hub" {
            /// Whether the cluster's API server is healthy.
            CONTROL_PLANE_HEALTHY = "ControlPlaneHealthy", Condition;
        }
        on "a PlacementClass" by "the hub" {
            /// Whether its spec is valid.
            VALID = "Valid", Condition;
        }
        on "an update run" by "the hub" {
            /// The message names the clusters that the run empties, and the images that it changes.
            CHANGES = "Changes", Condition;
            /// The message has the [name](versions.md) of the run's version, if that has one.
            VERSION = "Version", Condition;
            /// True while a newer version waits for its own run.
            NEWER_VERSION = "NewerVersion", Condition;
            /// True if a rollback brings new content, so that [gates apply](classes.md#what-passes-a-gate). The message
            /// names the clusters.
            GATES_APPLY = "GatesApply", Condition;
        }
        on "an AddonRepository" by "the hub" {
            /// Whether the last attempt read the repository and updated its AddonCharts.
            SYNCED = "Synced", Condition;
        }
        on "an Addon" by "the hub" {
            /// Whether the chart is rendered and passed to the placement.
            RENDERED = "Rendered", Condition;
        }
        on "a Runtime" by "the operator" {
            /// Whether all referenced objects exist.
            CONFIGURATION_VALID = "ConfigurationValid", Condition;
            /// Whether a change is in progress.
            PROGRESSING = "Progressing", Condition;
            /// Whether at least one Pod of any version is serving.
            AVAILABLE = "Available", Condition;
            /// Whether something is wrong.
            DEGRADED = "Degraded", Condition;
        }
    }
    "decision-conditions": Record {
        on "a placement" by "the hub" {
            /// True while it is paused. False, with the reason `Resumed`, afterwards.
            PAUSED = "Paused", Condition;
            /// True while a version may pass windows or dependencies. Absent otherwise.
            GATES_SKIPPED = "GatesSkipped", Condition;
            /// False while clusters [go back](#follow-a-rollback), and True once they are back. Absent otherwise.
            ROLLBACK_COMPLETE = "RollbackComplete", Condition;
        }
        on "a run" by "the hub" {
            /// True with the reason `AbortedByUser`, or `VersionWithdrawn` after a revert on the hub.
            ABORTED = "Aborted", Condition;
            /// True once `--now` is approved.
            TASKS_SKIPPED = "TasksSkipped", Condition;
        }
    }
}
