# The demo's second app. The demo sets the image and the URL of its stand-in for Prometheus.
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata:
  name: canary-first
spec:
  stages:
    - {name: canary, labelSelector: {matchLabels: {stage: canary}}, maxConcurrency: 100%}
    - {name: prod, labelSelector: {matchLabels: {stage: prod}}, maxConcurrency: 100%}
---
apiVersion: placement.windlass.dev/v1alpha1
kind: PlacementClass
metadata:
  name: checked
spec:
  autoRun:
    strategyName: canary-first
    onNewVersion: Replace
  checks:
    - name: errors
      stages: [canary]
      prometheus: {url: ""}
      query: error_ratio{app="${PLACEMENT-NAME}", cluster="${MEMBER-CLUSTER-NAME}"}
      max: "0.01"
      interval: 1s
      passes: 3
      maxFailures: 2
---
apiVersion: v1
kind: Namespace
metadata:
  name: shop
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app
  namespace: shop
spec:
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      containers:
        - {name: shop, image: ""}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata:
  name: shop
  annotations:
    windlass.dev/class: checked
spec:
  resourceSelectors:
    - {group: "", version: v1, kind: Namespace, name: shop}
  policy:
    placementType: PickAll
