# The rights that `windlass run skip` needs. Bind this role with a ClusterRoleBinding, or with a RoleBinding for the
# update runs of one namespace. To skip windows or dependencies, a user also needs to patch the run or the placement.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-skip-checks
rules:
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterstagedupdateruns, stagedupdateruns]
    verbs: [get]
  - apiGroups: [placement.windlass.dev]
    resources: [clustermetricchecks, metricchecks]
    verbs: [get, list, patch]
