apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: windlass-hub
  namespace: fleet-system
spec:
  maxUnavailable: 1
  # A hub that does not become ready must not block a node drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: windlass-hub}
