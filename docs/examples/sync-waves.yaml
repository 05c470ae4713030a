apiVersion: v1
kind: Namespace
metadata:
  name: cart
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceEnvelope
metadata:
  name: cart
  namespace: cart
data:
  deployment.yaml:
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: cart
      namespace: cart
    spec:
      selector:
        matchLabels: {app: cart}
      template:
        metadata:
          labels: {app: cart}
        spec:
          containers:
            - {name: cart, image: "registry.example.com/cart:1"}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata:
  name: cart
  annotations:
    argocd.argoproj.io/sync-wave: "1"
spec:
  resourceSelectors:
    - {group: "", version: v1, kind: Namespace, name: cart, selectionScope: NamespaceWithResources}
  policy:
    placementType: PickAll
