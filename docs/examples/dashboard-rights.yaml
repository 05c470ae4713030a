# Bind these roles with a ClusterRoleBinding, or with a RoleBinding for the placements of one namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-dashboard-view
rules:
  - apiGroups: [cluster.kubernetes-fleet.io]
    resources: [memberclusters]
    verbs: [get, list, watch]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources:
      - clusterresourceplacements
      - resourceplacements
      - clusterresourcebindings
      - resourcebindings
      - clusterschedulingpolicysnapshots
      - schedulingpolicysnapshots
      - clusterstagedupdateruns
      - stagedupdateruns
    verbs: [get, list, watch]
  - apiGroups: [placement.windlass.dev]
    resources: [clustermetricchecks, metricchecks, clusterplacementlogs, placementlogs]
    verbs: [get, list, watch]
  - apiGroups: [addons.windlass.dev]
    resources: [addons, addonrepositories, addoncharts]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [events]
    verbs: [list, watch]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [windlass-hub]
    verbs: [list, watch]
---
# Versions, their diffs, and desired objects. It shows no value of a Secret, except in snapshots that an
# earlier release has stored, and in overrides.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-dashboard-inspect
rules:
  - apiGroups: [placement.kubernetes-fleet.io]
    resources:
      - clusterresourcesnapshots
      - resourcesnapshots
      - clusterresourceoverridesnapshots
      - resourceoverridesnapshots
    verbs: [get, list, watch]
---
# Approve, stop, resume and roll back update runs. A rollback also needs windlass-dashboard-inspect.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-dashboard-operate
rules:
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterstagedupdateruns, stagedupdateruns]
    verbs: [create, patch]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterapprovalrequests, approvalrequests]
    verbs: [get]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterapprovalrequests/status, approvalrequests/status]
    verbs: [patch]
---
# Pause and resume placements, and roll back rolling updates. With kubectl, this role can change all of a placement.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-dashboard-pause
rules:
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacements, resourceplacements]
    verbs: [patch]
