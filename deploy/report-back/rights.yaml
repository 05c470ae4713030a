# To copy statuses to its objects, the hub must be able to write the status of every placed kind
# (docs/reference/readiness.md#statuses-that-are-copied-to-the-hub).
# Restrict this role to the kinds that you need.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-hub-report-back
rules:
  - apiGroups: ["*"]
    resources: ["*/status"]
    verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: windlass-hub-report-back
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: windlass-hub-report-back
subjects:
  - kind: ServiceAccount
    name: windlass
    namespace: fleet-system
