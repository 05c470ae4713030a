apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - namespace.yaml
  - service-account.yaml
  - rights.yaml
  - read-rights.yaml
  - deployment.yaml
  - service.yaml
  - disruption-budget.yaml
images:
  # Set the name and tag of the image that you built and pushed.
  - name: windlass
    newName: windlass
    newTag: 0.1.0
