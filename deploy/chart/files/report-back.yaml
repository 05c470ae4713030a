# Generated from deploy/report-back by hack/chart. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-hub-report-back
rules:
- apiGroups:
  - '*'
  resources:
  - '*/status'
  verbs:
  - update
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
