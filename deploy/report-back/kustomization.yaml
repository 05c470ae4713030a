# For placements with reportBackStrategy (docs/reference/readiness.md#statuses-that-are-copied-to-the-hub).
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - rights.yaml
