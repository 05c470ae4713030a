apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata:
  name: runtime-operator
spec:
  resourceSelectors:
    - {group: "", version: v1, kind: Namespace, name: runtime-operator}
    - {group: apiextensions.k8s.io, version: v1, kind: CustomResourceDefinition, name: runtimes.workloads.windlass.dev}
    - {group: rbac.authorization.k8s.io, version: v1, kind: ClusterRole, name: windlass-operator}
    - {group: rbac.authorization.k8s.io, version: v1, kind: ClusterRoleBinding, name: windlass-operator}
