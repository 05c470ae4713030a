apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusterschedulingpolicysnapshots.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: ClusterSchedulingPolicySnapshot
    listKind: ClusterSchedulingPolicySnapshotList
    plural: clusterschedulingpolicysnapshots
    shortNames:
    - csps
    singular: clusterschedulingpolicysnapshot
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .metadata.generation
      name: Gen
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: ClusterSchedulingPolicySnapshot is one version of a placement's policy, with the decisions made for it.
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
              policy:
                description: The policy, without numberOfClusters.
                properties:
                  affinity:
                    description: Requirements and preferences for clusters.
                    properties:
                      clusterAffinity:
                        description: Affinity to member clusters.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: The weights of all matching terms add up to a cluster's score.
                            items:
                              description: A weighted preference.
                              properties:
                                preference:
                                  description: Term that describes the preferred clusters.
                                  properties:
                                    labelSelector:
                                      description: Labels of the MemberCluster.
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
                                    propertySelector:
                                      description: Numeric requirements on cluster properties. Allowed only in required terms.
                                      properties:
                                        matchExpressions:
                                          description: The requirements. A cluster must meet all of them.
                                          items:
                                            description: A numeric requirement on one property.
                                            properties:
                                              name:
                                                description: Name of the property.
                                                type: string
                                              operator:
                                                description: One of `Gt`, `Ge`, `Eq`, `Ne`, `Lt`, `Le`.
                                                type: string
                                              values:
                                                description: Exactly one quantity.
                                                items:
                                                  type: string
                                                maxItems: 1
                                                type: array
                                            required:
                                            - name
                                            - operator
                                            - values
                                            type: object
                                          type: array
                                      required:
                                      - matchExpressions
                                      type: object
                                    propertySorter:
                                      description: Ranks clusters by a property. Allowed only in preferred terms.
                                      properties:
                                        name:
                                          description: Name of the property.
                                          type: string
                                        sortOrder:
                                          description: "`Descending` favours large values, `Ascending` small ones."
                                          enum:
                                          - Descending
                                          - Ascending
                                          type: string
                                      required:
                                      - name
                                      - sortOrder
                                      type: object
                                  type: object
                                weight:
                                  description: Score for a matching cluster. A negative weight makes the cluster less preferred.
                                  format: int32
                                  maximum: 100
                                  minimum: -100
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: The scheduler does not choose a cluster that matches none of the terms.
                            properties:
                              clusterSelectorTerms:
                                description: Selector terms. A cluster must match at least one.
                                items:
                                  description: Selects clusters by labels and properties. A cluster must match all parts.
                                  properties:
                                    labelSelector:
                                      description: Labels of the MemberCluster.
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
                                    propertySelector:
                                      description: Numeric requirements on cluster properties. Allowed only in required terms.
                                      properties:
                                        matchExpressions:
                                          description: The requirements. A cluster must meet all of them.
                                          items:
                                            description: A numeric requirement on one property.
                                            properties:
                                              name:
                                                description: Name of the property.
                                                type: string
                                              operator:
                                                description: One of `Gt`, `Ge`, `Eq`, `Ne`, `Lt`, `Le`.
                                                type: string
                                              values:
                                                description: Exactly one quantity.
                                                items:
                                                  type: string
                                                maxItems: 1
                                                type: array
                                            required:
                                            - name
                                            - operator
                                            - values
                                            type: object
                                          type: array
                                      required:
                                      - matchExpressions
                                      type: object
                                    propertySorter:
                                      description: Ranks clusters by a property. Allowed only in preferred terms.
                                      properties:
                                        name:
                                          description: Name of the property.
                                          type: string
                                        sortOrder:
                                          description: "`Descending` favours large values, `Ascending` small ones."
                                          enum:
                                          - Descending
                                          - Ascending
                                          type: string
                                      required:
                                      - name
                                      - sortOrder
                                      type: object
                                  type: object
                                maxItems: 10
                                type: array
                            required:
                            - clusterSelectorTerms
                            type: object
                        type: object
                    type: object
                  clusterNames:
                    description: Names of the clusters to select with PickFixed.
                    items:
                      type: string
                    maxItems: 100
                    type: array
                  numberOfClusters:
                    description: Number of clusters to select with PickN.
                    format: int32
                    minimum: 0
                    type: integer
                  placementType:
                    default: PickAll
                    description: How the scheduler chooses clusters.
                    enum:
                    - PickAll
                    - PickN
                    - PickFixed
                    type: string
                  tolerations:
                    description: Taints that the placement tolerates.
                    items:
                      description: Allows a placement on clusters that have a matching taint.
                      properties:
                        effect:
                          description: Effect of a taint.
                          enum:
                          - NoSchedule
                          type: string
                        key:
                          description: Taint key. An empty key with `Exists` matches every taint.
                          type: string
                        operator:
                          default: Equal
                          description: How a toleration matches a taint.
                          enum:
                          - Equal
                          - Exists
                          type: string
                        value:
                          description: Taint value.
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: toleration value needs to be empty, when operator is Exists
                        rule: self.operator != 'Exists' || !has(self.value) || self.value == ''
                      - message: toleration key needs to be set, when operator is not Exists
                        rule: (has(self.key) && self.key != '') || self.operator == 'Exists'
                    maxItems: 100
                    type: array
                  topologySpreadConstraints:
                    description: How evenly PickN spreads over the values of a cluster label.
                    items:
                      description: How evenly PickN spreads over the values of a cluster label.
                      properties:
                        maxSkew:
                          default: 1
                          description: Largest allowed difference between domains.
                          format: int32
                          minimum: 1
                          type: integer
                        topologyKey:
                          description: MemberCluster label whose values are the domains.
                          type: string
                        whenUnsatisfiable:
                          default: DoNotSchedule
                          description: How the scheduler handles a spread constraint that it can't satisfy.
                          enum:
                          - DoNotSchedule
                          - ScheduleAnyway
                          type: string
                      required:
                      - topologyKey
                      type: object
                    type: array
                type: object
              policyHash:
                description: Hash of the policy, without numberOfClusters.
                format: byte
                type: string
            required:
            - policyHash
            type: object
          status:
            description: Observed state. The scheduler's decisions.
            properties:
              conditions:
                description: "`Scheduled`."
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedCRPGeneration:
                description: Placement generation that the decisions apply to.
                format: int64
                type: integer
              targetClusters:
                description: Selected clusters and some of the others, with the reasons.
                items:
                  description: Whether the scheduler chose a cluster, and why.
                  properties:
                    clusterName:
                      description: Name of the cluster.
                      type: string
                    clusterScore:
                      description: Score of the cluster. Unset if the scheduler did not score it.
                      properties:
                        affinityScore:
                          description: Total score from the preferred affinity terms.
                          format: int32
                          type: integer
                        priorityScore:
                          description: Topology spread score.
                          format: int32
                          type: integer
                      type: object
                    reason:
                      description: Human-readable reason for the decision.
                      type: string
                    selected:
                      description: Whether the scheduler chose the cluster.
                      type: boolean
                  required:
                  - clusterName
                  - reason
                  - selected
                  type: object
                maxItems: 1000
                type: array
            required:
            - observedCRPGeneration
            type: object
        required:
        - spec
        type: object
    served: true
    storage: false
    subresources:
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .metadata.generation
      name: Gen
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: ClusterSchedulingPolicySnapshot is one version of a placement's policy, with the decisions made for it.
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
              policy:
                description: The policy, without numberOfClusters.
                properties:
                  affinity:
                    description: Requirements and preferences for clusters.
                    properties:
                      clusterAffinity:
                        description: Affinity to member clusters.
                        properties:
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: The weights of all matching terms add up to a cluster's score.
                            items:
                              description: A weighted preference.
                              properties:
                                preference:
                                  description: Term that describes the preferred clusters.
                                  properties:
                                    labelSelector:
                                      description: Labels of the MemberCluster.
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
                                    propertySelector:
                                      description: Numeric requirements on cluster properties. Allowed only in required terms.
                                      properties:
                                        matchExpressions:
                                          description: The requirements. A cluster must meet all of them.
                                          items:
                                            description: A numeric requirement on one property.
                                            properties:
                                              name:
                                                description: Name of the property.
                                                type: string
                                              operator:
                                                description: One of `Gt`, `Ge`, `Eq`, `Ne`, `Lt`, `Le`.
                                                type: string
                                              values:
                                                description: Exactly one quantity.
                                                items:
                                                  type: string
                                                maxItems: 1
                                                type: array
                                            required:
                                            - name
                                            - operator
                                            - values
                                            type: object
                                          type: array
                                      required:
                                      - matchExpressions
                                      type: object
                                    propertySorter:
                                      description: Ranks clusters by a property. Allowed only in preferred terms.
                                      properties:
                                        name:
                                          description: Name of the property.
                                          type: string
                                        sortOrder:
                                          description: "`Descending` favours large values, `Ascending` small ones."
                                          enum:
                                          - Descending
                                          - Ascending
                                          type: string
                                      required:
                                      - name
                                      - sortOrder
                                      type: object
                                  type: object
                                weight:
                                  description: Score for a matching cluster. A negative weight makes the cluster less preferred.
                                  format: int32
                                  maximum: 100
                                  minimum: -100
                                  type: integer
                              required:
                              - preference
                              - weight
                              type: object
                            type: array
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: The scheduler does not choose a cluster that matches none of the terms.
                            properties:
                              clusterSelectorTerms:
                                description: Selector terms. A cluster must match at least one.
                                items:
                                  description: Selects clusters by labels and properties. A cluster must match all parts.
                                  properties:
                                    labelSelector:
                                      description: Labels of the MemberCluster.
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
                                    propertySelector:
                                      description: Numeric requirements on cluster properties. Allowed only in required terms.
                                      properties:
                                        matchExpressions:
                                          description: The requirements. A cluster must meet all of them.
                                          items:
                                            description: A numeric requirement on one property.
                                            properties:
                                              name:
                                                description: Name of the property.
                                                type: string
                                              operator:
                                                description: One of `Gt`, `Ge`, `Eq`, `Ne`, `Lt`, `Le`.
                                                type: string
                                              values:
                                                description: Exactly one quantity.
                                                items:
                                                  type: string
                                                maxItems: 1
                                                type: array
                                            required:
                                            - name
                                            - operator
                                            - values
                                            type: object
                                          type: array
                                      required:
                                      - matchExpressions
                                      type: object
                                    propertySorter:
                                      description: Ranks clusters by a property. Allowed only in preferred terms.
                                      properties:
                                        name:
                                          description: Name of the property.
                                          type: string
                                        sortOrder:
                                          description: "`Descending` favours large values, `Ascending` small ones."
                                          enum:
                                          - Descending
                                          - Ascending
                                          type: string
                                      required:
                                      - name
                                      - sortOrder
                                      type: object
                                  type: object
                                maxItems: 10
                                type: array
                            required:
                            - clusterSelectorTerms
                            type: object
                        type: object
                    type: object
                  clusterNames:
                    description: Names of the clusters to select with PickFixed.
                    items:
                      type: string
                    maxItems: 100
                    type: array
                  numberOfClusters:
                    description: Number of clusters to select with PickN.
                    format: int32
                    minimum: 0
                    type: integer
                  placementType:
                    default: PickAll
                    description: How the scheduler chooses clusters.
                    enum:
                    - PickAll
                    - PickN
                    - PickFixed
                    type: string
                  tolerations:
                    description: Taints that the placement tolerates.
                    items:
                      description: Allows a placement on clusters that have a matching taint.
                      properties:
                        effect:
                          description: Effect of a taint.
                          enum:
                          - NoSchedule
                          type: string
                        key:
                          description: Taint key. An empty key with `Exists` matches every taint.
                          type: string
                        operator:
                          default: Equal
                          description: How a toleration matches a taint.
                          enum:
                          - Equal
                          - Exists
                          type: string
                        value:
                          description: Taint value.
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: toleration value needs to be empty, when operator is Exists
                        rule: self.operator != 'Exists' || !has(self.value) || self.value == ''
                      - message: toleration key needs to be set, when operator is not Exists
                        rule: (has(self.key) && self.key != '') || self.operator == 'Exists'
                    maxItems: 100
                    type: array
                  topologySpreadConstraints:
                    description: How evenly PickN spreads over the values of a cluster label.
                    items:
                      description: How evenly PickN spreads over the values of a cluster label.
                      properties:
                        maxSkew:
                          default: 1
                          description: Largest allowed difference between domains.
                          format: int32
                          minimum: 1
                          type: integer
                        topologyKey:
                          description: MemberCluster label whose values are the domains.
                          type: string
                        whenUnsatisfiable:
                          default: DoNotSchedule
                          description: How the scheduler handles a spread constraint that it can't satisfy.
                          enum:
                          - DoNotSchedule
                          - ScheduleAnyway
                          type: string
                      required:
                      - topologyKey
                      type: object
                    type: array
                type: object
              policyHash:
                description: Hash of the policy, without numberOfClusters.
                format: byte
                type: string
            required:
            - policyHash
            type: object
          status:
            description: Observed state. The scheduler's decisions.
            properties:
              conditions:
                description: "`Scheduled`."
                items:
                  description: Condition contains details for one aspect of the current state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: lastTransitionTime is the last time the condition transitioned from one status to another. This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: message is a human readable message indicating details about the transition. This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: observedGeneration represents the .metadata.generation that the condition was set based upon. For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: reason contains a programmatic identifier indicating the reason for the condition's last transition. Producers of specific condition types may define expected values and meanings for this field, and whether the values are considered a guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedCRPGeneration:
                description: Placement generation that the decisions apply to.
                format: int64
                type: integer
              targetClusters:
                description: Selected clusters and some of the others, with the reasons.
                items:
                  description: Whether the scheduler chose a cluster, and why.
                  properties:
                    clusterName:
                      description: Name of the cluster.
                      type: string
                    clusterScore:
                      description: Score of the cluster. Unset if the scheduler did not score it.
                      properties:
                        affinityScore:
                          description: Total score from the preferred affinity terms.
                          format: int32
                          type: integer
                        priorityScore:
                          description: Topology spread score.
                          format: int32
                          type: integer
                      type: object
                    reason:
                      description: Human-readable reason for the decision.
                      type: string
                    selected:
                      description: Whether the scheduler chose the cluster.
                      type: boolean
                  required:
                  - clusterName
                  - reason
                  - selected
                  type: object
                maxItems: 1000
                type: array
            required:
            - observedCRPGeneration
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
