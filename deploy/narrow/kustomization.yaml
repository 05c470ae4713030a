# An example to copy. It lists the kinds that the hub may place, and grants read access to only those kinds. Keep the
# two lists in sync. If a kind is allowed but not readable, placements that select its namespace fail. If a kind is
# readable but not allowed, the hub just has a right that it does not need.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: {kind: Deployment, name: windlass-hub}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --allowed-propagating-apis=v1/Namespace,ConfigMap,Service;apps/v1/Deployment
  - target: {kind: ClusterRole, name: windlass-hub-read}
    patch: |-
      - op: replace
        path: /rules
        value:
          - apiGroups: [""]
            resources: [namespaces, configmaps, services]
            verbs: [get, list, watch]
          - apiGroups: [apps]
            resources: [deployments]
            verbs: [get, list, watch]
