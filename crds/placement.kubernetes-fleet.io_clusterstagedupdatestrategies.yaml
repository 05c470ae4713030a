apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusterstagedupdatestrategies.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: ClusterStagedUpdateStrategy
    listKind: ClusterStagedUpdateStrategyList
    plural: clusterstagedupdatestrategies
    shortNames:
    - csus
    singular: clusterstagedupdatestrategy
  scope: Cluster
  versions:
  - name: v1
    schema:
      openAPIV3Schema:
        description: ClusterStagedUpdateStrategy defines the stages in which a run updates clusters.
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
              stages:
                description: The stages, in order.
                items:
                  description: A stage.
                  properties:
                    afterStageTasks:
                      description: Tasks that run after the stage updates its last cluster.
                      items:
                        description: A gate before or after a stage.
                        properties:
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                          waitTime:
                            description: How long a TimedWait task waits.
                            pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                            type: string
                        required:
                        - type
                        type: object
                        x-kubernetes-validations:
                        - message: waitTime is not allowed in a task of type Approval
                          rule: self.type != 'Approval' || !has(self.waitTime)
                        - message: waitTime is required in a task of type TimedWait
                          rule: self.type != 'TimedWait' || has(self.waitTime)
                      maxItems: 2
                      type: array
                    beforeStageTasks:
                      description: Tasks that run before the stage updates its first cluster.
                      items:
                        description: A gate before or after a stage.
                        properties:
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                          waitTime:
                            description: How long a TimedWait task waits.
                            pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                            type: string
                        required:
                        - type
                        type: object
                        x-kubernetes-validations:
                        - message: waitTime is not allowed in a task of type Approval
                          rule: self.type != 'Approval' || !has(self.waitTime)
                        - message: beforeStageTasks can't have a task of type TimedWait
                          rule: self.type != 'TimedWait'
                      maxItems: 1
                      type: array
                    failureThreshold:
                      description: "Extension: how many clusters of the stage may fail."
                      properties:
                        count:
                          description: Kinds of failure to count. Defaults to all kinds.
                          items:
                            description: A kind of cluster failure.
                            enum:
                            - ApplyFailed
                            - Unavailable
                            - Timeout
                            type: string
                          maxItems: 3
                          minItems: 1
                          type: array
                        maxFailures:
                          anyOf:
                          - type: integer
                          - type: string
                          description: |-
                            How many clusters may fail: a number, or a percentage of the clusters of the stage or run, rounded
                            down. The run stops when more have failed.
                          pattern: ^(100|[1-9]?[0-9])%$
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: maxFailures must not be negative
                            rule: type(self) != int || self >= 0
                        onExceeded:
                          description: Action to take when too many clusters have failed.
                          enum:
                          - Stop
                          - Rollback
                          type: string
                        unavailableAfter:
                          description: |-
                            Time limit for an updated cluster to become available, or to recover if it becomes unavailable later in the run.
                            After that, it counts as Unavailable. Defaults to 5m.
                          pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                          type: string
                      required:
                      - maxFailures
                      type: object
                    labelSelector:
                      description: Selects the stage's clusters by label. An empty selector matches all clusters. If unset, it matches none.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                          items:
                            description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector applies to.
                                type: string
                              operator:
                                description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    maxConcurrency:
                      anyOf:
                      - type: integer
                      - type: string
                      default: 1
                      description: |-
                        Number of clusters to update at once: a number, or a percentage of the stage's clusters, rounded down but at
                        least 1. Defaults to 1.
                      pattern: ^(100|[1-9][0-9]?)%$
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: maxConcurrency must be 1 or more, or a percentage
                        rule: type(self) != int || self >= 1
                    name:
                      description: Name of the stage. The names of its approval requests include it.
                      maxLength: 63
                      pattern: ^[a-z0-9]+$
                      type: string
                    sortingLabelKey:
                      description: Key of a label with an integer value. The stage sorts its clusters by that value, then by name.
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 31
                type: array
                x-kubernetes-validations:
                - message: stage names must be unique
                  rule: self.all(x, self.exists_one(y, y.name == x.name))
            required:
            - stages
            type: object
        required:
        - spec
        type: object
    served: true
    storage: false
    subresources:
      status: {}
  - name: v1alpha1
    schema:
      openAPIV3Schema:
        description: ClusterStagedUpdateStrategy defines the stages in which a run updates clusters.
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
              stages:
                description: The stages, in order.
                items:
                  description: A stage.
                  properties:
                    afterStageTasks:
                      description: Tasks that run after the stage updates its last cluster.
                      items:
                        description: A gate before or after a stage.
                        properties:
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                          waitTime:
                            description: How long a TimedWait task waits.
                            pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                            type: string
                        required:
                        - type
                        type: object
                        x-kubernetes-validations:
                        - message: waitTime is not allowed in a task of type Approval
                          rule: self.type != 'Approval' || !has(self.waitTime)
                        - message: waitTime is required in a task of type TimedWait
                          rule: self.type != 'TimedWait' || has(self.waitTime)
                      maxItems: 2
                      type: array
                    beforeStageTasks:
                      description: Tasks that run before the stage updates its first cluster.
                      items:
                        description: A gate before or after a stage.
                        properties:
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                          waitTime:
                            description: How long a TimedWait task waits.
                            pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                            type: string
                        required:
                        - type
                        type: object
                        x-kubernetes-validations:
                        - message: waitTime is not allowed in a task of type Approval
                          rule: self.type != 'Approval' || !has(self.waitTime)
                        - message: beforeStageTasks can't have a task of type TimedWait
                          rule: self.type != 'TimedWait'
                      maxItems: 1
                      type: array
                    failureThreshold:
                      description: "Extension: how many clusters of the stage may fail."
                      properties:
                        count:
                          description: Kinds of failure to count. Defaults to all kinds.
                          items:
                            description: A kind of cluster failure.
                            enum:
                            - ApplyFailed
                            - Unavailable
                            - Timeout
                            type: string
                          maxItems: 3
                          minItems: 1
                          type: array
                        maxFailures:
                          anyOf:
                          - type: integer
                          - type: string
                          description: |-
                            How many clusters may fail: a number, or a percentage of the clusters of the stage or run, rounded
                            down. The run stops when more have failed.
                          pattern: ^(100|[1-9]?[0-9])%$
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: maxFailures must not be negative
                            rule: type(self) != int || self >= 0
                        onExceeded:
                          description: Action to take when too many clusters have failed.
                          enum:
                          - Stop
                          - Rollback
                          type: string
                        unavailableAfter:
                          description: |-
                            Time limit for an updated cluster to become available, or to recover if it becomes unavailable later in the run.
                            After that, it counts as Unavailable. Defaults to 5m.
                          pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                          type: string
                      required:
                      - maxFailures
                      type: object
                    labelSelector:
                      description: Selects the stage's clusters by label. An empty selector matches all clusters. If unset, it matches none.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                          items:
                            description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector applies to.
                                type: string
                              operator:
                                description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    maxConcurrency:
                      anyOf:
                      - type: integer
                      - type: string
                      default: 1
                      description: |-
                        Number of clusters to update at once: a number, or a percentage of the stage's clusters, rounded down but at
                        least 1. Defaults to 1.
                      pattern: ^(100|[1-9][0-9]?)%$
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: maxConcurrency must be 1 or more, or a percentage
                        rule: type(self) != int || self >= 1
                    name:
                      description: Name of the stage. The names of its approval requests include it.
                      maxLength: 63
                      pattern: ^[a-z0-9]+$
                      type: string
                    sortingLabelKey:
                      description: Key of a label with an integer value. The stage sorts its clusters by that value, then by name.
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 31
                type: array
                x-kubernetes-validations:
                - message: stage names must be unique
                  rule: self.all(x, self.exists_one(y, y.name == x.name))
            required:
            - stages
            type: object
        required:
        - spec
        type: object
    served: true
    storage: false
    subresources:
      status: {}
  - name: v1beta1
    schema:
      openAPIV3Schema:
        description: ClusterStagedUpdateStrategy defines the stages in which a run updates clusters.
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
              stages:
                description: The stages, in order.
                items:
                  description: A stage.
                  properties:
                    afterStageTasks:
                      description: Tasks that run after the stage updates its last cluster.
                      items:
                        description: A gate before or after a stage.
                        properties:
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                          waitTime:
                            description: How long a TimedWait task waits.
                            pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                            type: string
                        required:
                        - type
                        type: object
                        x-kubernetes-validations:
                        - message: waitTime is not allowed in a task of type Approval
                          rule: self.type != 'Approval' || !has(self.waitTime)
                        - message: waitTime is required in a task of type TimedWait
                          rule: self.type != 'TimedWait' || has(self.waitTime)
                      maxItems: 2
                      type: array
                    beforeStageTasks:
                      description: Tasks that run before the stage updates its first cluster.
                      items:
                        description: A gate before or after a stage.
                        properties:
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                          waitTime:
                            description: How long a TimedWait task waits.
                            pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                            type: string
                        required:
                        - type
                        type: object
                        x-kubernetes-validations:
                        - message: waitTime is not allowed in a task of type Approval
                          rule: self.type != 'Approval' || !has(self.waitTime)
                        - message: beforeStageTasks can't have a task of type TimedWait
                          rule: self.type != 'TimedWait'
                      maxItems: 1
                      type: array
                    failureThreshold:
                      description: "Extension: how many clusters of the stage may fail."
                      properties:
                        count:
                          description: Kinds of failure to count. Defaults to all kinds.
                          items:
                            description: A kind of cluster failure.
                            enum:
                            - ApplyFailed
                            - Unavailable
                            - Timeout
                            type: string
                          maxItems: 3
                          minItems: 1
                          type: array
                        maxFailures:
                          anyOf:
                          - type: integer
                          - type: string
                          description: |-
                            How many clusters may fail: a number, or a percentage of the clusters of the stage or run, rounded
                            down. The run stops when more have failed.
                          pattern: ^(100|[1-9]?[0-9])%$
                          x-kubernetes-int-or-string: true
                          x-kubernetes-validations:
                          - message: maxFailures must not be negative
                            rule: type(self) != int || self >= 0
                        onExceeded:
                          description: Action to take when too many clusters have failed.
                          enum:
                          - Stop
                          - Rollback
                          type: string
                        unavailableAfter:
                          description: |-
                            Time limit for an updated cluster to become available, or to recover if it becomes unavailable later in the run.
                            After that, it counts as Unavailable. Defaults to 5m.
                          pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                          type: string
                      required:
                      - maxFailures
                      type: object
                    labelSelector:
                      description: Selects the stage's clusters by label. An empty selector matches all clusters. If unset, it matches none.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                          items:
                            description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector applies to.
                                type: string
                              operator:
                                description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    maxConcurrency:
                      anyOf:
                      - type: integer
                      - type: string
                      default: 1
                      description: |-
                        Number of clusters to update at once: a number, or a percentage of the stage's clusters, rounded down but at
                        least 1. Defaults to 1.
                      pattern: ^(100|[1-9][0-9]?)%$
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: maxConcurrency must be 1 or more, or a percentage
                        rule: type(self) != int || self >= 1
                    name:
                      description: Name of the stage. The names of its approval requests include it.
                      maxLength: 63
                      pattern: ^[a-z0-9]+$
                      type: string
                    sortingLabelKey:
                      description: Key of a label with an integer value. The stage sorts its clusters by that value, then by name.
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 31
                type: array
                x-kubernetes-validations:
                - message: stage names must be unique
                  rule: self.all(x, self.exists_one(y, y.name == x.name))
            required:
            - stages
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
