apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: windlass-operator
  namespace: runtime-operator
spec:
  maxUnavailable: 1
  # An operator that does not become ready must not block a node drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: windlass-operator}
