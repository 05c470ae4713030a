# Flux runs Helm on each cluster. The clusters need its source and Helm controllers; the hub needs neither.
apiVersion: v1
kind: Namespace
metadata: {name: podinfo}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceEnvelope
metadata: {name: release, namespace: podinfo}
data:
  repository.yaml:
    apiVersion: source.toolkit.fluxcd.io/v1
    kind: HelmRepository
    metadata: {name: podinfo, namespace: podinfo}
    spec: {interval: 1h, url: "https://stefanprodan.github.io/podinfo"}
  release.yaml:
    apiVersion: helm.toolkit.fluxcd.io/v2
    kind: HelmRelease
    metadata: {name: podinfo, namespace: podinfo}
    spec:
      interval: 10m
      chart:
        spec:
          chart: podinfo
          version: 6.5.4
          sourceRef: {kind: HelmRepository, name: podinfo}
      values: {replicaCount: 2}
---
apiVersion: placement.windlass.dev/v1alpha1
kind: PlacementClass
metadata: {name: flux}
spec:
  healthRules:
    # Ready is also False while Flux retries. Stalled means that it has given up.
    - group: helm.toolkit.fluxcd.io
      kind: HelmRelease
      failed: status.conditions.exists(c, c.type == 'Stalled' && c.status == 'True')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - group: source.toolkit.fluxcd.io
      kind: HelmRepository
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata:
  name: podinfo
  annotations: {windlass.dev/class: flux}
spec:
  resourceSelectors:
    - {group: "", version: v1, kind: Namespace, name: podinfo}
