# The rights that `windlass drain` and `windlass uncordon` need on the hub.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: fleet-drainer
rules:
  - apiGroups: [cluster.kubernetes-fleet.io]
    resources: [memberclusters]
    verbs: [get, list, update]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacements, clusterresourcebindings]
    verbs: [get, list]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [resourcebindings]
    verbs: [list]
  - apiGroups: [placement.kubernetes-fleet.io]
    resources: [clusterresourceplacementevictions]
    verbs: [get, list, watch, create]
