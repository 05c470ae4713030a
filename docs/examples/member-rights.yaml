# The resources that the hub may place on the member. `join` adds the few rights that the hub always needs. Usage:
# `windlass join NAME --rights docs/examples/member-rights.yaml`.
- apiGroups: [""]
  resources: [namespaces, configmaps, services]
  verbs: [get, list, watch, create, update, patch, delete]
- apiGroups: [apps]
  resources: [deployments]
  verbs: [get, list, watch, create, update, patch, delete]
