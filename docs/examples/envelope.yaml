apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceEnvelope
metadata:
  name: network
  namespace: web
data:
  policy.yaml:
    apiVersion: networking.k8s.io/v1
    kind: NetworkPolicy
    metadata:
      name: same-namespace
      namespace: web
    spec:
      podSelector: {}
      ingress:
      - from: [{podSelector: {}}]
