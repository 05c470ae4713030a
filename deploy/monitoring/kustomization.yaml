# For clusters with the Prometheus operator. Install its CRDs first.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - pod-monitor.yaml
