//! Labels, annotations, finalizers and other names under `windlass.dev`.

use super::EntryKind::{Annotation, Finalizer, Identifier, Label, Property};
use super::ValueFormat::{Boolean, Digest, Enum, Integer, Json, List, Name, Text, Time, Uid};

entries! {
    "version-names": Setting {
        on "a placement or an Addon" by "`place`, or your tool" {
            /// The commit or tag that the content was made from.
            REVISION = "windlass.dev/revision", Annotation(Text);
            /// Who wrote the change.
            AUTHOR = "windlass.dev/author", Annotation(Text);
            /// What the change is for. Only the first line counts.
            MESSAGE = "windlass.dev/message", Annotation(Text);
            /// The HTTP or HTTPS address of the change.
            LINK = "windlass.dev/link", Annotation(Text);
            /// The user who has placed the content.
            PLACED_BY = "windlass.dev/placed-by", Annotation(Name);
        }
        on "a placement" by "`place`" {
            /// Digests of the content and the revision that one run has written. The user counts only for that content.
            PLACED_CONTENT = "windlass.dev/placed-content", Annotation(Text);
        }
        on "a resource snapshot" by "the hub" {
            /// The version of an Addon's chart; with several Addons, `ADDON VERSION` for each. The snapshot also has
            /// the annotations above.
            CHART_VERSION = "windlass.dev/chart-version", Annotation(Text);
            /// Digests of the revision that was last seen with this content. Other content doesn't get it.
            LAST_NAME = "windlass.dev/last-name", Annotation(Text);
        }
    }
    "decisions": Setting {
        on "a placement or a MemberCluster" by "a command" {
            /// `true`; `false` after `resume`.
            PAUSE = "windlass.dev/pause", Annotation(Boolean);
            /// Who has paused or resumed it.
            PAUSE_BY = "windlass.dev/pause-by", Annotation(Name);
            /// Why it is paused, or was resumed.
            PAUSE_REASON = "windlass.dev/pause-reason", Annotation(Text);
        }
        on "a placement" by "a command or the hub" {
            /// Number of the version that the pause keeps the clusters on, if a rollback has paused the placement.
            PAUSED_FOR = "windlass.dev/paused-for", Annotation(Text);
        }
        on "a placement" by "a command" {
            /// The version that needs no window: `latest`, which the hub replaces with the version's digest, and
            /// finally with `ended`.
            SKIP_WINDOWS = "windlass.dev/skip-windows", Annotation(Text);
            /// The version that waits for no dependency, with the values of `skip-windows`.
            SKIP_DEPENDENCIES = "windlass.dev/skip-dependencies", Annotation(Text);
        }
        on "a placement or a run" by "a command" {
            /// [The request for a rollback](#the-request). A placement has it only for a rolling update.
            ROLLBACK_TO = "windlass.dev/rollback-to", Annotation(Json);
            /// Who has skipped the windows. On a run, this alone skips them.
            SKIP_WINDOWS_BY = "windlass.dev/skip-windows-by", Annotation(Name);
            /// Who has skipped the dependencies. On a run, this alone skips them.
            SKIP_DEPENDENCIES_BY = "windlass.dev/skip-dependencies-by", Annotation(Name);
            /// Marks a retry. A run has the name of the earlier run, if you named one. A rolling update has `latest`,
            /// until the hub has seen it.
            RETRY_OF = "windlass.dev/retry-of", Annotation(Name);
        }
        on "a run" by "a command" {
            /// Who has aborted it.
            ABORT_BY = "windlass.dev/abort-by", Annotation(Name);
            /// Who has created it with `rollback` or `run retry`.
            REQUESTED_BY = "windlass.dev/requested-by", Annotation(Name);
            /// Why they have created it, from `rollback --reason`.
            REQUESTED_REASON = "windlass.dev/requested-reason", Annotation(Text);
            /// `GENERATION/USER`: who has stopped or resumed it. The name counts only for that generation of the run.
            STATE_BY = "windlass.dev/state-by", Annotation(Text);
            /// The rollback asks for the approval `RUN-now`.
            NOW = "windlass.dev/now", Annotation(Boolean);
        }
    }
    "settings": Setting {
        on "a placement or an Addon" by "you" {
            /// The name of its [PlacementClass](classes.md).
            CLASS = "windlass.dev/class", Annotation(Name);
            /// The placements and Addons that [it waits for](classes.md#dependencies) on each cluster, separated by
            /// commas.
            DEPENDS_ON = "windlass.dev/depends-on", Annotation(List);
            /// `true`: removals run no [`pre-delete` hooks](hooks.md#before-a-deletion).
            SKIP_DELETE_HOOKS = "windlass.dev/skip-delete-hooks", Annotation(Boolean);
        }
        on "a placement" by "`rebalance`" {
            /// The moves that [`windlass rebalance`](failover.md#rebalance) has requested. The hub removes it when they
            /// have ended. Remove it to cancel the moves whose new copy is not available yet.
            REBALANCE = "windlass.dev/rebalance", Annotation(Json);
        }
        on "a placement" by "`remove`" {
            /// The clusters that [`windlass remove --cluster`](scheduling.md#when-labels-no-longer-match) has named,
            /// separated by commas. The hub removes it when their removals have begun, or can't begin.
            REMOVE_FROM = "windlass.dev/remove-from", Annotation(Text);
        }
        on "a MemberCluster" by "you" {
            /// `true`: it is unhealthy, and its placements [fail over at once](failover.md#the-brake).
            LOST = "windlass.dev/lost", Annotation(Boolean);
            /// A prefix. With `KEY` after it: the text of [the variable](cluster-values.md#a-clusters-values)
            /// `${MEMBER-CLUSTER-VALUE-KEY}`.
            VALUE_PREFIX = "values.windlass.dev/", Annotation(Text);
        }
        on "a workload on the hub" by "you" {
            /// `true`: the clusters [share its replicas](replicas.md), if the placement's class has `replicas`.
            DIVIDE_REPLICAS = "windlass.dev/divide-replicas", Annotation(Boolean);
        }
        on "a placement" by "you" {
            /// `true` or `all`: [protects what is placed](deletion.md#protection).
            DELETION_PROTECTION = "windlass.dev/deletion-protection", Annotation(Enum);
            /// The code from the condition `DeletionHeld`: [deletes the held
            /// objects](deletion.md#what-deletes-an-object), or confirms [an edit that selects
            /// nothing](../operations/why-is-my-placement-stuck.md#an-edit-that-selects-nothing). A code is valid for
            /// one edit, or for one set of objects in one version, so the annotation can stay.
            DELETE_HELD = "windlass.dev/delete-held", Annotation(Text);
            /// `true`: [its data is deleted](deletion.md#delete-data) with the objects that hold it, unless the placement
            /// is protected. An Addon passes it on to its own placement.
            DISPOSABLE_DATA = "windlass.dev/disposable-data", Annotation(Boolean);
        }
        on "a placement, an eviction, a binding or a MemberCluster" by "`--delete-data`" {
            /// The UID of the placement that is deleted or evicted, or of the cluster that is purged: that removal
            /// [deletes data](deletion.md#delete-data). The hub copies it from an eviction to its binding.
            DELETE_DATA = "windlass.dev/delete-data", Annotation(Uid);
        }
        on "a placed object" by "you" {
            /// `true`: it [stays on the clusters](deletion.md#keep-one-object).
            KEEP = "windlass.dev/keep", Annotation(Boolean);
            /// The events in which it is [a hook](hooks.md), separated by commas.
            HOOK = "windlass.dev/hook", Annotation(List);
            /// A hook's position in an event. Lower weights go first.
            HOOK_WEIGHT = "windlass.dev/hook-weight", Annotation(Integer);
            /// With `hook-succeeded`, a hook is deleted when all hooks that it serves have succeeded.
            HOOK_DELETE_POLICY = "windlass.dev/hook-delete-policy", Annotation(List);
        }
        on "a placement, an Addon or a placed object" by "you" {
            /// `true`: an object without data is [recreated when an immutable field
            /// changes](drift.md#immutable-fields).
            ALLOW_RECREATE = "windlass.dev/allow-recreate", Annotation(Boolean);
        }
        on "a placement, an Addon, or a placed workload, ConfigMap or Secret" by "you" {
            /// `false`: a changed ConfigMap or Secret [restarts no Pod](config-changes.md#turn-it-off).
            RESTART_ON_CONFIG_CHANGE = "windlass.dev/restart-on-config-change", Annotation(Boolean);
        }
        on "a placed DaemonSet or Service" by "you" {
            /// `true`: it is available even if [a version takes all its
            /// Pods](readiness.md#daemonsets-apiservices-and-the-gateway-api), or [cuts it off](readiness.md#services).
            ALLOW_NO_PODS = "windlass.dev/allow-no-pods", Annotation(Boolean);
        }
        on "a ResourceEnvelope" by "you" {
            /// The code from the placement's status: [confirms its Roles and
            /// quotas](namespaced-placements.md#confirm-an-envelope).
            CONFIRMED = "windlass.dev/confirmed", Annotation(Text);
        }
        on "a webhook configuration on the hub" by "you" {
            /// `false`: its webhooks have their real policy [from the start](rolling-updates.md#new-webhooks).
            FAIL_OPEN = "windlass.dev/fail-open", Annotation(Boolean);
        }
        on "a placed object on the hub" by "you" {
            /// JSON pointers to the fields that are [left to the clusters](drift.md#leave-a-field-to-the-cluster),
            /// separated by commas.
            IGNORE_FIELDS = "windlass.dev/ignore-fields", Annotation(List);
            /// The field managers whose fields are left to the clusters, separated by commas.
            IGNORE_FIELD_MANAGERS = "windlass.dev/ignore-field-managers", Annotation(List);
        }
        on "a Namespace or CRD on a member" by "you" {
            /// `true`: the hub may delete it with its contents, including objects that it did not place.
            ALLOW_CASCADE = "windlass.dev/allow-cascade", Annotation(Boolean);
        }
        on "a Namespace on the hub" by "you" {
            /// `true` or `false`: whether [Pods run there](../operations/security.md#where-pods-run).
            ALLOW_WORKLOADS = "windlass.dev/allow-workloads", Label(Boolean);
        }
        on "a Cluster of Cluster API, or a cluster Secret of Argo CD" by "you" {
            /// [Its name in the fleet](discovery.md#names).
            MEMBER_NAME = "windlass.dev/member-name", Annotation(Name);
        }
        on "an AddonRepository" by "you" {
            /// Each new value makes the hub read the repository now.
            SYNC_REQUESTED_AT = "windlass.dev/sync-requested-at", Annotation(Text);
        }
    }
    "clusters": Record {
        on "a MemberCluster" by "`join` or the hub" {
            /// `push`: the hub applies the objects. Absent: an agent pulls them.
            DELIVERY = "windlass.dev/delivery", Annotation(Enum);
            /// When the cluster [took the name](../operations/clusters.md#replace-a-cluster) from another one. A new
            /// value discards all reports so far.
            CLUSTER_SINCE = "windlass.dev/cluster-since", Annotation(Time);
        }
        on "a MemberCluster, its InternalMemberCluster, the Secret with its credentials, or its agent's ServiceAccount"
        by "`join` or the hub" {
            /// [The cluster's identity](member-clusters.md#a-clusters-identity). On an InternalMemberCluster, it is the
            /// cluster on which our agent must run; the agent reports its own cluster in a property of this name.
            CLUSTER_UID = "windlass.dev/cluster-uid", Annotation(Uid);
        }
        on "a MemberCluster" by "`join`" {
            /// After `join --pull --print --replace`: the earlier identity, until an agent reports another one.
            REPLACED_CLUSTER_UID = "windlass.dev/replaced-cluster-uid", Annotation(Uid);
            /// From `join --take-over`: distinguishes this hub from copies with the same UID.
            HUB_COPY = "windlass.dev/hub-copy", Annotation(Text);
        }
        on "a MemberCluster" by "`discover`" {
            /// The cluster's UID when `Discovered` last got the reason `ClusterChanged`. After `join --replace`, that
            /// condition no longer counts.
            SOURCE_CHANGED_FROM = "windlass.dev/source-changed-from", Annotation(Uid);
            /// From [`discover`](../operations/discover.md): its source, as `ID/NAMESPACE/NAME` or `ID/CONTEXT`.
            DISCOVERED_FROM = "windlass.dev/discovered-from", Annotation(Text);
        }
        on "a MemberCluster" by "`migrate`" {
            /// `push` or `pull`, from `migrate`. The hub removes it at the end.
            MIGRATE_TO = "windlass.dev/migrate-to", Annotation(Enum);
        }
        on "a MemberCluster" by "`leave`" {
            /// From `leave --purge`: the placed objects are removed, too.
            PURGE = "windlass.dev/purge", Annotation(Boolean);
            /// From `leave --force`: the hub doesn't wait for an unreachable cluster.
            FORCE_LEAVE = "windlass.dev/force-leave", Annotation(Boolean);
        }
        on "a MemberCluster" by "the hub" {
            /// Set before the hub asks the cluster to remove its rights, so that it can interpret a denied request
            /// after a restart. `refused`: the cluster did not remove them.
            RIGHTS_ASKED_BACK = "windlass.dev/rights-asked-back", Annotation(Text);
            /// The PickN apps whose deletion has [left data](deletion.md#what-stays) on the
            /// cluster: short hashes of their objects' names, with the deletion's Unix time. At most 400.
            LEFT_APPS = "windlass.dev/left-apps", Annotation(Json);
        }
        on "the ConfigMap that records a discovered cluster" by "`discover`" {
            /// The `--id` of `discover`.
            INVENTORY = "windlass.dev/inventory", Label(Name);
        }
        on "the Secret with its credentials" by "`join` or the hub" {
            /// The cluster's name. The AppliedWork `windlass-hub` has it as an annotation.
            CLUSTER = "windlass.dev/cluster", Label(Name);
            /// When [the token](member-clusters.md#credentials) was issued.
            TOKEN_ISSUED = "windlass.dev/token-issued", Annotation(Time);
            /// When the token expires, or `never`.
            TOKEN_EXPIRES = "windlass.dev/token-expires", Annotation(Time);
        }
        on "the Secret with its credentials" by "`join`" {
            /// `true`: the next `join` keeps
            /// [`--short-lived-token`](../operations/cloud-credentials.md#use-a-short-lived-token). With an agent, it
            /// is on the agent's ServiceAccount.
            SHORT_LIVED_TOKEN = "windlass.dev/short-lived-token", Annotation(Boolean);
            /// Asks the hub to test a [credential provider](credential-providers.md#joining).
            TEST_REQUESTED = "windlass.dev/test-requested", Annotation(Boolean);
            /// Whether flags of `join` chose [the address](../operations/clusters.md#the-address-that-the-hub-uses).
            ADDRESS_CHOSEN = "windlass.dev/address-chosen", Annotation(Boolean);
        }
        on "the Secret with its credentials" by "the hub" {
            /// Why that test has failed. Empty if it has passed.
            TEST_FAILURE = "windlass.dev/test-failure", Annotation(Text);
        }
        on "`fleet-agents`" by "`join`" {
            /// `true`: the [guard rails](../operations/security.md#guard-rails) protect the namespace.
            AGENT_ACCOUNTS = "windlass.dev/agent-accounts", Label(Boolean);
        }
        on "an agent's ServiceAccount in `fleet-agents`" by "`join`" {
            /// The name of the cluster for which `join --pull` has created it. The hub deletes only such accounts.
            AGENT_ACCOUNT = "windlass.dev/agent-account", Label(Name);
        }
        on "the kubeconfig in the Secret with a cluster's credentials" by "`discover`" {
            /// The extension that marks [an address from a source](discovery.md#a-changed-address). Each connection
            /// there needs the certificate of an API server.
            FOLLOWED_ADDRESS = "windlass.dev/followed-address", Identifier;
        }
        on "a ClusterProfile" by "the hub" {
            /// The properties that the hub has written, and may remove.
            PUBLISHED_PROPERTIES = "windlass.dev/published-properties", Annotation(List);
            /// The extension that marks the access provider which the hub has added for a credential provider.
            PUBLISHED = "windlass.dev/published", Identifier;
        }
        on "an InternalMemberCluster; on a member, the AppliedWork `windlass-hub` and the ClusterRole `windlass-agent`"
        by "`join` or the hub" {
            /// The UID of the hub's `kube-system`. Our agent must not run on that cluster. On the AppliedWork, a suffix
            /// follows if copies of the hub exist.
            HUB_UID = "windlass.dev/hub-uid", Annotation(Uid);
        }
        on "an agent's ServiceAccount; on a member, the AppliedWork `windlass-hub` and the ClusterRole `windlass-agent`"
        by "`join` or the hub" {
            /// The URL of the hub's API server. On the ServiceAccount, it keeps the flag of that name for the next
            /// `join`.
            HUB_SERVER = "windlass.dev/hub-server", Annotation(Text);
        }
        on "an agent's ServiceAccount" by "`join`" {
            /// Keeps the flag of that name for the next `join`.
            HUB_CERTIFICATE_AUTHORITY = "windlass.dev/hub-certificate-authority", Annotation(Text);
        }
        on "`fleet-member-NAME`" by "the hub" {
            /// The Works and Namespaces that have [left objects on the
            /// cluster](kubefleet-agent.md#deletions-and-hand-overs), and the data among those objects.
            LEFT_ON_CLUSTER = "windlass.dev/left-on-cluster", Annotation(List);
        }
        on "an InternalMemberCluster" by "our agent" {
            /// The lifetime of the agent's token.
            TOKEN_LIFETIME = "windlass.dev/token-lifetime", Property(Text);
            /// The apps on the cluster that have no Work, as `PLACEMENT=UID` with commas. A restored PickN placement
            /// [picks their clusters first](restores.md#picks-after-a-restore).
            ORPHANS = "windlass.dev/orphans", Property(Text);
        }
    }
    "placements": Record {
        on "a placement" by "the hub" {
            /// The selected objects that [belong to its GitOps tool](selection.md#objects-of-gitops-tools), so that a
            /// key stays on the hub when nothing refers to it any more.
            TOOL_OBJECTS = "windlass.dev/tool-objects", Annotation(Json);
            /// Its own UID, once the hub knows that somebody deleted the placement, and not its CRD. `false`: the hub
            /// must confirm the deletion of its Addon first.
            DELETION_CONFIRMED = "windlass.dev/deletion-confirmed", Annotation(Uid);
        }
        on "a placement or a binding" by "the hub" {
            /// `Abandon`. A placement was deleted with `--cascade=orphan`. A binding's objects stay if it is deleted
            /// after its placement; that comes from `deleteStrategy`, or from a deletion of the placements' CRD.
            DELETE_STRATEGY = "windlass.dev/delete-strategy", Annotation(Enum);
        }
        on "a binding" by "the hub" {
            /// What its cluster last reported about data. `holders`: the objects that would take a claim or volume with
            /// them; with KubeFleet's agent, those that declare one. `hasVolumes`: one of those belongs to the app.
            /// `claims`: the app's bound claims and volumes. Each list has at most 200 entries. `waitsForPlacement`: a
            /// removal waits for another placement's objects. Absent if all is empty.
            DATA = "windlass.dev/data", Annotation(Json);
            /// The metadata of its placement, whose [deletion](deletion.md#while-a-placement-is-deleted) has not waited
            /// for the unreachable cluster.
            DELETED_PLACEMENT = "windlass.dev/deleted-placement", Annotation(Json);
            /// Why its cluster was chosen, for [a restore](restores.md#more-copies-than-the-policy-asks-for) that loses
            /// the policy snapshots. `snapshot` and `hash` identify the policy. With PickN, `placement` and `number`
            /// are the placement's UID and `numberOfClusters` at the first choice. `surplus`: it is one of too many
            /// copies that all stay.
            CHOSEN_BY = "windlass.dev/chosen-by", Annotation(Json);
            /// An eviction deletes it. `Tainted` or `Untainted`, like the cluster at that time.
            EVICTED = "windlass.dev/evicted", Annotation(Enum);
            /// The binding whose removal it has stopped. If it is deselected before it gets a version, that removal
            /// continues.
            STOPPED_REMOVAL = "windlass.dev/stopped-removal", Annotation(Name);
            /// Digest of the effect that its overrides may have now, or `none`. If a label change would alter the
            /// effect, the cluster waits for its turn.
            OVERRIDES_MAY = "windlass.dev/overrides-may", Annotation(Digest);
            /// UID of the last run that changed it.
            UPDATE_RUN = "windlass.dev/update-run", Annotation(Uid);
            /// When its cluster was paused, or joined during an update run. Runs may have skipped the cluster since
            /// then. The hub removes it when the cluster has caught up.
            PAUSED_SINCE = "windlass.dev/paused-since", Annotation(Time);
            /// Its version before its last run, for `onExceeded: Rollback`.
            PREVIOUS_VERSION = "windlass.dev/previous-version", Annotation(Json);
            /// The last version before its current one that was available on its cluster. A version without replicas
            /// there doesn't count.
            LAST_AVAILABLE = "windlass.dev/last-available", Annotation(Json);
            /// If its cluster has replaced another one: the `windlass.dev/cluster-since` that its reports belong to,
            /// and when the hub discarded the earlier ones.
            REPORTER = "windlass.dev/reporter", Annotation(Json);
            /// Short digests of up to 16 earlier versions that were available on its cluster, separated by commas. A
            /// rollback to one of them [passes the gates](classes.md#what-passes-a-gate).
            AVAILABLE_DIGESTS = "windlass.dev/available-digests", Annotation(List);
            /// The cluster's count of each [divided workload](replicas.md), and a serial number. Both are part of the
            /// digest; the count before a move, and the total, are not.
            REPLICAS = "windlass.dev/replicas", Annotation(Json);
            /// UID of the evicted or lost binding that this one replaces, so that no second binding replaces it.
            REPLACES_UID = "windlass.dev/replaces-uid", Annotation(Uid);
            /// The version that served on that binding's cluster, with the overrides for this one.
            REPLACES_VERSION = "windlass.dev/replaces-version", Annotation(Json);
            /// The cluster whose copy it [replaces](failover.md). The last copy loses it.
            REPLACES = "windlass.dev/replaces", Annotation(Name);
            /// With `replaces`: the reason of the move, whether the copy has been available, and whether the app had
            /// volumes.
            REPLACEMENT = "windlass.dev/replacement", Annotation(Json);
            /// Since when other clusters do its work.
            FAILED_OVER = "windlass.dev/failed-over", Annotation(Time);
            /// When a move added it. `failover.timeout` counts from then. Without it, the hub tries no other cluster.
            TRIED_SINCE = "windlass.dev/tried-since", Annotation(Time);
            /// JSON, with update runs: the cluster whose copy it has replaced in a failover, and its labels.
            /// Update runs [put this one in its stage](failover.md#versions-and-rollouts).
            STAGE_OF = "windlass.dev/stage-of", Annotation(Json);
            /// `Failover` or `Return`, while its divided replicas move to the other clusters or back.
            MOVING_REPLICAS = "windlass.dev/moving-replicas", Annotation(Enum);
            /// Its part in the [bake time](rolling-updates.md#bake-time) of a version, as `ROLE/DIGEST`. `Canary`: it
            /// is in the first batch. `Repair`: the same, but it wasn't available. `Follower`: the wait was over.
            BAKE = "windlass.dev/bake", Annotation(Text);
            /// `true`: a rollback has given it its version, so its cluster runs [rollback hooks](hooks.md#events).
            ROLLED_BACK = "windlass.dev/rolled-back", Annotation(Boolean);
            /// `true`: the workloads of its version have [checksums](config-changes.md).
            CONFIG_CHECKSUMS = "windlass.dev/config-checksums", Annotation(Boolean);
            /// Its version must not change [a copy that already runs](restores.md#copies-without-a-record). `Install`: the
            /// hub takes the cluster for empty. `Recover`: it expects that very version there.
            PROVISIONAL = "windlass.dev/provisional", Annotation(Enum);
            /// `NAME/HASH`: its resource snapshot, and the start of that one's hash. After
            /// [a restore](restores.md#clusters-with-kubefleets-agent), the name may stand for other content.
            SNAPSHOT_HASH = "windlass.dev/snapshot-hash", Annotation(Text);
            /// A move removes it once that is safe; the value is the cluster that stays.
            MOVES_TO = "windlass.dev/moves-to", Annotation(Name);
            /// The eviction that waits until other clusters have its replicas, or its replacement is available.
            EVICTING = "windlass.dev/evicting", Annotation(Name);
        }
        on "a binding" by "`recover`" {
            /// From `recover --accept hub`: the `status.keptVersion` that the hub may replace.
            REPLACE_VERSION = "windlass.dev/replace-version", Annotation(Text);
        }
        on "a binding or an update run" by "the hub" {
            /// On a binding, it replaces `overrides-may` with update runs: the labels that its overrides use
            /// until the next run. If another tool changes the binding's snapshots, the hub records the current labels.
            /// On a run: the labels and values that overrides and variants use, as its clusters had them when it was
            /// initialized. A large record is compressed. A run whose record still [doesn't fit](limits.md#placements)
            /// is refused.
            CLUSTER_LABELS = "windlass.dev/cluster-labels", Annotation(Json);
        }
        on "a ClusterResourceBinding" by "the hub" {
            /// A protected placement's [copies of ResourceOverride
            /// snapshots](overrides.md#when-you-delete-an-override), because the originals are deleted with their
            /// Namespace.
            OVERRIDE_COPIES = "windlass.dev/override-copies", Annotation(Json);
        }
        on "an approval request" by "the hub" {
            /// The clusters that its run empties, and the images that it changes.
            CHANGES = "windlass.dev/changes", Annotation(Text);
        }
        on "an eviction" by "the hub" {
            /// Its own UID. Another UID means that it was restored from a backup, and the hub doesn't carry it out.
            EVICTION_UID = "windlass.dev/eviction-uid", Annotation(Uid);
        }
        on "a resource snapshot" by "the hub" {
            /// The number of the rules that selected its objects and open its envelopes; absent for KubeFleet's rules.
            /// A snapshot keeps its rules, so that it means the same to every hub. Override snapshots have it, too.
            SELECTION_RULES = "windlass.dev/selection-rules", Annotation(Integer);
            /// `true` with update runs, once a cluster has had the version. The history deletes other versions
            /// first.
            ROLLED_OUT = "windlass.dev/rolled-out", Annotation(Boolean);
            /// No cluster ran this version or a later one when the snapshot was created. A rollback doesn't choose the
            /// versions in between by default. Absent if a cluster ran the preceding one.
            FIRST_UNUSED_INDEX = "windlass.dev/first-unused-index", Annotation(Integer);
            /// Its images, separated by spaces. Absent above 8 KiB.
            IMAGES = "windlass.dev/images", Annotation(List);
            /// The short UID of each object, in order, separated by spaces.
            SOURCE_UIDS = "windlass.dev/source-uids", Annotation(List);
            /// The same for the CRD of each custom resource. If the CRD has another UID now, the object may have been
            /// deleted with the old one, so it stays on the clusters.
            DEFINITION_UIDS = "windlass.dev/definition-uids", Annotation(List);
            /// The objects that [belong to the app](selection.md#what-an-app-lacks), and that the version lacks.
            RELATED = "windlass.dev/related", Annotation(Json);
        }
        on "a placement from [`place`](place.md#what-an-app-keeps)" by "`place`" {
            /// The flags that later runs keep: how the files are read, and which parts of the policy flags have set.
            KEPT_FLAGS = "windlass.dev/kept-flags", Annotation(Json);
        }
        on "an envelope from [`place`](place.md#how-a-version-is-written)" by "`place`" {
            /// The app's name. The hub copies it to the Deployments in the envelope that divide their replicas.
            APP = "windlass.dev/app", Label(Name);
            /// The first 20 digits of a digest of the envelope's name and content.
            CONTENT = "windlass.dev/content", Label(Digest);
            /// The reserved namespaces that its objects may be in, separated by commas.
            RESERVED_NAMESPACES = "windlass.dev/reserved-namespaces", Annotation(List);
        }
        on "a [Secret with the values of other objects](secrets.md)" by "`place`, or the hub" {
            /// What refers to it: `app`, `addon`, `snapshot`, `work` or `cluster`. No placement selects it.
            VALUES_FOR = "windlass.dev/values-for", Label(Enum);
            /// Its `type`.
            VALUES_SECRET_TYPE = "windlass.dev/values", Identifier;
        }
        on "a resource snapshot, an Addon's envelope or a Work" by "the hub" {
            /// Digest of [the values that it refers to](secrets.md). Absent if it has no references.
            SECRET_VALUES = "windlass.dev/secret-values", Annotation(Digest);
        }
        on "a [Secret whose source is in an app's files](place.md#secrets-from-the-hub)" by "`place`, through that source" {
            /// Digests of the Secret's name and of its source. The placement's first selector lists the same value.
            SECRET_SOURCE = "windlass.dev/secret-source", Label(Digest);
        }
        on "a ResourceEnvelope in a snapshot" by "the hub" {
            /// Its author had [the rights for its Roles and
            /// quotas](namespaced-placements.md#roles-and-quotas-in-envelopes). Only the hub can set it.
            AUTHOR_CHECKED = "windlass.dev/author-checked", Annotation(Boolean);
        }
        on "a Work" by "the hub" {
            /// UID of its placement.
            PLACEMENT_UID = "windlass.dev/placement-uid", Annotation(Uid);
            /// `GENERATION/DIGEST` of the spec that the hub wrote, to detect edits.
            WRITTEN = "windlass.dev/written", Annotation(Text);
            /// A hash of the names of its objects. The hub reads a Work before a change only if the hash changes.
            OBJECTS = "windlass.dev/objects", Annotation(Digest);
            /// The Namespaces among its objects, separated by commas.
            NAMESPACES = "windlass.dev/namespaces", Annotation(List);
            /// The namespaces that its objects are in, separated by commas.
            IN_NAMESPACES = "windlass.dev/in-namespaces", Annotation(List);
            /// On a placement's first Work: what our agent must do.
            ORDER = "windlass.dev/order", Annotation(Json);
            /// On a placement's first Work: which placements want the objects that our agent has asked about.
            ANSWER = "windlass.dev/answer", Annotation(Json);
            /// `true` on a [pack](agent.md#large-apps).
            PACKED = "windlass.dev/packed", Label(Boolean);
            /// On a placement's first Work: the digest of an order that our agent must not carry out for now.
            PAUSED = "windlass.dev/paused", Annotation(Digest);
        }
    }
    "ledger": Record {
        on "a placement, with a copy on its latest policy snapshot" by "the hub" {
            /// `versions`: oldest first, each with its snapshots, its `outcome`, and the verdicts of `stages` by the
            /// digest of their selector. `running`, `previous`: digests of the versions that a rollback leaves, and goes
            /// to. `target`: where the last run or rollback has taken the clusters. `rollback`: the last request of a
            /// rolling update. `relabelledBy`: UID of a run that has changed only labels. `started`: digest of the last
            /// version that has had its run, or needed none. `run`: UID of the last automatic run. `catchUp`: digest of
            /// the last catch-up run's work, until that is done.
            LEDGER = "windlass.dev/ledger", Annotation(Json);
        }
    }
    "automatic-runs": Record {
        on "an automatic run" by "the hub" {
            /// `version`: the run of a new version. `catch-up`: it updates or removes only the clusters that are
            /// behind.
            AUTO_RUN = "windlass.dev/auto-run", Label(Enum);
            /// The version that the run is for, whether it is a return to one that has succeeded, whether the run goes
            /// back by default, and the UID of the automatic run before it.
            /// The hash in the run's name comes from this.
            AUTO_RUN_INTENT = "windlass.dev/auto-run-intent", Annotation(Json);
        }
    }
    "members": Record {
        on "placed objects" by "the hub or our agent" {
            /// `true`. The hub's watches select it.
            PLACED = "windlass.dev/placed", Label(Boolean);
            /// JSON pointers to the [keys that controllers have
            /// added](drift.md#keys-that-a-controller-adds-to-an-atomic-map) to atomic maps.
            KEPT_KEYS = "windlass.dev/kept-keys", Annotation(List);
        }
        on "a Pod template" by "the hub" {
            /// Digest of the values that the workload uses of [placed ConfigMaps and Secrets](config-changes.md).
            CONFIG_CHECKSUM = "windlass.dev/config-checksum", Annotation(Digest);
        }
        on "a DaemonSet" by "the hub or our agent" {
            /// Its number of Pods before a version chose its nodes differently. Removed once that choice finds a node.
            HAD_PODS = "windlass.dev/had-pods", Annotation(Integer);
        }
        on "a [divided workload](replicas.md)" by "the hub" {
            /// JSON pointer to its replica count, which is only this cluster's share.
            DIVIDED_FIELD = "windlass.dev/divided-field", Annotation(Text);
            /// The share has replaced a count from an override.
            COUNT_OVERRIDDEN = "windlass.dev/count-overridden", Annotation(Boolean);
        }
        on "an AppliedWork" by "the hub or our agent" {
            /// The last [event](hooks.md#events), a digest of its manifests, its progress, and the manifests of
            /// `pre-delete` hooks.
            HOOKS = "windlass.dev/hooks", Annotation(Json);
            /// The placement that has [left](deletion.md#what-stays) the listed objects. Such
            /// an AppliedWork owns none of them.
            LEFT_BY = "windlass.dev/left-by", Annotation(Text);
            /// The [fights](drift.md#fights) that have not ended.
            FIGHTS = "windlass.dev/fights", Annotation(Json);
            /// The hub must release its objects first.
            RELEASE = "windlass.dev/release", Finalizer;
        }
        on "an AppliedWork; with KubeFleet's agent, a binding" by "the hub or our agent" {
            /// The ports of [Services](readiness.md#services) that a change may have cut off, each with its earlier
            /// selector, target and Pods. Removed once they lead to Pods again.
            HAD_ENDPOINTS = "windlass.dev/had-endpoints", Annotation(Json);
        }
        on "the Job or Pod of a hook" by "the hub or our agent" {
            /// The event that it was created for.
            HOOK_RUN = "windlass.dev/hook-run", Annotation(Text);
        }
        on "an object with [generated values](addons.md#generated-values)" by "the hub" {
            /// The fields that are kept, copied or derived, and the number of its rotation.
            GENERATED = "windlass.dev/generated", Annotation(Json);
        }
        on "a shared Namespace or CRD" by "the hub or our agent" {
            /// A prefix, which a hash follows: the labels and annotations that a placement other than its owner has
            /// added.
            SHARED_BY_PREFIX = "windlass.dev/shared-by-", Annotation(Text);
        }
        on "a new webhook configuration" by "the hub or our agent" {
            /// The webhooks that [fail open](rolling-updates.md#new-webhooks) until their Service has a ready endpoint.
            FAILING_OPEN = "windlass.dev/failing-open", Annotation(List);
        }
        on "a webhook configuration, an APIService, or a CRD with a conversion webhook" by "the hub or our agent" {
            /// Short digests of the manifest's values that [a controller may
            /// replace](drift.md#what-a-controller-completes). They show whether a new version changes one.
            APPLIED_VALUES = "windlass.dev/applied-values", Annotation(List);
        }
        on "objects that stayed without their placement" by "the hub or our agent" {
            /// UID of the placement that created them, which recognizes them if the cluster joins again.
            CREATED_BY = "windlass.dev/created-by", Annotation(Uid);
            /// The version and the fields that the placement had applied. With them, it removes what it has dropped when
            /// it [gets the object back](deletion.md#when-objects-come-back).
            RELEASED = "windlass.dev/released", Annotation(Json);
            /// UID of the placement that deletes them if it returns to the cluster without them.
            RELEASED_BY = "windlass.dev/released-by", Label(Uid);
        }
        on "the AppliedWork [`windlass-hub`](member-clusters.md#one-hub-per-cluster)" by "the hub" {
            /// The hub process that signed last.
            HUB_SESSION = "windlass.dev/hub-session", Annotation(Text);
            /// The process that has detected a copy of its hub.
            CONTESTED_BY = "windlass.dev/contested-by", Annotation(Text);
            /// `true`: the cluster is leaving that hub.
            LEAVES = "windlass.dev/leaves", Annotation(Boolean);
        }
        on "the ClusterRole `windlass-agent`" by "`join`" {
            /// The cluster's name on the hub that the agent works for.
            CLUSTER_NAME = "windlass.dev/cluster-name", Annotation(Name);
        }
        on "an InternalMemberCluster" by "the hub" {
            /// The hub asks our agent for the cluster's namespaces.
            REPORT_NAMESPACES = "windlass.dev/report-namespaces", Annotation(Boolean);
        }
        on "the agent's Pod" by "`join`" {
            /// Digest of its kubeconfig, so that a new one restarts the Pod.
            CREDENTIALS = "windlass.dev/credentials", Annotation(Digest);
        }
        on "the agent's Secrets with copies of Works" by "our agent" {
            /// The cluster's name.
            WORK_COPY = "windlass.dev/work-copy", Label(Name);
            /// The placement's first Work.
            WORK = "windlass.dev/work", Annotation(Name);
            /// The Secret's position in the copy.
            PART = "windlass.dev/part", Annotation(Integer);
        }
    }
    "addons": Record {
        on "an Addon" by "the hub" {
            /// The hub must [confirm the deletion](addons.md#delete-an-addon).
            ADDON_CLEANUP = "windlass.dev/addon-cleanup", Finalizer;
        }
        on "objects of an Addon on the hub" by "the hub" {
            /// The Addon's name.
            ADDON = "addons.windlass.dev/addon", Label(Name);
        }
        on "an AddonChart" by "the hub" {
            /// Its repository's name, if that fits.
            ADDON_REPOSITORY = "addons.windlass.dev/repository", Label(Name);
        }
        on "an Addon's envelopes" by "the hub" {
            /// Digest of [the render's inputs](addons.md#when-the-hub-renders-a-chart).
            ADDON_RENDER = "addons.windlass.dev/render", Annotation(Digest);
            /// The render's number of envelopes.
            ADDON_PARTS = "addons.windlass.dev/parts", Annotation(Integer);
        }
        on "an envelope in a snapshot" by "the hub" {
            /// Digest of the whole render's contents. The hub sets it only if they match the Addon's status, and
            /// removes it otherwise. Such envelopes may contain Roles. It is empty on a ClusterResourceEnvelope from
            /// `windlass place`.
            ADDON_VOUCHED = "addons.windlass.dev/vouched", Annotation(Digest);
        }
        on "a ClusterResourceSnapshot" by "the hub" {
            /// `ADDON=DIGEST` for each render, separated by commas, with the digest of `vouched`.
            ADDON_RENDERS = "addons.windlass.dev/renders", Annotation(List);
            /// The rules and [variants](cluster-values.md#variants) of these renders. An envelope has the same as an
            /// object of kind `ClusterValues`, which is never placed. For an [app's own overrides](place.md#overrides),
            /// it has their selectors and variables.
            ADDON_CLUSTER_VALUES = "addons.windlass.dev/cluster-values", Annotation(Json);
        }
        on "an object in an Addon's envelope" by "the hub" {
            /// The IDs of the variants that have it. Absent if all have it, and it has no variable.
            ADDON_VARIANTS = "addons.windlass.dev/variants", Annotation(List);
            /// On an object from [a folder `crds/`](chart-crds.md): the name and version of the chart. On another CRD:
            /// `templates`.
            ADDON_CRD_SOURCE = "addons.windlass.dev/crd-source", Annotation(Text);
        }
        on "an Addon's placement" by "the hub" {
            /// Digest of the spec that the Addon asked for.
            ADDON_ASKED = "addons.windlass.dev/asked", Annotation(Digest);
        }
        on "objects of a Runtime" by "the operator" {
            /// Digest of the applied fields, which shows when the operator must remove one.
            RUNTIME_APPLIED = "workloads.windlass.dev/applied", Annotation(Digest);
        }
        on "Pods of a Runtime" by "the operator" {
            /// Digest of its ConfigMap's data. A change replaces the Pods.
            RUNTIME_CONFIG_CHECKSUM = "workloads.windlass.dev/config-checksum", Annotation(Digest);
        }
    }
    "installation": Record {
        on "the Lease `windlass-hub`" by "the hub" {
            /// Its last renewal, while a hub runs with `--leader-elect=false`.
            UNUSED_SINCE = "windlass.dev/unused-since", Annotation(Time);
        }
        on "KubeFleet's Deployment" by "the chart" {
            /// Its replicas, for [the way back](../operations/move-from-kubefleet.md#go-back).
            REPLICAS_BEFORE_TAKEOVER = "windlass.dev/replicas-before-takeover", Annotation(Integer);
        }
        on "admission policies" by "the chart" {
            /// The kind of guard rail. Those with `tampering` have
            /// [exemptions](../operations/security.md#who-is-exempt).
            GUARD_RAIL = "windlass.dev/guard-rail", Label(Enum);
        }
        on "a Pod with credential providers" by "the chart" {
            /// The providers' configuration.
            CREDENTIAL_PROVIDERS = "windlass.dev/credential-providers", Annotation(Json);
        }
        on "an event" by "the hub" {
            /// Its reporting controller.
            HUB_REPORTER = "windlass.dev/hub", Identifier;
        }
        on "an event" by "our agent" {
            /// Its reporting controller.
            AGENT_REPORTER = "windlass.dev/agent", Identifier;
        }
        on "an event" by "the operator" {
            /// Its reporting controller.
            OPERATOR_REPORTER = "windlass.dev/operator", Identifier;
        }
        on "an event" by "`discover`" {
            /// Its reporting controller.
            DISCOVER_REPORTER = "windlass.dev/discover", Identifier;
        }
    }
    "internal": Record {
        on "a pack's manifest" by "the hub" {
            /// Its `apiVersion`. No API server serves it.
            PACK_API_VERSION = "windlass.dev/v1alpha1", Identifier;
        }
        on "an envelope in memory" by "the hub" {
            /// An Addon owns it. The hub removes the key when it checks the envelope.
            ADDON_OWNED = "addons.windlass.dev/owned", Annotation(Text);
        }
        on "a component's spec in memory" by "`windlass-component`" {
            /// Marks a reference during serialization.
            REFERENCE = "windlass.dev/reference", Identifier;
            /// Marks a reference that may be missing while the component is being deleted.
            NOT_ON_DELETION = "windlass.dev/not-on-deletion", Identifier;
        }
        on "an object of a simulated cluster" by "the simulator" {
            /// The simulator has created it for a workload, and may delete it.
            SIMULATED = "windlass.dev/simulated", Annotation(Boolean);
        }
    }
}
