# Scrapes the Pods instead of the Service, because each replica has its own metrics.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: windlass-hub
  namespace: fleet-system
  labels: {app.kubernetes.io/name: windlass-hub}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: windlass-hub}
  podMetricsEndpoints:
    - {port: http, path: /metrics}
