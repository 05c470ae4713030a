apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusterresourceplacementdisruptionbudgets.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: ClusterResourcePlacementDisruptionBudget
    listKind: ClusterResourcePlacementDisruptionBudgetList
    plural: clusterresourceplacementdisruptionbudgets
    shortNames:
    - crpdb
    singular: clusterresourceplacementdisruptionbudget
  scope: Cluster
  versions:
  - name: v1
    schema:
      openAPIV3Schema:
        description: |-
          ClusterResourcePlacementDisruptionBudget limits how many clusters evictions may remove from the
          ClusterResourcePlacement of the same name.
        properties:
          apiVersion:
            description: APIVersion defines the versioned schema of this representation of an object.
            type: string
          kind:
            description: Kind is a string value representing the REST resource this object represents.
            type: string
          metadata:
            type: object
          spec:
            description: Desired state.
            properties:
              maxUnavailable:
                anyOf:
                - type: integer
                - type: string
                description: |-
                  Maximum number of unavailable clusters: a number, or a percentage of the placement's target count, rounded up.
                  Not allowed for PickAll, which has no target count.
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: maxUnavailable must be a non-negative number or a percentage from 0% to 100%
                  rule: "type(self) == string ? self.matches('^(100|[0-9]{1,2})%$') : self >= 0"
              minAvailable:
                anyOf:
                - type: integer
                - type: string
                description: |-
                  Minimum number of clusters that must stay available: a number, or a percentage of the placement's target count,
                  rounded up. Must be a number for PickAll.
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: minAvailable must be a non-negative number or a percentage from 0% to 100%
                  rule: "type(self) == string ? self.matches('^(100|[0-9]{1,2})%$') : self >= 0"
            type: object
            x-kubernetes-validations:
            - message: maxUnavailable and minAvailable are mutually exclusive
              rule: "!(has(self.maxUnavailable) && has(self.minAvailable))"
        required:
        - spec
        type: object
    served: true
    storage: false
  - name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          ClusterResourcePlacementDisruptionBudget limits how many clusters evictions may remove from the
          ClusterResourcePlacement of the same name.
        properties:
          apiVersion:
            description: APIVersion defines the versioned schema of this representation of an object.
            type: string
          kind:
            description: Kind is a string value representing the REST resource this object represents.
            type: string
          metadata:
            type: object
          spec:
            description: Desired state.
            properties:
              maxUnavailable:
                anyOf:
                - type: integer
                - type: string
                description: |-
                  Maximum number of unavailable clusters: a number, or a percentage of the placement's target count, rounded up.
                  Not allowed for PickAll, which has no target count.
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: maxUnavailable must be a non-negative number or a percentage from 0% to 100%
                  rule: "type(self) == string ? self.matches('^(100|[0-9]{1,2})%$') : self >= 0"
              minAvailable:
                anyOf:
                - type: integer
                - type: string
                description: |-
                  Minimum number of clusters that must stay available: a number, or a percentage of the placement's target count,
                  rounded up. Must be a number for PickAll.
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: minAvailable must be a non-negative number or a percentage from 0% to 100%
                  rule: "type(self) == string ? self.matches('^(100|[0-9]{1,2})%$') : self >= 0"
            type: object
            x-kubernetes-validations:
            - message: maxUnavailable and minAvailable are mutually exclusive
              rule: "!(has(self.maxUnavailable) && has(self.minAvailable))"
        required:
        - spec
        type: object
    served: true
    storage: false
  - name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          ClusterResourcePlacementDisruptionBudget limits how many clusters evictions may remove from the
          ClusterResourcePlacement of the same name.
        properties:
          apiVersion:
            description: APIVersion defines the versioned schema of this representation of an object.
            type: string
          kind:
            description: Kind is a string value representing the REST resource this object represents.
            type: string
          metadata:
            type: object
          spec:
            description: Desired state.
            properties:
              maxUnavailable:
                anyOf:
                - type: integer
                - type: string
                description: |-
                  Maximum number of unavailable clusters: a number, or a percentage of the placement's target count, rounded up.
                  Not allowed for PickAll, which has no target count.
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: maxUnavailable must be a non-negative number or a percentage from 0% to 100%
                  rule: "type(self) == string ? self.matches('^(100|[0-9]{1,2})%$') : self >= 0"
              minAvailable:
                anyOf:
                - type: integer
                - type: string
                description: |-
                  Minimum number of clusters that must stay available: a number, or a percentage of the placement's target count,
                  rounded up. Must be a number for PickAll.
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: minAvailable must be a non-negative number or a percentage from 0% to 100%
                  rule: "type(self) == string ? self.matches('^(100|[0-9]{1,2})%$') : self >= 0"
            type: object
            x-kubernetes-validations:
            - message: maxUnavailable and minAvailable are mutually exclusive
              rule: "!(has(self.maxUnavailable) && has(self.minAvailable))"
        required:
        - spec
        type: object
    served: true
    storage: true
