apiVersion: addons.windlass.dev/v1alpha1
kind: AddonRepository
metadata:
  name: stable
spec:
  url: https://charts.example.com/stable
  interval: 10m
---
apiVersion: addons.windlass.dev/v1alpha1
kind: Addon
metadata:
  name: web
spec:
  chart:
    repository: stable
    name: web
    version: "^0.1"
  namespace: web
  values:
    replicaCount: 2
  hooks: Run
  updatePolicy: Manual
  placement:
    inline:
      policy:
        placementType: PickAll
      strategy:
        type: RollingUpdate
        rollingUpdate:
          maxUnavailable: 1
