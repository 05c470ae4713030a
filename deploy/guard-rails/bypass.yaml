# Bind this role, cluster-wide or in one namespace, to subjects that must bypass the guard rails: users who run
# `windlass join`, a GitOps controller that manages fleet-system, or a member's agent in its own namespace.
# Administrators (all verbs on all resources) already have this right.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-guard-rails-bypass
rules:
  - apiGroups: [windlass.dev]
    resources: [guardrails]
    verbs: [bypass]
