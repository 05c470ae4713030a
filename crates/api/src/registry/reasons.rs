//! Reasons of conditions and events, except those that are variants of an enum in this crate.
//!
//! A reason that only repeats its condition's type needs no entry.

use super::EntryKind::Reason;

entries! {
    "placement-reasons": Record {
        on "a placement's `Ready`" by "the hub" {
            /// The rollout continues, and nothing blocks it.
            PROGRESSING = "Progressing", Reason;
            /// The first batch of a rolling update must stay available before other clusters follow.
            BAKING = "Baking", Reason;
            /// Only unreachable clusters keep it from being ready.
            READY_WHERE_REACHABLE = "ReadyWhereReachable", Reason;
            /// The policy selects no cluster.
            NO_CLUSTER_SELECTED = "NoClusterSelected", Reason;
            /// The resource selectors match no object on the hub.
            NO_RESOURCE_SELECTED = "NoResourceSelected", Reason;
            /// The selected resources have changed, and are not a version yet.
            SNAPSHOT_PENDING = "SnapshotPending", Reason;
            /// The API server refuses to store the selected resources, or an app's Secret is two minutes late.
            SNAPSHOT_REJECTED = "SnapshotRejected", Reason;
            /// Clusters wait for an update run, or their run waits or is stopped.
            ROLLOUT_PENDING = "RolloutPending", Reason;
        }
        on "a placement's `…Deleting` or `…DeletionHeld`" by "the hub" {
            /// Nothing blocks the deletion.
            REMOVING = "Removing", Reason;
            /// Something blocks the removal on a cluster.
            WAITING_FOR_CLUSTERS = "WaitingForClusters", Reason;
            /// The placement is protected.
            DELETION_PROTECTED = "DeletionProtected", Reason;
            /// A flag or a selection rule excludes the objects, or their CRD was deleted on the hub.
            DELETION_NOT_REQUESTED = "DeletionNotRequested", Reason;
        }
        on "a placement's `…DataRetained`" by "the hub" {
            /// A cluster has data that the placement no longer places.
            DATA_LEFT = "DataLeft", Reason;
        }
        on "`…StatusReportedBack`" by "the hub" {
            /// No status has been copied yet.
            STATUS_REPORT_PENDING = "StatusReportPending", Reason;
            /// Some status has not been copied.
            STATUS_REPORT_FAILED = "StatusReportFailed", Reason;
            /// The policy doesn't select exactly one cluster.
            NOT_ONE_CLUSTER = "NotOneCluster", Reason;
            /// The Works of the clusters contain the statuses.
            IN_WORKS = "InWorks", Reason;
            /// A cluster has no Work that could contain the statuses.
            NO_WORK = "NoWork", Reason;
        }
        on "`Paused`" by "the hub" {
            /// The pause has ended.
            RESUMED = "Resumed", Reason;
        }
        on "`RollbackComplete`, or an Addon's `Ready`" by "the hub" {
            /// Clusters are going back, or wait to.
            ROLLING_BACK = "RollingBack", Reason;
            /// The rollback has ended without all clusters, or a cluster has timed out on its target.
            ROLLBACK_FAILED = "RollbackFailed", Reason;
            /// All clusters are back, and the hub has that version, too.
            ON_LATEST_VERSION = "OnLatestVersion", Reason;
        }
        on "`Reachable`, or an Addon's `Ready`" by "the hub" {
            /// A cluster doesn't answer. An Addon is available on all other clusters.
            CLUSTER_UNREACHABLE = "ClusterUnreachable", Reason;
        }
        on "`ResourcesMissing`" by "the hub" {
            /// The placement doesn't select the missing objects.
            NOT_SELECTED = "NotSelected", Reason;
        }
        on "`PodsOutdated`" by "the hub" {
            /// A StatefulSet or DaemonSet has the strategy `OnDelete`, or a partition.
            UPDATE_STRATEGY_KEEPS_PODS = "UpdateStrategyKeepsPods", Reason;
        }
        on "`TrackedOnCluster`" by "the hub" {
            /// A tool on the cluster has put its tracking marks on the objects.
            TRACKING_MARKS_FOUND = "TrackingMarksFound", Reason;
        }
        on "`LabelsMismatched`" by "the hub" {
            /// The message names the cluster, its labels, and the command that takes the app off it.
            CLUSTER_RELABELLED = "ClusterRelabelled", Reason;
        }
        on "`CRDsKept`" by "the hub" {
            /// The message says what the cluster's CRD lacks, and why it stays.
            CHART_CRD_NOT_APPLIED = "ChartCRDNotApplied", Reason;
        }
        on "`ValuesKept`" by "the hub" {
            /// The message names the object, what it keeps, and why.
            ONLY_FORWARD = "OnlyForward", Reason;
        }
        on "`HealthRulesApplied`" by "the hub" {
            /// True: the rules decide availability.
            RULES_EVALUATED = "RulesEvaluated", Reason;
            /// False: the rules of KubeFleet's agent apply.
            AGENT_CANNOT_EVALUATE_RULES = "AgentCannotEvaluateRules", Reason;
            /// Unknown: the hub doesn't know the rules, because the class can't be used.
            RULES_UNKNOWN = "RulesUnknown", Reason;
        }
        on "`HealthRuleFailed`" by "the hub" {
            /// The rule has `failedIsFinal`.
            FINAL_FAILURE = "FinalFailure", Reason;
        }
        on "a binding's `Overridden`" by "the hub" {
            /// One of the [app's own overrides](place.md#overrides) applies, and maybe some on the hub.
            APP_OVERRIDES_APPLIED = "AppOverridesApplied", Reason;
        }
        on "a binding's `WorkSynchronized`" by "the hub" {
            /// The binding is being deleted, and the cluster is removing its objects. If something blocks that, the
            /// reason is `SyncWorkFailed`.
            REMOVAL_IN_PROGRESS = "RemovalInProgress", Reason;
        }
        on "`ReplicasAvailable`" by "the hub" {
            /// The cluster has reported its replicas.
            REPORTED = "Reported", Reason;
        }
        on "`DiffIncomplete` or `StatusTruncated`" by "the hub" {
            /// Something is omitted to limit the size of the status.
            SIZE_LIMIT = "SizeLimit", Reason;
        }
        on "`DiffIncomplete`" by "the hub" {
            /// The API server rejected the status with its lists.
            STATUS_REJECTED = "StatusRejected", Reason;
            /// The cluster rejected a dry run.
            ESTIMATED = "Estimated", Reason;
        }
        on "`Pruning`" by "the hub" {
            /// Objects that are no longer placed have not been deleted yet.
            DELETION_PENDING = "DeletionPending", Reason;
        }
        on "`HooksSucceeded`" by "the hub" {
            /// A hook has not finished yet.
            HOOK_RUNNING = "HookRunning", Reason;
            /// A hook has failed.
            HOOK_FAILED = "HookFailed", Reason;
        }
        on "`CopyFound`" by "the hub" {
            /// The copy is available.
            COPY_AVAILABLE = "CopyAvailable", Reason;
            /// It is not available.
            COPY_UNAVAILABLE = "CopyUnavailable", Reason;
        }
        on "`VersionKept`" by "the hub" {
            /// The cluster has a later version of this placement.
            UNKNOWN_VERSION = "UnknownVersion", Reason;
            /// The cluster has other content, from an earlier placement of that name or another hub.
            OTHER_PLACEMENT = "OtherPlacement", Reason;
        }
    }
    "run-reasons": Record {
        on "`Aborted`" by "the hub" {
            /// A user has aborted the run.
            ABORTED_BY_USER = "AbortedByUser", Reason;
            /// The hub again has the last version that succeeded.
            VERSION_WITHDRAWN = "VersionWithdrawn", Reason;
        }
        on "`Version`" by "the hub" {
            /// The version has a name.
            VERSION_NAMED = "Named", Reason;
        }
        on "`Changes`" by "the hub" {
            /// The message is about images.
            IMAGES = "Images", Reason;
        }
        on "`GatesApply`" by "the hub" {
            /// The content has neither been available on a cluster, nor succeeded in its stage.
            NEW_CONTENT = "NewContent", Reason;
        }
        on "`NewerVersion`" by "the hub" {
            /// The newer version waits.
            WAITING = "Waiting", Reason;
        }
        on "a cluster's `Started`" by "the hub" {
            /// The run only renames the cluster's snapshots.
            CLUSTER_HAS_SAME_CONTENT = "ClusterHasSameContent", Reason;
        }
    }
    "work-reasons": Record {
        on "a Work" by "an agent" {
            /// All objects are applied.
            ALL_MANIFESTS_APPLIED = "AllManifestsApplied", Reason;
            /// An object is not applied.
            SOME_MANIFESTS_ARE_NOT_APPLIED = "SomeManifestsAreNotApplied", Reason;
            /// All objects are available.
            ALL_MANIFESTS_AVAILABLE = "AllManifestsAvailable", Reason;
            /// An object is not available.
            SOME_MANIFESTS_ARE_NOT_AVAILABLE = "SomeManifestsAreNotAvailable", Reason;
            /// All objects count as available, but some can't be tracked.
            WORK_NOT_TRACKABLE = "WorkNotTrackable", Reason;
            /// Another name for `WorkNotTrackable`, which our agent doesn't write.
            SOME_MANIFESTS_ARE_NOT_AVAILABILITY_TRACKABLE = "SomeManifestsAreNotAvailabilityTrackable", Reason;
            /// All objects are compared.
            ALL_MANIFESTS_DIFF_REPORTED = "AllManifestsDiffReported", Reason;
            /// An object is not compared.
            SOME_MANIFESTS_HAVE_NOT_REPORTED_DIFF = "SomeManifestsHaveNotReportedDiff", Reason;
            /// The conditions of the objects are omitted, because the Work would be too large.
            OVERSIZED = "Oversized", Reason;
        }
        on "an object's `DiffReported`" by "an agent" {
            /// The object matches its manifest.
            NO_DIFF_FOUND = "NoDiffFound", Reason;
            /// The object differs from its manifest.
            FOUND_DIFF = "FoundDiff", Reason;
            /// The object seems to differ, but was compared without a dry run.
            FOUND_DIFF_IN_DEGRADED_MODE = "FoundDiffInDegradedMode", Reason;
        }
    }
    "cluster-reasons": Record {
        on "`ReadyToJoin`" by "the hub" {
            /// The hub is ready.
            MEMBER_CLUSTER_READY_TO_JOIN = "MemberClusterReadyToJoin", Reason;
            /// The hub is not ready, or the cluster is leaving.
            MEMBER_CLUSTER_NOT_READY_TO_JOIN = "MemberClusterNotReadyToJoin", Reason;
        }
        on "`Joined`" by "the hub" {
            /// The hub has reached the cluster, or its agent has joined.
            MEMBER_CLUSTER_JOINED = "MemberClusterJoined", Reason;
            /// The hub has not reached the cluster yet, or its agent has not reported.
            MEMBER_CLUSTER_JOIN_STATE_UNKNOWN = "MemberClusterJoinStateUnknown", Reason;
            /// The cluster is leaving, or its agent has left. The message says what it waits for.
            MEMBER_CLUSTER_LEFT = "MemberClusterLeft", Reason;
            /// The message says what the hub could not clean up. `Migrating` has this reason if something of the old
            /// mode is left.
            MEMBER_CLUSTER_LEFT_BEHIND = "MemberClusterLeftBehind", Reason;
        }
        on "`Healthy`" by "the hub" {
            /// The cluster answers, or its agent reports that it is healthy.
            MEMBER_CLUSTER_HEALTHY = "MemberClusterHealthy", Reason;
            /// The agent reports a problem.
            MEMBER_CLUSTER_UNHEALTHY = "MemberClusterUnhealthy", Reason;
            /// The agent doesn't report the cluster's health.
            MEMBER_CLUSTER_HEALTH_UNKNOWN = "MemberClusterHealthUnknown", Reason;
            /// The cluster doesn't answer, or its agent is silent.
            MEMBER_CLUSTER_UNREACHABLE = "MemberClusterUnreachable", Reason;
        }
        on "`agentStatus`" by "the hub or an agent" {
            /// The cluster has joined.
            INTERNAL_MEMBER_CLUSTER_JOINED = "InternalMemberClusterJoined", Reason;
            /// The agent has left.
            INTERNAL_MEMBER_CLUSTER_LEFT = "InternalMemberClusterLeft", Reason;
            /// The cluster answers.
            INTERNAL_MEMBER_CLUSTER_HEALTHY = "InternalMemberClusterHealthy", Reason;
            /// The cluster doesn't answer.
            INTERNAL_MEMBER_CLUSTER_UNHEALTHY = "InternalMemberClusterUnhealthy", Reason;
        }
        on "`agentStatus`" by "our agent" {
            /// The cluster is healthy, and our agent reports.
            WINDLASS_AGENT_HEALTHY = "WindlassAgentHealthy", Reason;
            /// Like `WindlassAgentHealthy`, but the cluster doesn't answer the agent.
            WINDLASS_AGENT_UNHEALTHY = "WindlassAgentUnhealthy", Reason;
        }
        on "`CredentialsValid`" by "the hub or our agent" {
            /// The credentials don't work, or are for another cluster. `FailoverAllowed` has this reason while only
            /// credentials keep the hub from knowing the cluster's health.
            CREDENTIALS_INVALID = "CredentialsInvalid", Reason;
            /// The cluster accepts the tokens of its credential provider.
            PROVIDER_TOKEN_ACCEPTED = "ProviderTokenAccepted", Reason;
            /// The cluster has not seen such a token yet.
            PROVIDER_TOKEN_UNTESTED = "ProviderTokenUntested", Reason;
            /// The hub or the agent can't renew its token.
            RENEWAL_FAILED = "RenewalFailed", Reason;
            /// The agent is silent, and its token has expired.
            TOKEN_EXPIRED = "TokenExpired", Reason;
        }
        on "`AgentCompatible`" by "the hub" {
            /// The agent reports another protocol, so the cluster is paused.
            OTHER_PROTOCOL = "OtherProtocol", Reason;
        }
        on "`Serving` or `NodesReady`" by "the hub or our agent" {
            /// The cluster has no ready node.
            NO_READY_NODES = "NoReadyNodes", Reason;
        }
        on "`Serving` or `FailoverAllowed`" by "the hub" {
            /// The cluster has the annotation `windlass.dev/lost`.
            DECLARED_LOST = "DeclaredLost", Reason;
        }
        on "`FailoverAllowed`" by "the hub" {
            /// Most clusters are unhealthy, so the hub moves nothing.
            FLEET_UNHEALTHY = "FleetUnhealthy", Reason;
            /// The hub has restarted, and waits to see whether the cluster is still unhealthy.
            HEALTH_NOT_CONFIRMED = "HealthNotConfirmed", Reason;
            /// The cluster waits for its turn.
            RATE_LIMITED = "RateLimited", Reason;
        }
        on "`Claimed`" by "the hub" {
            /// This hub manages the cluster.
            MANAGED_BY_THIS_HUB = "ManagedByThisHub", Reason;
            /// A copy of this hub runs, too.
            MANAGED_BY_TWO_HUBS = "ManagedByTwoHubs", Reason;
        }
        on "`Released`" by "the hub" {
            /// The placed objects remain, without an owner.
            OBJECTS_KEPT = "ObjectsKept", Reason;
            /// The message names the objects for which that is not true.
            OBJECTS_NOT_KEPT = "ObjectsNotKept", Reason;
        }
        on "`Migrating`" by "the hub" {
            /// The cluster changes to push mode.
            TO_PUSH = "ToPush", Reason;
            /// The cluster changes to pull mode.
            TO_PULL = "ToPull", Reason;
        }
        on "the conditions about properties and namespaces" by "the hub or our agent" {
            /// The properties are up to date.
            PROPERTIES_COLLECTED = "PropertiesCollected", Reason;
            /// The message says why nodes or Pods can't be listed.
            PROPERTIES_NOT_COLLECTED = "PropertiesNotCollected", Reason;
            /// All keys of the ConfigMap `windlass-properties` are valid.
            PROPERTIES_VALID = "PropertiesValid", Reason;
            /// Some of its keys are ignored.
            PROPERTIES_INVALID = "PropertiesInvalid", Reason;
            /// Windlass collects the cluster's namespaces.
            NAMESPACES_WATCHED = "NamespacesWatched", Reason;
        }
        on "`ControlPlaneHealthy`" by "the hub" {
            /// The API server is healthy.
            MEMBER_CLUSTER_API_SERVER_HEALTHY = "MemberClusterAPIServerHealthy", Reason;
            /// The API server is not healthy.
            MEMBER_CLUSTER_API_SERVER_UNHEALTHY = "MemberClusterAPIServerUnhealthy", Reason;
            /// The cluster no longer sends heartbeats.
            MEMBER_AGENT_HEARTBEAT_LOST = "MemberAgentHeartbeatLost", Reason;
            /// The cluster has not reported its status yet.
            MEMBER_AGENT_REPORTED_NO_STATUS = "MemberAgentReportedNoStatus", Reason;
            /// The cluster has not reported its health, or reports it as unknown.
            MEMBER_AGENT_REPORTED_NO_HEALTH_INFO = "MemberAgentReportedNoHealthInfo", Reason;
        }
        on "a preview of a failover" by "`plan`" {
            /// The preview assumes this condition. It is never stored.
            ASSUMED = "Assumed", Reason;
            /// The placement has no failover settings.
            NO_FAILOVER = "NoFailover", Reason;
        }
    }
    "discovery-reasons": Record {
        on "a joined source" by "`discover`" {
            /// The cluster has joined.
            CLUSTER_JOINED = "ClusterJoined", Reason;
            /// Its labels have changed.
            LABELS_COPIED = "LabelsCopied", Reason;
            /// A problem has ended.
            SOURCE_FOUND = "SourceFound", Reason;
            /// The hub has got the source's new address.
            ADDRESS_FOLLOWED = "AddressFollowed", Reason;
        }
        on "a waiting source" by "`discover`" {
            /// Cluster API has not initialized the control plane yet.
            WAITING_FOR_CONTROL_PLANE = "WaitingForControlPlane", Reason;
            /// Cluster API has not created the Secret with the kubeconfig yet.
            WAITING_FOR_SECRET = "WaitingForSecret", Reason;
            /// The ClusterProfile has no server yet.
            WAITING_FOR_ACCESS = "WaitingForAccess", Reason;
            /// An earlier cluster of this name is still leaving.
            WAITING_FOR_NAME = "WaitingForName", Reason;
            /// `--dry-run` doesn't run the program that the credentials need.
            NOT_CHECKED = "NotChecked", Reason;
        }
        on "a skipped source" by "`discover`" {
            /// It is the hub's own cluster. The hub uses this reason for `Claimed`, too.
            CLUSTER_IS_THE_HUB = "ClusterIsTheHub", Reason;
            /// It is Argo CD's entry for `kubernetes.default.svc`.
            IN_CLUSTER = "InCluster", Reason;
            /// A hub of Windlass or KubeFleet has published the ClusterProfile for one of its members.
            PUBLISHED_BY_HUB = "PublishedByHub", Reason;
            /// The cluster was joined by hand, or from another source.
            ALREADY_IN_FLEET = "AlreadyInFleet", Reason;
            /// `--once` has imported the cluster from another source. A source that doesn't answer counts as one if it
            /// has the same server.
            DUPLICATE = "Duplicate", Reason;
            /// Somebody has removed the cluster.
            REMOVED_FROM_FLEET = "RemovedFromFleet", Reason;
            /// The Cluster is being deleted.
            CLUSTER_DELETED = "ClusterDeleted", Reason;
            /// The Cluster is being deleted, so it leaves the fleet.
            CLUSTER_LEAVING = "ClusterLeaving", Reason;
        }
        on "a refused source" by "`discover`" {
            /// No valid name can be derived.
            INVALID_NAME = "InvalidName", Reason;
            /// The credentials can't be read.
            INVALID_SOURCE = "InvalidSource", Reason;
            /// Another member has the name. If two new sources want one name, both are refused.
            NAME_TAKEN = "NameTaken", Reason;
            /// See [Sources that need a program](../operations/discover.md#sources-that-need-a-program).
            NEEDS_PROGRAM_OR_FILE = "NeedsProgramOrFile", Reason;
            /// No credential provider has a name from the ClusterProfile, or the provider refuses the server or lacks a
            /// setting.
            PROVIDER_REFUSED = "ProviderRefused", Reason;
            /// The hub can't [follow the new address](#a-changed-address). The state is `failed` if the connection
            /// there fails.
            ADDRESS_CHANGED = "AddressChanged", Reason;
            /// Argo CD's entry has `namespaces`, but the hub would get rights on the whole cluster.
            RESTRICTED_TO_NAMESPACES = "RestrictedToNamespaces", Reason;
            /// The Cluster is being deleted, but the MemberCluster has the annotation `windlass.dev/purge`.
            PURGE_REQUESTED = "PurgeRequested", Reason;
            /// The cluster has another hub's claim or agent, or KubeFleet's agent. The hub uses this reason for
            /// `Claimed`, too.
            MANAGED_BY_ANOTHER_HUB = "ManagedByAnotherHub", Reason;
            /// The [source of a member](#after-a-cluster-has-joined) is gone.
            SOURCE_MISSING = "SourceMissing", Reason;
            /// The source leads to another cluster than its member.
            CLUSTER_CHANGED = "ClusterChanged", Reason;
        }
        on "a failed source" by "`discover`" {
            /// The connection to the cluster has failed.
            CONNECTION_FAILED = "ConnectionFailed", Reason;
            /// The join has failed.
            JOIN_FAILED = "JoinFailed", Reason;
            /// A write to the hub has failed.
            HUB_WRITE_FAILED = "HubWriteFailed", Reason;
        }
    }
    "repository-reasons": Record {
        on "Ready, Synced" by "the hub" {
            /// The hub has read the repository.
            SUCCESS = "Success", Reason;
        }
        on "Ready, Reconciling" by "the hub" {
            /// Not read yet. Wait.
            AWAITING_INITIAL_SYNC = "AwaitingInitialSync", Reason;
            /// `spec.suspend` is true. A suspended component has this reason, too.
            SUSPENDED = "Suspended", Reason;
        }
        on "Reconciling" by "the hub" {
            /// The last attempt failed. The message says why, and how many of 5 attempts have failed. Wait, or fix the
            /// cause. Addons and components have this reason after a failure, too.
            PROGRESSING_WITH_RETRY = "ProgressingWithRetry", Reason;
        }
        on "Synced" by "the hub" {
            /// The hub could not read the repository. See the message for the cause.
            SYNC_FAILED = "SyncFailed", Reason;
            /// The hub read the repository, but could not write the AddonCharts. It retries after 30 s. Check the hub's
            /// API server and the hub's rights.
            CATALOG_UPDATE_FAILED = "CatalogUpdateFailed", Reason;
        }
        on "Stalled, Ready" by "the hub" {
            /// Five or more attempts in a row failed. The message has the last cause. Fix the cause. The hub keeps
            /// trying, at the longest interval.
            RETRIES_EXCEEDED = "RetriesExceeded", Reason;
            /// The server answered 401 or 403. Some registries do that for names that don't exist, too. Correct the
            /// Secret or the url.
            AUTHENTICATION_FAILED = "AuthenticationFailed", Reason;
            /// The server answered 404. Correct the url or the chart's name.
            SOURCE_NOT_FOUND = "SourceNotFound", Reason;
            /// The server answered with another 4xx, or redirected from https to http, which the hub does not follow.
            /// See the message.
            SOURCE_REJECTED_REQUEST = "SourceRejectedRequest", Reason;
            /// The index exceeds [a limit](limits.md#charts), or a registry's list of tags never ends. If there are too
            /// many charts, list the ones you need in `spec.charts`. Otherwise ask the owner for a smaller index.
            INDEX_TOO_LARGE = "IndexTooLarge", Reason;
            /// The url has no host or contains credentials, or an `oci://` url has no chart name. Correct `spec.url`.
            INVALID_REPOSITORY_URL = "InvalidRepositoryURL", Reason;
            /// The url has an unknown scheme. Correct `spec.url`.
            UNSUPPORTED_REPOSITORY_TYPE = "UnsupportedRepositoryType", Reason;
            /// A Secret has no usable credentials, certificate or key. Correct it.
            INVALID_CREDENTIALS = "InvalidCredentials", Reason;
        }
        on "Ready" by "the hub" {
            /// A Secret is missing, or contains nothing usable. See the message.
            AUXILIARY_RESOURCES_FAILED = "AuxiliaryResourcesFailed", Reason;
        }
    }
    "addon-reasons": Record {
        on "an Addon's repository and version" by "the hub" {
            /// Create the AddonRepository; the Addon then continues by itself.
            REPOSITORY_NOT_FOUND = "RepositoryNotFound", Reason;
            /// Fix the AddonRepository; the Addon then continues by itself.
            REPOSITORY_NOT_READY = "RepositoryNotReady", Reason;
            /// The repository lacks the chart; look at `kubectl get addoncharts`, and correct `spec.chart`.
            CHART_NOT_FOUND = "ChartNotFound", Reason;
            /// No version of the chart matches; look at `kubectl get addoncharts`, and correct `spec.chart`.
            VERSION_NOT_FOUND = "VersionNotFound", Reason;
            /// `spec.chart.version` is neither a version nor a range; correct it.
            INVALID_VERSION = "InvalidVersion", Reason;
            /// Wait: the AddonChart does not list this version, so the hub looks for it in the repository.
            VERSION_LOOKED_FOR = "VersionLookedFor", Reason;
            /// Wait: the hub fetches at most two charts at once from one repository, and 16 from all. A repository that
            /// doesn't answer delays only its own Addons.
            CHART_QUEUED = "ChartQueued", Reason;
            /// The hub can't download the chart. It retries at `status.nextAttemptTime`, or every 5 minutes if somebody
            /// must fix the cause.
            CHART_NOT_AVAILABLE = "ChartNotAvailable", Reason;
            /// The running version was republished, and your change needs the old chart, which is gone. Set
            /// `updatePolicy: Automatic` or another `spec.chart.version`.
            CHART_REPUBLISHED = "ChartRepublished", Reason;
        }
        on "an Addon's rendering" by "the hub" {
            /// Helm rejects the chart or these values. The message names the template.
            CHART_REJECTED = "ChartRejected", Reason;
            /// The chart was published without the charts that it depends on.
            CHART_DEPENDENCIES_MISSING = "ChartDependenciesMissing", Reason;
            /// A rendered document is not a Kubernetes object, or can't be placed. The message names it.
            OBJECT_REJECTED = "ObjectRejected", Reason;
            /// An object is too large for an envelope. The message names it.
            OBJECT_TOO_LARGE = "ObjectTooLarge", Reason;
            /// The chart renders nothing with these values.
            NOTHING_RENDERED = "NothingRendered", Reason;
            /// The chart transforms a variable, or uses it in the release's Namespace; correct
            /// [`spec.clusterValues`](cluster-values.md).
            VARIABLE_TRANSFORMED = "VariableTransformed", Reason;
            /// Correct [`spec.clusterValues`](cluster-values.md).
            INVALID_CLUSTER_VALUES = "InvalidClusterValues", Reason;
            /// The clusters need too many variants; correct [`spec.clusterValues`](cluster-values.md).
            TOO_MANY_VARIANTS = "TooManyVariants", Reason;
            /// No cluster has the labels and values that `spec.clusterValues` uses; the message names one that is
            /// missing.
            WAITING_FOR_VALUES = "WaitingForValues", Reason;
            /// The new render's [generated values](#generated-values) don't fit the last one's. The message names the
            /// field; rotate the values together, or set them in `values`.
            GENERATED_VALUES_CONFLICT = "GeneratedValuesConflict", Reason;
            /// The chart's output exceeds [the limit](limits.md#charts).
            RENDER_TOO_LARGE = "RenderTooLarge", Reason;
            /// Helm can't take this release name, namespace or API version.
            INVALID_REQUEST = "InvalidRequest", Reason;
            /// The hub finds no Helm; set `--helm-binary`.
            HELM_NOT_FOUND = "HelmNotFound", Reason;
            /// The hub has no Helm 3.16 or later; set `--helm-binary`.
            HELM_NOT_USABLE = "HelmNotUsable", Reason;
            /// Helm exceeded its time limit; the hub retries.
            RENDER_TIME_LIMIT = "RenderTimeLimit", Reason;
            /// Helm exceeded its memory limit; the hub retries.
            RENDER_MEMORY_LIMIT = "RenderMemoryLimit", Reason;
            /// Helm crashed, or could not be started; the hub retries.
            HELM_FAILED = "HelmFailed", Reason;
        }
        on "an Addon's placement" by "the hub" {
            /// List `spec.namespace` in `reservedNamespaces`, or create the Addon again with another one.
            NAMESPACE_RESERVED = "NamespaceReserved", Reason;
            /// A stored refusal of the chart's objects in other namespaces; change any field of `spec` to clear it.
            OTHER_NAMESPACES = "OtherNamespaces", Reason;
            /// The hub's API server rejected or changed an envelope, for example because of an admission policy; the
            /// hub retries.
            ENVELOPE_NOT_WRITTEN = "EnvelopeNotWritten", Reason;
            /// A placement of that name exists and does not belong to the Addon.
            PLACEMENT_CONFLICT = "PlacementConflict", Reason;
            /// An envelope of that name exists and does not belong to the Addon.
            ENVELOPE_CONFLICT = "EnvelopeConflict", Reason;
            /// Create the placement that `spec.placement.ref` names.
            PLACEMENT_NOT_FOUND = "PlacementNotFound", Reason;
            /// Give the placement that `spec.placement.ref` names [the Addon's class and
            /// dependencies](#gate-an-addons-rollout).
            PLACEMENT_GATES_DIFFER = "PlacementGatesDiffer", Reason;
            /// Correct `spec.placement.inline`.
            PLACEMENT_REJECTED = "PlacementRejected", Reason;
            /// Wait, or see [Why is my placement stuck?](../operations/why-is-my-placement-stuck.md).
            PLACEMENT_PROGRESSING = "PlacementProgressing", Reason;
            /// A cluster rejected the objects or takes too long: `windlass status web`.
            PLACEMENT_FAILING = "PlacementFailing", Reason;
            /// The placement can't select its objects; its condition `Scheduled` says why.
            PLACEMENT_FAILED = "PlacementFailed", Reason;
            /// The clusters still have its objects: `windlass status web`.
            DELETING = "Deleting", Reason;
            /// The Addon was not ready within `spec.timeout`. The message also has one of the reasons above. The hub
            /// continues, and the reason disappears when the Addon is ready. A component that times out has this
            /// reason, too.
            TIMEOUT = "Timeout", Reason;
            /// The placement is available.
            AVAILABLE = "Available", Reason;
        }
    }
    "runtime-reasons": Record {
        on "a Runtime" by "the operator" {
            /// All Secrets exist.
            REFERENCES_RESOLVED = "ReferencesResolved", Reason;
            /// A Secret is missing.
            SECRET_NOT_FOUND = "SecretNotFound", Reason;
            /// The operator can't check whether the Secrets exist.
            REFERENCE_CHECK_FAILED = "ReferenceCheckFailed", Reason;
            /// A Secret is missing. The conditions that this affects use this reason.
            CONFIGURATION_INVALID = "ConfigurationInvalid", Reason;
            /// An object can't be created, updated or read. The operator retries.
            RECONCILIATION_FAILED = "ReconciliationFailed", Reason;
            /// Everything is done.
            RECONCILIATION_COMPLETE = "ReconciliationComplete", Reason;
            /// The Deployment is rolling out.
            DEPLOYMENT_PROGRESSING = "DeploymentProgressing", Reason;
            /// The Deployment's generation is not observed yet.
            DEPLOYMENT_GENERATION_PENDING = "DeploymentGenerationPending", Reason;
            /// The Deployment can't make progress.
            DEPLOYMENT_FAILED = "DeploymentFailed", Reason;
            /// The spec asks for 0 replicas.
            SCALED_TO_ZERO = "ScaledToZero", Reason;
            /// At least one Pod is serving.
            RUNTIME_AVAILABLE = "RuntimeAvailable", Reason;
            /// No Pod is serving.
            RUNTIME_UNAVAILABLE = "RuntimeUnavailable", Reason;
            /// All pods are ready.
            RUNTIME_READY = "RuntimeReady", Reason;
            /// Not all pods are ready.
            RUNTIME_NOT_READY = "RuntimeNotReady", Reason;
            /// Nothing is wrong.
            AS_EXPECTED = "AsExpected", Reason;
            /// The Deployment made no progress within its deadline.
            PROGRESS_DEADLINE_EXCEEDED = "ProgressDeadlineExceeded", Reason;
            /// The Deployment can't create Pods.
            REPLICA_FAILURE = "ReplicaFailure", Reason;
        }
        on "a component" by "its operator" {
            /// The controller sees the component for the first time.
            FIRST_SEEN = "FirstSeen", Reason;
            /// Not everything is ready yet.
            PROCESSING = "Processing", Reason;
            /// The desired state has changed, and the timeout has restarted.
            RESTARTING = "Restarting", Reason;
            /// A transient error occurred.
            RETRYING = "Retrying", Reason;
            /// A permanent error occurred.
            ERROR = "Error", Reason;
            /// The component's objects are being deleted.
            DELETION_PROCESSING = "DeletionProcessing", Reason;
            /// Another owner or its objects block the component's deletion.
            DELETION_BLOCKED = "DeletionBlocked", Reason;
            /// A transient error occurred during deletion.
            DELETION_RETRYING = "DeletionRetrying", Reason;
        }
    }
    "replica-reasons": Record {
        on "`ReplicasDivided`" by "the hub" {
            /// True: each cluster whose version divides a workload has its share. The message says if not all are
            /// available, and names the clusters that wait for the rollout.
            REPLICAS_DIVIDED = "ReplicasDivided", Reason;
            /// False: clusters keep replicas until others are available. The placement is reconciling.
            REPLICAS_MOVING = "ReplicasMoving", Reason;
            /// False: no replica is known to be available, or a cluster can't run its share. The placement is
            /// reconciling.
            REPLICAS_UNAVAILABLE = "ReplicasUnavailable", Reason;
            /// False: replicas are left over until a cluster recovers or gets a version. The placement is reconciling.
            REPLICAS_WAIT_FOR_CLUSTERS = "ReplicasWaitForClusters", Reason;
            /// Unknown: the selection can't be used, or the class can't and has no [last valid
            /// form](classes.md#a-class-with-a-mistake). So all counts stay, and no cluster gets a workload that it has
            /// no count for. Also if there are no rules, and the counts don't add up to the total. The placement is
            /// reconciling.
            REPLICA_COUNTS_KEPT = "ReplicaCountsKept", Reason;
            /// False: the rules leave replicas over. The placement is stalled.
            REPLICAS_UNPLACED = "ReplicasUnplaced", Reason;
            /// False: a workload asks for division, but [can't be divided](#what-can-be-divided). The placement is
            /// stalled.
            WORKLOAD_NOT_DIVISIBLE = "WorkloadNotDivisible", Reason;
            /// False: an autoscaler on a cluster or an override sets a count, too. The placement is stalled.
            REPLICA_COUNT_CONFLICT = "ReplicaCountConflict", Reason;
            /// False: the `minAvailable` of a placed PodDisruptionBudget needs all of a cluster's share, so that
            /// cluster can't drain its nodes. Use `maxUnavailable`.
            DISRUPTION_BUDGET_NOT_DIVIDED = "DisruptionBudgetNotDivided", Reason;
            /// False: a workload has the annotation, but the placement has no class with `replicas`.
            NO_REPLICA_RULES = "NoReplicaRules", Reason;
            /// False: the class has `replicas`, but no selected workload has the annotation.
            NO_DIVIDED_WORKLOAD = "NoDividedWorkload", Reason;
        }
    }
    "event-reasons": Record {
        on "a placement or a binding" by "the hub" {
            /// A problem blocks the rollout.
            ROLLOUT_BLOCKED = "RolloutBlocked", Reason;
            /// A failover or a rebalance can't continue.
            MOVE_BLOCKED = "MoveBlocked", Reason;
            /// An object that is no longer placed remains on a cluster.
            RESOURCE_NOT_DELETED = "ResourceNotDeleted", Reason;
            /// A cluster keeps data that the placement no longer places.
            DATA_RETAINED = "DataRetained", Reason;
            /// A PersistentVolumeClaim was deleted on a cluster.
            CLAIM_DELETED = "ClaimDeleted", Reason;
            /// A binding was deleted, but its cluster is still selected, so the objects stay.
            STILL_SELECTED = "StillSelected", Reason;
            /// A binding was deleted, and its placement is missing without a record of a deletion, so the objects stay.
            NO_PLACEMENT = "NoPlacement", Reason;
            /// A binding's placement is missing, and the objects stay.
            PLACEMENT_MISSING = "PlacementMissing", Reason;
            /// The placements' CRD was deleted, and the objects stay.
            PLACEMENT_KIND_DELETED = "PlacementKindDeleted", Reason;
            /// The placement was deleted without a confirmed deletion of its Addon, so the objects stay.
            ADDON_MISSING = "AddonMissing", Reason;
            /// A removal leaves objects on a cluster with KubeFleet's agent.
            OBJECTS_LEFT = "ObjectsLeft", Reason;
        }
        on "an override" by "the hub" {
            /// The override has no effect.
            OVERRIDE_WITHOUT_EFFECT = "OverrideWithoutEffect", Reason;
        }
        on "an update run" by "the hub" {
            /// A metric check has failed.
            CHECK_FAILED = "CheckFailed", Reason;
            /// A metric check was skipped.
            CHECK_SKIPPED = "CheckSkipped", Reason;
        }
        on "a PlacementClass" by "the hub" {
            /// The hub could not deliver a notification.
            NOTIFICATION_FAILED = "NotificationFailed", Reason;
            /// The hub has dropped a notification.
            NOTIFICATION_DROPPED = "NotificationDropped", Reason;
        }
        on "a MemberCluster" by "the hub" {
            /// The cluster has left the fleet.
            MEMBER_CLUSTER_GONE = "MemberClusterGone", Reason;
            /// The CRD of MemberClusters was deleted. The hub's credentials for the cluster stay.
            MEMBER_CLUSTER_KIND_DELETED = "MemberClusterKindDeleted", Reason;
        }
        on "a source" by "`discover`" {
            /// The join has printed a warning.
            JOIN_WARNING = "JoinWarning", Reason;
        }
        on "a Runtime" by "the operator" {
            /// `Degraded` becomes True, or is True for a new reason.
            RUNTIME_DEGRADED = "RuntimeDegraded", Reason;
            /// `Degraded` changes from True to False.
            RUNTIME_RECOVERED = "RuntimeRecovered", Reason;
            /// `Progressing` becomes True, or is True for a new reason.
            RUNTIME_PROGRESSING = "RuntimeProgressing", Reason;
            /// It is ready without replicas.
            RUNTIME_SCALED_TO_ZERO = "RuntimeScaledToZero", Reason;
        }
    }
}
