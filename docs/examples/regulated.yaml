apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceOverride
metadata:
  name: regulated
  namespace: web
spec:
  placement: {name: web}
  resourceSelectors:
    - {group: apps, version: v1, kind: Deployment, name: app}
  policy:
    overrideRules:
      - clusterSelector:
          clusterSelectorTerms:
            - labelSelector: {matchLabels: {tier: regulated}}
        jsonPatchOverrides:
          - {op: replace, path: /spec/replicas, value: 5}
          - {op: replace, path: /spec/template/spec/containers/0/image, value: "example/web:1-fips"}
