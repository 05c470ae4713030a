# For clusters with the Prometheus operator. Install its CRDs first.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - pod-monitor.yaml
  - rules.yaml
configMapGenerator:
  - name: windlass-dashboard
    namespace: fleet-system
    files: [windlass.json=dashboard.json]
    options:
      disableNameSuffixHash: true
      # Grafana's sidecar loads ConfigMaps with this label.
      labels: {grafana_dashboard: "1"}
