# The hub's write access, and its read access to its own objects. read-rights.yaml grants read access to the resources
# that it places. A hub doesn't start without these rights, except for those that crates/hub/src/installed/rights.rs
# calls optional.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-hub-write
rules:
  # The hub sets finalizers, labels and the status on objects that users create.
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacements, resourceplacements]
    verbs: [get, list, watch, update]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacements/status, resourceplacements/status]
    verbs: [update]
  # Snapshots and bindings block the deletion of the placement that owns them. With
  # OwnerReferencesPermissionEnforcement, setting blockOwnerDeletion requires this rule.
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacements/finalizers, resourceplacements/finalizers]
    verbs: [update]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourcesnapshots, resourcesnapshots]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources:
      - clusterschedulingpolicysnapshots
      - schedulingpolicysnapshots
      - clusterresourcebindings
      - resourcebindings
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources:
      - clusterschedulingpolicysnapshots/status
      - schedulingpolicysnapshots/status
      - clusterresourcebindings/status
      - resourcebindings/status
    verbs: [update]
  # Copies of a placement's status, for users who can read only one namespace.
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacementstatuses]
    verbs: [get, list, watch, create, update]
  # Finalizers of overrides, and their snapshots.
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceoverrides, resourceoverrides]
    verbs: [get, list, watch, update]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceoverrides/finalizers, resourceoverrides/finalizers]
    verbs: [update]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceoverridesnapshots, resourceoverridesnapshots]
    verbs: [get, list, watch, create, update, delete]
  # Update runs, their strategies and their approval requests. The hub creates and deletes only automatic runs.
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterstagedupdateruns, stagedupdateruns]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterstagedupdatestrategies, stagedupdatestrategies]
    verbs: [get, list, watch]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterapprovalrequests, approvalrequests]
    verbs: [get, list, watch, create, delete]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources:
      - clusterstagedupdateruns/status
      - stagedupdateruns/status
      - clusterapprovalrequests/status
      - approvalrequests/status
    verbs: [update]
  # Administrators create classes, and the hub says whether they are valid. It creates the metric checks of update runs, and records their measurements.
  - apiGroups: [placement.windlass.dev]
    resources: [placementclasses]
    verbs: [list, watch]
  - apiGroups: [placement.windlass.dev]
    resources: [clustermetricchecks, metricchecks]
    verbs: [get, list, watch, create]
  - apiGroups: [placement.windlass.dev]
    resources: [placementclasses/status, clustermetricchecks/status, metricchecks/status]
    verbs: [update]
  # The hub writes the log of each placement, and deletes it 30 days after the placement.
  - apiGroups: [placement.windlass.dev]
    resources: [clusterplacementlogs, placementlogs]
    verbs: [list, watch, create, update, delete]
  # A log says whether these policies have verified the name of a user.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [windlass-approvals, windlass-decisions, windlass-skips]
    verbs: [get]
  # Users create evictions and budgets. The hub reports the result of an eviction and annotates it with its UID.
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacementevictions, clusterresourceplacementdisruptionbudgets]
    verbs: [get, list, watch]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacementevictions, clusterresourceplacementevictions/status]
    verbs: [update]
  # Users create repositories and Addons. The hub lists the charts of each repository, and creates envelopes and a
  # placement for an Addon.
  - apiGroups: [addons.windlass.dev]
    resources: [addonrepositories, addons]
    verbs: [get, list, watch]
  - apiGroups: [addons.windlass.dev]
    resources: [addonrepositories/status, addonrepositories/finalizers, addons, addons/status, addons/finalizers]
    verbs: [update]
  - apiGroups: [addons.windlass.dev]
    resources: [addoncharts]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceenvelopes, resourceenvelopes]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacements]
    verbs: [create, delete]
  - apiGroups: [cluster.kubernetes-fleet.io]
    resources: [memberclusters]
    verbs: [get, list, watch, update]
  - apiGroups: [cluster.kubernetes-fleet.io]
    resources: [memberclusters/status]
    verbs: [update]
  # Events about cluster-scoped objects go in the default namespace.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # The hub discovers which kinds exist and whether they are namespaced.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get, list, watch]
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    verbs: [get, list, watch]
  # The hub places an administrator's envelope with a Role or a quota only while this policy is in force.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [windlass-envelope-authors]
    verbs: [get, list, watch]
  # A member's agent needs a namespace on the hub, rights in that namespace, and its instructions.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles, rolebindings]
    verbs: [get, list, watch, create, update]
  # The role of a RoleBinding is immutable, so the hub must recreate a binding that gives an agent another role.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [rolebindings]
    verbs: [delete]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles]
    resourceNames: [windlass-guard-rails-bypass]
    verbs: [get, list, watch]
  - apiGroups: [cluster.kubernetes-fleet.io]
    resources: [internalmemberclusters]
    verbs: [get, list, watch, create, update]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [works]
    verbs: [get, list, watch, create, update, delete]
  # The values of the Secrets in Works. A guard rail limits this to the members' namespaces.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create, update]
  # An AppliedWork on the hub shows that a member's agent runs on the hub's own cluster.
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [appliedworks]
    verbs: [get, list]
---
# The hub grants these rights to each member's agent in the member's namespace. The hub can grant only rights that it
# holds (RBAC's escalation check), so this role covers only the resources that an agent uses. With full access to the
# fleet's groups, the hub could delete MemberClusters and placements. crates/hub/src/members/pull/objects.rs defines the
# Role.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-hub-agents
rules:
  - apiGroups: [cluster.kubernetes-fleet.io]
    resources: [internalmemberclusters]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [cluster.kubernetes-fleet.io]
    resources: [internalmemberclusters/status]
    verbs: [get, update, patch]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [works]
    verbs: [get, list, watch, update, patch]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [works/status, works/finalizers]
    verbs: [get, update, patch]
  # For the networking agents. Another project defines their kinds.
  - apiGroups: [networking.fleet.azure.com]
    resources: ["*"]
    verbs: ["*"]
  - apiGroups: [""]
    resources: [events]
    verbs: [get, list, watch, create, update, patch]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles]
    resourceNames: [windlass-guard-rails-bypass]
    verbs: [bind]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: windlass-hub-agents
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: windlass-hub-agents
subjects:
  - kind: ServiceAccount
    name: windlass
    namespace: fleet-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: windlass-hub-write
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: windlass-hub-write
subjects:
  - kind: ServiceAccount
    name: windlass
    namespace: fleet-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: windlass-hub
  namespace: fleet-system
rules:
  # Credentials of member clusters. `join` creates them. The hub renews and deletes them.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, watch, update, delete]
  # The labels and taints of clusters that have left.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get, create, update, delete]
  # The parameters of the policy for the authors of envelopes.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [windlass-envelope-authors]
    verbs: [list, watch]
  # The hub publishes each member as a ClusterProfile if that kind is installed (--enable-cluster-inventory-apis).
  - apiGroups: [multicluster.x-k8s.io]
    resources: [clusterprofiles]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [multicluster.x-k8s.io]
    resources: [clusterprofiles/status]
    verbs: [update]
  # Leader election. RBAC can't restrict create to a resource name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [windlass-hub]
    verbs: [get, list, watch, update]
  # The hub does nothing while KubeFleet's hub holds this Lease.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [136224848560.hub.fleet.azure.com]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: windlass-hub
  namespace: fleet-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: windlass-hub
subjects:
  - kind: ServiceAccount
    name: windlass
    namespace: fleet-system
---
# The values of placed Secrets (docs/reference/secrets.md). Whoever may read Secrets here can read all of them.
apiVersion: v1
kind: Namespace
metadata:
  name: windlass-secrets
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: windlass-hub
  namespace: windlass-secrets
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, create, update, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: windlass-hub
  namespace: windlass-secrets
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: windlass-hub
subjects:
  - kind: ServiceAccount
    name: windlass
    namespace: fleet-system
