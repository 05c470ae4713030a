apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: resourceplacements.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: ResourcePlacement
    listKind: ResourcePlacementList
    plural: resourceplacements
    shortNames:
    - rp
    singular: resourceplacement
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .metadata.generation
      name: Gen
      type: string
    - jsonPath: .spec.policy.placementType
      name: Type
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementScheduled")].status
      name: Scheduled
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementScheduled")].observedGeneration
      name: Scheduled-Gen
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementWorkSynchronized")].status
      name: Work-Synchronized
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementWorkSynchronized")].observedGeneration
      name: Work-Synchronized-Gen
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementAvailable")].status
      name: Available
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementAvailable")].observedGeneration
      name: Available-Gen
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.observedResourceIndex
      name: Version
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Status
      type: string
    - jsonPath: .status.observedResourceIndex
      name: Index
      priority: 1
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: ResourcePlacement selects resources in its own namespace on the hub and places them on member clusters.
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
                description: Policy that selects the clusters. Defaults to all clusters.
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
                                                enum:
                                                - DoesNotExist
                                                - Exists
                                                - In
                                                - NotIn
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
                                  x-kubernetes-validations:
                                  - message: propertySelector is not allowed in a preferred affinity term; use propertySorter
                                    rule: "!has(self.propertySelector)"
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
                                                enum:
                                                - DoesNotExist
                                                - Exists
                                                - In
                                                - NotIn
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
                                                enum:
                                                - Eq
                                                - Ge
                                                - Gt
                                                - Le
                                                - Lt
                                                - Ne
                                                type: string
                                              values:
                                                description: Exactly one quantity.
                                                items:
                                                  pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                                  type: string
                                                maxItems: 1
                                                minItems: 1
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
                                x-kubernetes-validations:
                                - message: propertySorter is not allowed in a required affinity term; it ranks clusters in preferred ones
                                  rule: self.all(x, !has(x.propertySorter))
                            required:
                            - clusterSelectorTerms
                            type: object
                        type: object
                    type: object
                  clusterNames:
                    description: Names of the clusters to select with PickFixed.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 100
                    type: array
                    x-kubernetes-validations:
                    - message: "clusterNames must be names of member clusters: at most 63 lower-case letters, digits, '-' and '.'"
                      rule: self.all(x, size(x) < 64 && x.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))
                    - message: clusterNames must not name a cluster twice
                      rule: self.all(x, self.exists_one(y, x == y))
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
                          maxLength: 317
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
                          maxLength: 63
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: toleration value needs to be empty, when operator is Exists
                        rule: self.operator != 'Exists' || !has(self.value) || self.value == ''
                      - message: toleration key needs to be set, when operator is not Exists
                        rule: (has(self.key) && self.key != '') || self.operator == 'Exists'
                      - message: "toleration key must be a qualified name: at most 63 letters, digits, '-', '_' and '.', with an optional DNS prefix and '/'"
                        rule: "!has(self.key) || self.key == '' || self.key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self.key.indexOf('/') <= 253"
                      - message: "toleration value must be a label value: at most 63 letters, digits, '-', '_' and '.'"
                        rule: "!has(self.value) || self.value.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')"
                    maxItems: 100
                    type: array
                    x-kubernetes-validations:
                    - message: tolerations must not contain duplicates
                      rule: self.all(x, self.exists_one(y, x == y))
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
                x-kubernetes-validations:
                - message: placementType is immutable
                  rule: self.placementType == oldSelf.placementType
                - message: affinity is not allowed when placementType is PickFixed
                  rule: self.placementType != 'PickFixed' || !has(self.affinity)
                - message: numberOfClusters, topologySpreadConstraints and tolerations are not allowed when placementType is PickFixed
                  rule: self.placementType != 'PickFixed' || (!has(self.numberOfClusters) && !has(self.topologySpreadConstraints) && !has(self.tolerations))
                - message: clusterNames is not allowed when placementType is PickAll
                  rule: self.placementType != 'PickAll' || !has(self.clusterNames)
                - message: numberOfClusters and topologySpreadConstraints are not allowed when placementType is PickAll
                  rule: self.placementType != 'PickAll' || (!has(self.numberOfClusters) && !has(self.topologySpreadConstraints))
                - message: clusterNames is not allowed when placementType is PickN
                  rule: self.placementType != 'PickN' || !has(self.clusterNames)
                - message: numberOfClusters is required when placementType is PickN
                  rule: self.placementType != 'PickN' || has(self.numberOfClusters)
                - message: "preferredDuringSchedulingIgnoredDuringExecution is not allowed when placementType is PickAll: there is nothing to prefer"
                  rule: self.placementType != 'PickAll' || !has(self.affinity) || !has(self.affinity.clusterAffinity) || !has(self.affinity.clusterAffinity.preferredDuringSchedulingIgnoredDuringExecution) || size(self.affinity.clusterAffinity.preferredDuringSchedulingIgnoredDuringExecution) == 0
              resourceSelectors:
                description: Resources to place. The placement includes every resource that matches any selector.
                items:
                  description: Selects resources on the hub.
                  properties:
                    group:
                      description: API group. Empty means the core group.
                      type: string
                    kind:
                      description: Kind of the object.
                      type: string
                    labelSelector:
                      description: Selects objects by label. If you set neither a name nor a selector, every object of the kind matches.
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
                                enum:
                                - DoesNotExist
                                - Exists
                                - In
                                - NotIn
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
                    name:
                      description: Exact name of the object. Mutually exclusive with `labelSelector`.
                      type: string
                    selectionScope:
                      default: NamespaceWithResources
                      description: Which resources a selected Namespace includes.
                      enum:
                      - NamespaceOnly
                      - NamespaceWithResources
                      - NamespaceWithResourceSelectors
                      type: string
                    version:
                      description: API version.
                      type: string
                  required:
                  - group
                  - kind
                  - version
                  type: object
                maxItems: 100
                minItems: 1
                type: array
                x-kubernetes-validations:
                - message: name and labelSelector of a resourceSelector are mutually exclusive
                  rule: self.all(x, !(has(x.name) && x.name != '' && has(x.labelSelector)))
              revisionHistoryLimit:
                default: 10
                description: Number of old versions to keep, of the resources and of the policy. Defaults to 10.
                format: int32
                maximum: 1000
                minimum: 1
                type: integer
              statusReportingScope:
                default: ClusterScopeOnly
                description: Who can read a placement's status.
                enum:
                - ClusterScopeOnly
                - NamespaceAccessible
                type: string
              strategy:
                description: How changes reach the clusters.
                properties:
                  applyStrategy:
                    description: How to apply manifests on the members.
                    properties:
                      allowCoOwnership:
                        description: Whether an object may have owners other than Windlass.
                        type: boolean
                      comparisonOption:
                        default: PartialComparison
                        description: Which fields count as drift.
                        enum:
                        - PartialComparison
                        - FullComparison
                        type: string
                      serverSideApplyConfig:
                        description: Options of server-side apply.
                        properties:
                          force:
                            description: If true, Windlass takes over conflicting fields.
                            type: boolean
                        type: object
                      type:
                        default: ClientSideApply
                        description: How manifests reach the member.
                        enum:
                        - ClientSideApply
                        - ServerSideApply
                        - ReportDiff
                        type: string
                      whenToApply:
                        default: Always
                        description: Whether to overwrite drifted objects.
                        enum:
                        - Always
                        - IfNotDrifted
                        type: string
                      whenToTakeOver:
                        description: How to handle existing objects that Windlass does not own. If unset, it takes over those that would lose no value.
                        enum:
                        - Always
                        - IfNoDiff
                        - Never
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: serverSideApplyConfig is only allowed when the type of applyStrategy is ServerSideApply
                      rule: self.type == 'ServerSideApply' || !has(self.serverSideApplyConfig)
                  deleteStrategy:
                    description: How to handle placed objects when the placement is deleted.
                    properties:
                      propagationPolicy:
                        default: Delete
                        description: Whether to delete or keep placed objects.
                        enum:
                        - Abandon
                        - Delete
                        type: string
                    type: object
                  ignoreDifferences:
                    description: |-
                      Extension: fields that the clusters control. Windlass sets them when it creates an object and ignores later
                      differences.
                    items:
                      description: "Extension: fields of the matching objects that the clusters control."
                      properties:
                        group:
                          description: API group. Defaults to the core group.
                          type: string
                        jsonPointers:
                          description: Fields to ignore, as JSON pointers such as /spec/replicas.
                          items:
                            pattern: ^/
                            type: string
                          minItems: 1
                          type: array
                        kind:
                          description: Kind.
                          type: string
                        managedFieldsManagers:
                          description: Field managers on the cluster, as in metadata.managedFields. The fields that they own are ignored.
                          items:
                            type: string
                          minItems: 1
                          type: array
                        name:
                          description: Name of the object. If unset, every object of the kind matches.
                          type: string
                        namespace:
                          description: Namespace of the objects. If unset, all namespaces match.
                          type: string
                      required:
                      - kind
                      type: object
                      x-kubernetes-validations:
                      - message: set jsonPointers, managedFieldsManagers, or both
                        rule: has(self.jsonPointers) || has(self.managedFieldsManagers)
                    type: array
                  reportBackStrategy:
                    description: Whether to mirror the status of placed objects to the hub.
                    properties:
                      destination:
                        description: Where to write the mirrored status.
                        enum:
                        - OriginalResource
                        - WorkAPI
                        type: string
                      type:
                        default: Disabled
                        description: Whether to mirror the status of placed objects to the hub.
                        enum:
                        - Disabled
                        - Mirror
                        type: string
                    required:
                    - type
                    type: object
                    x-kubernetes-validations:
                    - message: when reportBackStrategy.type is Mirror, a destination must be specified
                      rule: "!(self.type == 'Mirror' && !has(self.destination))"
                  rollingUpdate:
                    description: Limits of a rolling update. Allowed only with type RollingUpdate.
                    properties:
                      maxSurge:
                        anyOf:
                        - type: integer
                        - type: string
                        default: 25%
                        description: "Extra clusters allowed above the target: a number, or a percentage of it, rounded up."
                        pattern: ^((100|[0-9]{1,2})%|[0-9]+)$
                        x-kubernetes-int-or-string: true
                      maxUnavailable:
                        anyOf:
                        - type: integer
                        - type: string
                        default: 25%
                        description: "Maximum number of clusters that are not ready: a number, or a percentage of the target, rounded up."
                        pattern: ^((100|[0-9]{1,2})%|[0-9]+)$
                        x-kubernetes-int-or-string: true
                      unavailablePeriodSeconds:
                        default: 60
                        description: |-
                          Seconds before resources whose readiness can't be tracked count as ready. If an update replaces Pods, its
                          first batch must also stay available for this long, but at most 60 seconds, before other clusters follow.
                        minimum: 0
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: maxUnavailable must not be negative
                      rule: "!has(self.maxUnavailable) || type(self.maxUnavailable) != int || self.maxUnavailable >= 0"
                    - message: maxSurge must not be negative
                      rule: "!has(self.maxSurge) || type(self.maxSurge) != int || self.maxSurge >= 0"
                  timeout:
                    description: |-
                      Extension: time limit for a reachable cluster to become ready in its desired state, such as 10m or 1h30m. After
                      that, its first condition that is not True gets the reason Timeout. Defaults to 10m. Use 0s for no limit.
                    pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                    type: string
                  type:
                    default: RollingUpdate
                    description: Type of the rollout, which determines who drives it.
                    enum:
                    - RollingUpdate
                    - External
                    type: string
                    x-kubernetes-validations:
                    - message: cannot change rollout strategy type from 'External' to other types
                      rule: "!(self != 'External' && oldSelf == 'External')"
                type: object
                x-kubernetes-validations:
                - message: rollingUpdate is not allowed when the strategy type is External
                  rule: self.type != 'External' || !has(self.rollingUpdate)
            required:
            - resourceSelectors
            type: object
            x-kubernetes-validations:
            - message: policy cannot be removed once set
              rule: "!(has(oldSelf.policy) && !has(self.policy))"
            - message: at most one resourceSelector may have selectionScope NamespaceWithResourceSelectors
              rule: size(self.resourceSelectors.filter(x, x.group == '' && x.version == 'v1' && x.kind == 'Namespace' && x.selectionScope == 'NamespaceWithResourceSelectors')) <= 1
            - message: a resourceSelector with selectionScope NamespaceWithResourceSelectors needs a name and no labelSelector
              rule: self.resourceSelectors.filter(x, x.group == '' && x.version == 'v1' && x.kind == 'Namespace' && x.selectionScope == 'NamespaceWithResourceSelectors').all(x, has(x.name) && x.name != '' && !has(x.labelSelector))
            - message: a resourceSelector with selectionScope NamespaceWithResourceSelectors must be the only Namespace selector
              rule: "!self.resourceSelectors.exists(x, x.group == '' && x.version == 'v1' && x.kind == 'Namespace' && x.selectionScope == 'NamespaceWithResourceSelectors') || size(self.resourceSelectors.filter(x, x.group == '' && x.version == 'v1' && x.kind == 'Namespace')) == 1"
            - message: placementType is immutable; a placement without a policy has PickAll
              rule: has(oldSelf.policy) || !has(self.policy) || self.policy.placementType == 'PickAll'
            - message: strategy cannot be removed once its type is External
              rule: "!has(oldSelf.strategy) || oldSelf.strategy.type != 'External' || has(self.strategy)"
          status:
            default:
              observedGeneration: -1
            description: Observed state. The selected resources and their state, overall and per cluster.
            properties:
              conditions:
                description: Conditions of the placement as a whole.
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
              failedResourceIndex:
                description: "Extension: number of the version that the condition AutoRun reports as not rolled out."
                minimum: 0
                type: integer
              gated:
                description: "Extension: what the placement's class holds back. It still waits if the class is removed."
                properties:
                  versionForRuns:
                    description: Digest of the latest version, if update runs roll it out although the strategy is not External.
                    type: string
                  waitingRun:
                    description: Name of the active update run, if the checks or windows of the class apply to it.
                    type: string
                  waitingVersion:
                    description: Digest of the version whose rolling update waits for the class or its windows.
                    type: string
                type: object
              observedGeneration:
                description: The generation that the condition Ready describes; -1 until the hub has seen the placement.
                format: int64
                type: integer
              observedResourceIndex:
                description: Number of the version that this status describes. Empty if clusters run different versions (strategy External).
                type: string
              omitted:
                description: "Extension: what this status has no entries for, while the condition StatusTruncated is True."
                properties:
                  available:
                    description: How many of those clusters are available. Unset if the placement is complete or only reports differences.
                    minimum: 0
                    type: integer
                  clusters:
                    description: Number of selected clusters without an entry.
                    minimum: 0
                    type: integer
                  resources:
                    description: Number of selected resources without an entry.
                    minimum: 0
                    type: integer
                required:
                - clusters
                - resources
                type: object
              placementStatuses:
                description: One entry per selected cluster, and one unnamed entry for each cluster that the scheduler could not find.
                items:
                  description: The state of the placement on one cluster.
                  properties:
                    applicableClusterResourceOverrides:
                      description: ClusterResourceOverride snapshots in effect.
                      items:
                        type: string
                      type: array
                    applicableResourceOverrides:
                      description: ResourceOverride snapshots in effect.
                      items:
                        description: Name and namespace of an object.
                        properties:
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace.
                            type: string
                        required:
                        - name
                        - namespace
                        type: object
                      type: array
                    clusterName:
                      description: Name of the cluster. Unset if the scheduler found no cluster for this entry.
                      type: string
                    conditions:
                      description: The cluster's conditions.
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
                    diffedPlacements:
                      description: Objects whose configuration differs.
                      items:
                        description: An object whose configuration differs.
                        properties:
                          envelope:
                            description: The envelope that contains the object.
                            properties:
                              name:
                                description: Name of the envelope.
                                type: string
                              namespace:
                                description: Namespace of a ResourceEnvelope.
                                type: string
                              type:
                                default: ConfigMap
                                description: Kind of an envelope.
                                enum:
                                - ConfigMap
                                - ClusterResourceEnvelope
                                - ResourceEnvelope
                                type: string
                            required:
                            - name
                            type: object
                          firstDiffedObservedTime:
                            description: When the difference was first seen.
                            format: date-time
                            type: string
                          group:
                            description: API group. Defaults to the core group.
                            type: string
                          kind:
                            description: Kind.
                            type: string
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace. Unset for cluster-scoped objects.
                            type: string
                          observationTime:
                            description: When the difference was last checked.
                            format: date-time
                            type: string
                          observedDiffs:
                            description: Fields that differ.
                            items:
                              description: One differing field.
                              properties:
                                path:
                                  description: JSON pointer of the field.
                                  type: string
                                valueInHub:
                                  description: The hub's value. Unset when the hub has none.
                                  type: string
                                valueInMember:
                                  description: The member's value. Unset when the member has none.
                                  type: string
                              required:
                              - path
                              type: object
                            type: array
                          targetClusterObservedGeneration:
                            description: Generation of the member's object. Unset when it does not exist.
                            format: int64
                            type: integer
                          version:
                            description: API version.
                            type: string
                        required:
                        - firstDiffedObservedTime
                        - kind
                        - name
                        - observationTime
                        - version
                        type: object
                      maxItems: 100
                      type: array
                    driftedPlacements:
                      description: Objects that were changed on the member.
                      items:
                        description: An object that was changed on the member.
                        properties:
                          envelope:
                            description: The envelope that contains the object.
                            properties:
                              name:
                                description: Name of the envelope.
                                type: string
                              namespace:
                                description: Namespace of a ResourceEnvelope.
                                type: string
                              type:
                                default: ConfigMap
                                description: Kind of an envelope.
                                enum:
                                - ConfigMap
                                - ClusterResourceEnvelope
                                - ResourceEnvelope
                                type: string
                            required:
                            - name
                            type: object
                          firstDriftedObservedTime:
                            description: When the drift was first seen.
                            format: date-time
                            type: string
                          group:
                            description: API group. Defaults to the core group.
                            type: string
                          kind:
                            description: Kind.
                            type: string
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace. Unset for cluster-scoped objects.
                            type: string
                          observationTime:
                            description: When the drift was last checked.
                            format: date-time
                            type: string
                          observedDrifts:
                            description: Fields that differ.
                            items:
                              description: One differing field.
                              properties:
                                path:
                                  description: JSON pointer of the field.
                                  type: string
                                valueInHub:
                                  description: The hub's value. Unset when the hub has none.
                                  type: string
                                valueInMember:
                                  description: The member's value. Unset when the member has none.
                                  type: string
                              required:
                              - path
                              type: object
                            type: array
                          targetClusterObservedGeneration:
                            description: Generation of the member's object.
                            format: int64
                            type: integer
                          version:
                            description: API version.
                            type: string
                        required:
                        - firstDriftedObservedTime
                        - kind
                        - name
                        - observationTime
                        - targetClusterObservedGeneration
                        - version
                        type: object
                      maxItems: 100
                      type: array
                    failedPlacements:
                      description: Objects that failed to apply or to become available.
                      items:
                        description: An object that failed, with the reason.
                        properties:
                          condition:
                            description: The condition that is not True.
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
                          envelope:
                            description: The envelope that contains the object.
                            properties:
                              name:
                                description: Name of the envelope.
                                type: string
                              namespace:
                                description: Namespace of a ResourceEnvelope.
                                type: string
                              type:
                                default: ConfigMap
                                description: Kind of an envelope.
                                enum:
                                - ConfigMap
                                - ClusterResourceEnvelope
                                - ResourceEnvelope
                                type: string
                            required:
                            - name
                            type: object
                          group:
                            description: API group. Defaults to the core group.
                            type: string
                          kind:
                            description: Kind.
                            type: string
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace. Unset for cluster-scoped objects.
                            type: string
                          version:
                            description: API version.
                            type: string
                        required:
                        - condition
                        - kind
                        - name
                        - version
                        type: object
                      maxItems: 100
                      type: array
                    leftoverPlacements:
                      description: "Extension: objects that are no longer desired but can't be deleted."
                      items:
                        description: "Extension: an object that is no longer desired but can't be deleted."
                        properties:
                          envelope:
                            description: The envelope that contains the object.
                            properties:
                              name:
                                description: Name of the envelope.
                                type: string
                              namespace:
                                description: Namespace of a ResourceEnvelope.
                                type: string
                              type:
                                default: ConfigMap
                                description: Kind of an envelope.
                                enum:
                                - ConfigMap
                                - ClusterResourceEnvelope
                                - ResourceEnvelope
                                type: string
                            required:
                            - name
                            type: object
                          group:
                            description: API group. Defaults to the core group.
                            type: string
                          kind:
                            description: Kind.
                            type: string
                          message:
                            description: Why the deletion is blocked.
                            type: string
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace. Unset for cluster-scoped objects.
                            type: string
                          version:
                            description: API version.
                            type: string
                        required:
                        - kind
                        - message
                        - name
                        - version
                        type: object
                      maxItems: 100
                      type: array
                    notPicked:
                      description: "Extension: in an entry without a cluster, why the scheduler has not picked one of the others."
                      type: string
                    observedResourceIndex:
                      description: |-
                        Number of the version that this cluster has applied, in whole or in part. While the next one fails to arrive or
                        waits for a hook, the conditions describe that one.
                      type: string
                    omits:
                      description: "Extension: what an entry leaves out to limit the size of the status. The cluster's binding has the details."
                      enum:
                      - Change
                      - Diffs
                      - Drift
                      - Leftovers
                      type: string
                    scaledToZero:
                      description: "Extension: whether an available object is scaled to zero."
                      type: boolean
                  type: object
                type: array
              rollback:
                description: "Extension: the rollback that the condition RollbackComplete is about."
                properties:
                  back:
                    description: How many of those have the target available, including those that never left it.
                    minimum: 0
                    type: integer
                  id:
                    description: Tells this rollback from others.
                    type: string
                  index:
                    description: |-
                      Number of the version that a user has gone back to. Unset if a run has failed or was aborted, and
                      takes each of its clusters back to what that had before.
                    minimum: 0
                    type: integer
                  selected:
                    description: Number of selected clusters.
                    minimum: 0
                    type: integer
                  undoes:
                    description: The version on the hub that the rollback takes from the clusters. Unset once the hub has another one.
                    properties:
                      digest:
                        description: Digest of the resources and the overrides.
                        type: string
                      index:
                        description: Number of the version.
                        minimum: 0
                        type: integer
                    required:
                    - digest
                    - index
                    type: object
                  unreachable:
                    description: How many of those don't answer.
                    minimum: 0
                    type: integer
                required:
                - back
                - id
                - selected
                type: object
              schedulingNotes:
                description: "Extension: the problems and omissions that the message of Scheduled names after its count of clusters."
                type: string
              selectedResources:
                description: The resources of the version that this status describes.
                items:
                  description: Names one object.
                  properties:
                    envelope:
                      description: The envelope that contains the object.
                      properties:
                        name:
                          description: Name of the envelope.
                          type: string
                        namespace:
                          description: Namespace of a ResourceEnvelope.
                          type: string
                        type:
                          default: ConfigMap
                          description: Kind of an envelope.
                          enum:
                          - ConfigMap
                          - ClusterResourceEnvelope
                          - ResourceEnvelope
                          type: string
                      required:
                      - name
                      type: object
                    group:
                      description: API group. Defaults to the core group.
                      type: string
                    kind:
                      description: Kind.
                      type: string
                    name:
                      description: Name.
                      type: string
                    namespace:
                      description: Namespace. Unset for cluster-scoped objects.
                      type: string
                    version:
                      description: API version.
                      type: string
                  required:
                  - kind
                  - name
                  - version
                  type: object
                type: array
              versions:
                description: "Extension: the latest version, and those that clusters run or are about to get. Oldest first."
                items:
                  description: What people call a version. Authors write these texts, so nothing may depend on them.
                  properties:
                    author:
                      description: Who wrote the change.
                      type: string
                    chartVersion:
                      description: The version of an Addon's chart.
                      type: string
                    clusters:
                      description: Number of clusters that have applied it, in whole or in part.
                      minimum: 0
                      type: integer
                    imageSets:
                      description: Its images after overrides, once for all clusters that have the same.
                      items:
                        properties:
                          id:
                            description: The name by which the status of a binding refers to these images.
                            type: string
                          images:
                            description: The images, sorted. `${MEMBER-CLUSTER-NAME}` stands for the name of each cluster.
                            items:
                              type: string
                            type: array
                        required:
                        - id
                        - images
                        type: object
                      type: array
                    index:
                      description: Number of the version.
                      minimum: 0
                      type: integer
                    link:
                      description: The HTTP or HTTPS address of the change.
                      type: string
                    message:
                      description: What the change is for, in one line.
                      type: string
                    remaining:
                      description: Number of other clusters on which its Pods may still run, because a later version has not started.
                      minimum: 0
                      type: integer
                    revision:
                      description: The commit or tag that the version was made from.
                      type: string
                    started:
                      description: On how many of those it has started.
                      minimum: 0
                      type: integer
                    unknownImages:
                      description: Number of clusters whose images are not in imageSets.
                      minimum: 0
                      type: integer
                  required:
                  - clusters
                  - index
                  - started
                  type: object
                type: array
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: metadata.name must be shorter than 64 characters
          rule: size(self.metadata.name) < 64
    served: true
    storage: false
    subresources:
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .metadata.generation
      name: Gen
      type: string
    - jsonPath: .spec.policy.placementType
      name: Type
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementScheduled")].status
      name: Scheduled
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementScheduled")].observedGeneration
      name: Scheduled-Gen
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementWorkSynchronized")].status
      name: Work-Synchronized
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementWorkSynchronized")].observedGeneration
      name: Work-Synchronized-Gen
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementAvailable")].status
      name: Available
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResourcePlacementAvailable")].observedGeneration
      name: Available-Gen
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.observedResourceIndex
      name: Version
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Status
      type: string
    - jsonPath: .status.observedResourceIndex
      name: Index
      priority: 1
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: ResourcePlacement selects resources in its own namespace on the hub and places them on member clusters.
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
                description: Policy that selects the clusters. Defaults to all clusters.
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
                                                enum:
                                                - DoesNotExist
                                                - Exists
                                                - In
                                                - NotIn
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
                                  x-kubernetes-validations:
                                  - message: propertySelector is not allowed in a preferred affinity term; use propertySorter
                                    rule: "!has(self.propertySelector)"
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
                                                enum:
                                                - DoesNotExist
                                                - Exists
                                                - In
                                                - NotIn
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
                                                enum:
                                                - Eq
                                                - Ge
                                                - Gt
                                                - Le
                                                - Lt
                                                - Ne
                                                type: string
                                              values:
                                                description: Exactly one quantity.
                                                items:
                                                  pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                                                  type: string
                                                maxItems: 1
                                                minItems: 1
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
                                x-kubernetes-validations:
                                - message: propertySorter is not allowed in a required affinity term; it ranks clusters in preferred ones
                                  rule: self.all(x, !has(x.propertySorter))
                            required:
                            - clusterSelectorTerms
                            type: object
                        type: object
                    type: object
                  clusterNames:
                    description: Names of the clusters to select with PickFixed.
                    items:
                      maxLength: 63
                      type: string
                    maxItems: 100
                    type: array
                    x-kubernetes-validations:
                    - message: "clusterNames must be names of member clusters: at most 63 lower-case letters, digits, '-' and '.'"
                      rule: self.all(x, size(x) < 64 && x.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))
                    - message: clusterNames must not name a cluster twice
                      rule: self.all(x, self.exists_one(y, x == y))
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
                          maxLength: 317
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
                          maxLength: 63
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: toleration value needs to be empty, when operator is Exists
                        rule: self.operator != 'Exists' || !has(self.value) || self.value == ''
                      - message: toleration key needs to be set, when operator is not Exists
                        rule: (has(self.key) && self.key != '') || self.operator == 'Exists'
                      - message: "toleration key must be a qualified name: at most 63 letters, digits, '-', '_' and '.', with an optional DNS prefix and '/'"
                        rule: "!has(self.key) || self.key == '' || self.key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self.key.indexOf('/') <= 253"
                      - message: "toleration value must be a label value: at most 63 letters, digits, '-', '_' and '.'"
                        rule: "!has(self.value) || self.value.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')"
                    maxItems: 100
                    type: array
                    x-kubernetes-validations:
                    - message: tolerations must not contain duplicates
                      rule: self.all(x, self.exists_one(y, x == y))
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
                x-kubernetes-validations:
                - message: placementType is immutable
                  rule: self.placementType == oldSelf.placementType
                - message: affinity is not allowed when placementType is PickFixed
                  rule: self.placementType != 'PickFixed' || !has(self.affinity)
                - message: numberOfClusters, topologySpreadConstraints and tolerations are not allowed when placementType is PickFixed
                  rule: self.placementType != 'PickFixed' || (!has(self.numberOfClusters) && !has(self.topologySpreadConstraints) && !has(self.tolerations))
                - message: clusterNames is not allowed when placementType is PickAll
                  rule: self.placementType != 'PickAll' || !has(self.clusterNames)
                - message: numberOfClusters and topologySpreadConstraints are not allowed when placementType is PickAll
                  rule: self.placementType != 'PickAll' || (!has(self.numberOfClusters) && !has(self.topologySpreadConstraints))
                - message: clusterNames is not allowed when placementType is PickN
                  rule: self.placementType != 'PickN' || !has(self.clusterNames)
                - message: numberOfClusters is required when placementType is PickN
                  rule: self.placementType != 'PickN' || has(self.numberOfClusters)
                - message: "preferredDuringSchedulingIgnoredDuringExecution is not allowed when placementType is PickAll: there is nothing to prefer"
                  rule: self.placementType != 'PickAll' || !has(self.affinity) || !has(self.affinity.clusterAffinity) || !has(self.affinity.clusterAffinity.preferredDuringSchedulingIgnoredDuringExecution) || size(self.affinity.clusterAffinity.preferredDuringSchedulingIgnoredDuringExecution) == 0
              resourceSelectors:
                description: Resources to place. The placement includes every resource that matches any selector.
                items:
                  description: Selects resources on the hub.
                  properties:
                    group:
                      description: API group. Empty means the core group.
                      type: string
                    kind:
                      description: Kind of the object.
                      type: string
                    labelSelector:
                      description: Selects objects by label. If you set neither a name nor a selector, every object of the kind matches.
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
                                enum:
                                - DoesNotExist
                                - Exists
                                - In
                                - NotIn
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
                    name:
                      description: Exact name of the object. Mutually exclusive with `labelSelector`.
                      type: string
                    selectionScope:
                      default: NamespaceWithResources
                      description: Which resources a selected Namespace includes.
                      enum:
                      - NamespaceOnly
                      - NamespaceWithResources
                      - NamespaceWithResourceSelectors
                      type: string
                    version:
                      description: API version.
                      type: string
                  required:
                  - group
                  - kind
                  - version
                  type: object
                maxItems: 100
                minItems: 1
                type: array
                x-kubernetes-validations:
                - message: name and labelSelector of a resourceSelector are mutually exclusive
                  rule: self.all(x, !(has(x.name) && x.name != '' && has(x.labelSelector)))
              revisionHistoryLimit:
                default: 10
                description: Number of old versions to keep, of the resources and of the policy. Defaults to 10.
                format: int32
                maximum: 1000
                minimum: 1
                type: integer
              statusReportingScope:
                default: ClusterScopeOnly
                description: Who can read a placement's status.
                enum:
                - ClusterScopeOnly
                - NamespaceAccessible
                type: string
              strategy:
                description: How changes reach the clusters.
                properties:
                  applyStrategy:
                    description: How to apply manifests on the members.
                    properties:
                      allowCoOwnership:
                        description: Whether an object may have owners other than Windlass.
                        type: boolean
                      comparisonOption:
                        default: PartialComparison
                        description: Which fields count as drift.
                        enum:
                        - PartialComparison
                        - FullComparison
                        type: string
                      serverSideApplyConfig:
                        description: Options of server-side apply.
                        properties:
                          force:
                            description: If true, Windlass takes over conflicting fields.
                            type: boolean
                        type: object
                      type:
                        default: ClientSideApply
                        description: How manifests reach the member.
                        enum:
                        - ClientSideApply
                        - ServerSideApply
                        - ReportDiff
                        type: string
                      whenToApply:
                        default: Always
                        description: Whether to overwrite drifted objects.
                        enum:
                        - Always
                        - IfNotDrifted
                        type: string
                      whenToTakeOver:
                        description: How to handle existing objects that Windlass does not own. If unset, it takes over those that would lose no value.
                        enum:
                        - Always
                        - IfNoDiff
                        - Never
                        type: string
                    type: object
                    x-kubernetes-validations:
                    - message: serverSideApplyConfig is only allowed when the type of applyStrategy is ServerSideApply
                      rule: self.type == 'ServerSideApply' || !has(self.serverSideApplyConfig)
                  deleteStrategy:
                    description: How to handle placed objects when the placement is deleted.
                    properties:
                      propagationPolicy:
                        default: Delete
                        description: Whether to delete or keep placed objects.
                        enum:
                        - Abandon
                        - Delete
                        type: string
                    type: object
                  ignoreDifferences:
                    description: |-
                      Extension: fields that the clusters control. Windlass sets them when it creates an object and ignores later
                      differences.
                    items:
                      description: "Extension: fields of the matching objects that the clusters control."
                      properties:
                        group:
                          description: API group. Defaults to the core group.
                          type: string
                        jsonPointers:
                          description: Fields to ignore, as JSON pointers such as /spec/replicas.
                          items:
                            pattern: ^/
                            type: string
                          minItems: 1
                          type: array
                        kind:
                          description: Kind.
                          type: string
                        managedFieldsManagers:
                          description: Field managers on the cluster, as in metadata.managedFields. The fields that they own are ignored.
                          items:
                            type: string
                          minItems: 1
                          type: array
                        name:
                          description: Name of the object. If unset, every object of the kind matches.
                          type: string
                        namespace:
                          description: Namespace of the objects. If unset, all namespaces match.
                          type: string
                      required:
                      - kind
                      type: object
                      x-kubernetes-validations:
                      - message: set jsonPointers, managedFieldsManagers, or both
                        rule: has(self.jsonPointers) || has(self.managedFieldsManagers)
                    type: array
                  reportBackStrategy:
                    description: Whether to mirror the status of placed objects to the hub.
                    properties:
                      destination:
                        description: Where to write the mirrored status.
                        enum:
                        - OriginalResource
                        - WorkAPI
                        type: string
                      type:
                        default: Disabled
                        description: Whether to mirror the status of placed objects to the hub.
                        enum:
                        - Disabled
                        - Mirror
                        type: string
                    required:
                    - type
                    type: object
                    x-kubernetes-validations:
                    - message: when reportBackStrategy.type is Mirror, a destination must be specified
                      rule: "!(self.type == 'Mirror' && !has(self.destination))"
                  rollingUpdate:
                    description: Limits of a rolling update. Allowed only with type RollingUpdate.
                    properties:
                      maxSurge:
                        anyOf:
                        - type: integer
                        - type: string
                        default: 25%
                        description: "Extra clusters allowed above the target: a number, or a percentage of it, rounded up."
                        pattern: ^((100|[0-9]{1,2})%|[0-9]+)$
                        x-kubernetes-int-or-string: true
                      maxUnavailable:
                        anyOf:
                        - type: integer
                        - type: string
                        default: 25%
                        description: "Maximum number of clusters that are not ready: a number, or a percentage of the target, rounded up."
                        pattern: ^((100|[0-9]{1,2})%|[0-9]+)$
                        x-kubernetes-int-or-string: true
                      unavailablePeriodSeconds:
                        default: 60
                        description: |-
                          Seconds before resources whose readiness can't be tracked count as ready. If an update replaces Pods, its
                          first batch must also stay available for this long, but at most 60 seconds, before other clusters follow.
                        minimum: 0
                        type: integer
                    type: object
                    x-kubernetes-validations:
                    - message: maxUnavailable must not be negative
                      rule: "!has(self.maxUnavailable) || type(self.maxUnavailable) != int || self.maxUnavailable >= 0"
                    - message: maxSurge must not be negative
                      rule: "!has(self.maxSurge) || type(self.maxSurge) != int || self.maxSurge >= 0"
                  timeout:
                    description: |-
                      Extension: time limit for a reachable cluster to become ready in its desired state, such as 10m or 1h30m. After
                      that, its first condition that is not True gets the reason Timeout. Defaults to 10m. Use 0s for no limit.
                    pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                    type: string
                  type:
                    default: RollingUpdate
                    description: Type of the rollout, which determines who drives it.
                    enum:
                    - RollingUpdate
                    - External
                    type: string
                    x-kubernetes-validations:
                    - message: cannot change rollout strategy type from 'External' to other types
                      rule: "!(self != 'External' && oldSelf == 'External')"
                type: object
                x-kubernetes-validations:
                - message: rollingUpdate is not allowed when the strategy type is External
                  rule: self.type != 'External' || !has(self.rollingUpdate)
            required:
            - resourceSelectors
            type: object
            x-kubernetes-validations:
            - message: policy cannot be removed once set
              rule: "!(has(oldSelf.policy) && !has(self.policy))"
            - message: at most one resourceSelector may have selectionScope NamespaceWithResourceSelectors
              rule: size(self.resourceSelectors.filter(x, x.group == '' && x.version == 'v1' && x.kind == 'Namespace' && x.selectionScope == 'NamespaceWithResourceSelectors')) <= 1
            - message: a resourceSelector with selectionScope NamespaceWithResourceSelectors needs a name and no labelSelector
              rule: self.resourceSelectors.filter(x, x.group == '' && x.version == 'v1' && x.kind == 'Namespace' && x.selectionScope == 'NamespaceWithResourceSelectors').all(x, has(x.name) && x.name != '' && !has(x.labelSelector))
            - message: a resourceSelector with selectionScope NamespaceWithResourceSelectors must be the only Namespace selector
              rule: "!self.resourceSelectors.exists(x, x.group == '' && x.version == 'v1' && x.kind == 'Namespace' && x.selectionScope == 'NamespaceWithResourceSelectors') || size(self.resourceSelectors.filter(x, x.group == '' && x.version == 'v1' && x.kind == 'Namespace')) == 1"
            - message: placementType is immutable; a placement without a policy has PickAll
              rule: has(oldSelf.policy) || !has(self.policy) || self.policy.placementType == 'PickAll'
            - message: strategy cannot be removed once its type is External
              rule: "!has(oldSelf.strategy) || oldSelf.strategy.type != 'External' || has(self.strategy)"
          status:
            default:
              observedGeneration: -1
            description: Observed state. The selected resources and their state, overall and per cluster.
            properties:
              conditions:
                description: Conditions of the placement as a whole.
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
              failedResourceIndex:
                description: "Extension: number of the version that the condition AutoRun reports as not rolled out."
                minimum: 0
                type: integer
              gated:
                description: "Extension: what the placement's class holds back. It still waits if the class is removed."
                properties:
                  versionForRuns:
                    description: Digest of the latest version, if update runs roll it out although the strategy is not External.
                    type: string
                  waitingRun:
                    description: Name of the active update run, if the checks or windows of the class apply to it.
                    type: string
                  waitingVersion:
                    description: Digest of the version whose rolling update waits for the class or its windows.
                    type: string
                type: object
              observedGeneration:
                description: The generation that the condition Ready describes; -1 until the hub has seen the placement.
                format: int64
                type: integer
              observedResourceIndex:
                description: Number of the version that this status describes. Empty if clusters run different versions (strategy External).
                type: string
              omitted:
                description: "Extension: what this status has no entries for, while the condition StatusTruncated is True."
                properties:
                  available:
                    description: How many of those clusters are available. Unset if the placement is complete or only reports differences.
                    minimum: 0
                    type: integer
                  clusters:
                    description: Number of selected clusters without an entry.
                    minimum: 0
                    type: integer
                  resources:
                    description: Number of selected resources without an entry.
                    minimum: 0
                    type: integer
                required:
                - clusters
                - resources
                type: object
              placementStatuses:
                description: One entry per selected cluster, and one unnamed entry for each cluster that the scheduler could not find.
                items:
                  description: The state of the placement on one cluster.
                  properties:
                    applicableClusterResourceOverrides:
                      description: ClusterResourceOverride snapshots in effect.
                      items:
                        type: string
                      type: array
                    applicableResourceOverrides:
                      description: ResourceOverride snapshots in effect.
                      items:
                        description: Name and namespace of an object.
                        properties:
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace.
                            type: string
                        required:
                        - name
                        - namespace
                        type: object
                      type: array
                    clusterName:
                      description: Name of the cluster. Unset if the scheduler found no cluster for this entry.
                      type: string
                    conditions:
                      description: The cluster's conditions.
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
                    diffedPlacements:
                      description: Objects whose configuration differs.
                      items:
                        description: An object whose configuration differs.
                        properties:
                          envelope:
                            description: The envelope that contains the object.
                            properties:
                              name:
                                description: Name of the envelope.
                                type: string
                              namespace:
                                description: Namespace of a ResourceEnvelope.
                                type: string
                              type:
                                default: ConfigMap
                                description: Kind of an envelope.
                                enum:
                                - ConfigMap
                                - ClusterResourceEnvelope
                                - ResourceEnvelope
                                type: string
                            required:
                            - name
                            type: object
                          firstDiffedObservedTime:
                            description: When the difference was first seen.
                            format: date-time
                            type: string
                          group:
                            description: API group. Defaults to the core group.
                            type: string
                          kind:
                            description: Kind.
                            type: string
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace. Unset for cluster-scoped objects.
                            type: string
                          observationTime:
                            description: When the difference was last checked.
                            format: date-time
                            type: string
                          observedDiffs:
                            description: Fields that differ.
                            items:
                              description: One differing field.
                              properties:
                                path:
                                  description: JSON pointer of the field.
                                  type: string
                                valueInHub:
                                  description: The hub's value. Unset when the hub has none.
                                  type: string
                                valueInMember:
                                  description: The member's value. Unset when the member has none.
                                  type: string
                              required:
                              - path
                              type: object
                            type: array
                          targetClusterObservedGeneration:
                            description: Generation of the member's object. Unset when it does not exist.
                            format: int64
                            type: integer
                          version:
                            description: API version.
                            type: string
                        required:
                        - firstDiffedObservedTime
                        - kind
                        - name
                        - observationTime
                        - version
                        type: object
                      maxItems: 100
                      type: array
                    driftedPlacements:
                      description: Objects that were changed on the member.
                      items:
                        description: An object that was changed on the member.
                        properties:
                          envelope:
                            description: The envelope that contains the object.
                            properties:
                              name:
                                description: Name of the envelope.
                                type: string
                              namespace:
                                description: Namespace of a ResourceEnvelope.
                                type: string
                              type:
                                default: ConfigMap
                                description: Kind of an envelope.
                                enum:
                                - ConfigMap
                                - ClusterResourceEnvelope
                                - ResourceEnvelope
                                type: string
                            required:
                            - name
                            type: object
                          firstDriftedObservedTime:
                            description: When the drift was first seen.
                            format: date-time
                            type: string
                          group:
                            description: API group. Defaults to the core group.
                            type: string
                          kind:
                            description: Kind.
                            type: string
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace. Unset for cluster-scoped objects.
                            type: string
                          observationTime:
                            description: When the drift was last checked.
                            format: date-time
                            type: string
                          observedDrifts:
                            description: Fields that differ.
                            items:
                              description: One differing field.
                              properties:
                                path:
                                  description: JSON pointer of the field.
                                  type: string
                                valueInHub:
                                  description: The hub's value. Unset when the hub has none.
                                  type: string
                                valueInMember:
                                  description: The member's value. Unset when the member has none.
                                  type: string
                              required:
                              - path
                              type: object
                            type: array
                          targetClusterObservedGeneration:
                            description: Generation of the member's object.
                            format: int64
                            type: integer
                          version:
                            description: API version.
                            type: string
                        required:
                        - firstDriftedObservedTime
                        - kind
                        - name
                        - observationTime
                        - targetClusterObservedGeneration
                        - version
                        type: object
                      maxItems: 100
                      type: array
                    failedPlacements:
                      description: Objects that failed to apply or to become available.
                      items:
                        description: An object that failed, with the reason.
                        properties:
                          condition:
                            description: The condition that is not True.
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
                          envelope:
                            description: The envelope that contains the object.
                            properties:
                              name:
                                description: Name of the envelope.
                                type: string
                              namespace:
                                description: Namespace of a ResourceEnvelope.
                                type: string
                              type:
                                default: ConfigMap
                                description: Kind of an envelope.
                                enum:
                                - ConfigMap
                                - ClusterResourceEnvelope
                                - ResourceEnvelope
                                type: string
                            required:
                            - name
                            type: object
                          group:
                            description: API group. Defaults to the core group.
                            type: string
                          kind:
                            description: Kind.
                            type: string
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace. Unset for cluster-scoped objects.
                            type: string
                          version:
                            description: API version.
                            type: string
                        required:
                        - condition
                        - kind
                        - name
                        - version
                        type: object
                      maxItems: 100
                      type: array
                    leftoverPlacements:
                      description: "Extension: objects that are no longer desired but can't be deleted."
                      items:
                        description: "Extension: an object that is no longer desired but can't be deleted."
                        properties:
                          envelope:
                            description: The envelope that contains the object.
                            properties:
                              name:
                                description: Name of the envelope.
                                type: string
                              namespace:
                                description: Namespace of a ResourceEnvelope.
                                type: string
                              type:
                                default: ConfigMap
                                description: Kind of an envelope.
                                enum:
                                - ConfigMap
                                - ClusterResourceEnvelope
                                - ResourceEnvelope
                                type: string
                            required:
                            - name
                            type: object
                          group:
                            description: API group. Defaults to the core group.
                            type: string
                          kind:
                            description: Kind.
                            type: string
                          message:
                            description: Why the deletion is blocked.
                            type: string
                          name:
                            description: Name.
                            type: string
                          namespace:
                            description: Namespace. Unset for cluster-scoped objects.
                            type: string
                          version:
                            description: API version.
                            type: string
                        required:
                        - kind
                        - message
                        - name
                        - version
                        type: object
                      maxItems: 100
                      type: array
                    notPicked:
                      description: "Extension: in an entry without a cluster, why the scheduler has not picked one of the others."
                      type: string
                    observedResourceIndex:
                      description: |-
                        Number of the version that this cluster has applied, in whole or in part. While the next one fails to arrive or
                        waits for a hook, the conditions describe that one.
                      type: string
                    omits:
                      description: "Extension: what an entry leaves out to limit the size of the status. The cluster's binding has the details."
                      enum:
                      - Change
                      - Diffs
                      - Drift
                      - Leftovers
                      type: string
                    scaledToZero:
                      description: "Extension: whether an available object is scaled to zero."
                      type: boolean
                  type: object
                type: array
              rollback:
                description: "Extension: the rollback that the condition RollbackComplete is about."
                properties:
                  back:
                    description: How many of those have the target available, including those that never left it.
                    minimum: 0
                    type: integer
                  id:
                    description: Tells this rollback from others.
                    type: string
                  index:
                    description: |-
                      Number of the version that a user has gone back to. Unset if a run has failed or was aborted, and
                      takes each of its clusters back to what that had before.
                    minimum: 0
                    type: integer
                  selected:
                    description: Number of selected clusters.
                    minimum: 0
                    type: integer
                  undoes:
                    description: The version on the hub that the rollback takes from the clusters. Unset once the hub has another one.
                    properties:
                      digest:
                        description: Digest of the resources and the overrides.
                        type: string
                      index:
                        description: Number of the version.
                        minimum: 0
                        type: integer
                    required:
                    - digest
                    - index
                    type: object
                  unreachable:
                    description: How many of those don't answer.
                    minimum: 0
                    type: integer
                required:
                - back
                - id
                - selected
                type: object
              schedulingNotes:
                description: "Extension: the problems and omissions that the message of Scheduled names after its count of clusters."
                type: string
              selectedResources:
                description: The resources of the version that this status describes.
                items:
                  description: Names one object.
                  properties:
                    envelope:
                      description: The envelope that contains the object.
                      properties:
                        name:
                          description: Name of the envelope.
                          type: string
                        namespace:
                          description: Namespace of a ResourceEnvelope.
                          type: string
                        type:
                          default: ConfigMap
                          description: Kind of an envelope.
                          enum:
                          - ConfigMap
                          - ClusterResourceEnvelope
                          - ResourceEnvelope
                          type: string
                      required:
                      - name
                      type: object
                    group:
                      description: API group. Defaults to the core group.
                      type: string
                    kind:
                      description: Kind.
                      type: string
                    name:
                      description: Name.
                      type: string
                    namespace:
                      description: Namespace. Unset for cluster-scoped objects.
                      type: string
                    version:
                      description: API version.
                      type: string
                  required:
                  - kind
                  - name
                  - version
                  type: object
                type: array
              versions:
                description: "Extension: the latest version, and those that clusters run or are about to get. Oldest first."
                items:
                  description: What people call a version. Authors write these texts, so nothing may depend on them.
                  properties:
                    author:
                      description: Who wrote the change.
                      type: string
                    chartVersion:
                      description: The version of an Addon's chart.
                      type: string
                    clusters:
                      description: Number of clusters that have applied it, in whole or in part.
                      minimum: 0
                      type: integer
                    imageSets:
                      description: Its images after overrides, once for all clusters that have the same.
                      items:
                        properties:
                          id:
                            description: The name by which the status of a binding refers to these images.
                            type: string
                          images:
                            description: The images, sorted. `${MEMBER-CLUSTER-NAME}` stands for the name of each cluster.
                            items:
                              type: string
                            type: array
                        required:
                        - id
                        - images
                        type: object
                      type: array
                    index:
                      description: Number of the version.
                      minimum: 0
                      type: integer
                    link:
                      description: The HTTP or HTTPS address of the change.
                      type: string
                    message:
                      description: What the change is for, in one line.
                      type: string
                    remaining:
                      description: Number of other clusters on which its Pods may still run, because a later version has not started.
                      minimum: 0
                      type: integer
                    revision:
                      description: The commit or tag that the version was made from.
                      type: string
                    started:
                      description: On how many of those it has started.
                      minimum: 0
                      type: integer
                    unknownImages:
                      description: Number of clusters whose images are not in imageSets.
                      minimum: 0
                      type: integer
                  required:
                  - clusters
                  - index
                  - started
                  type: object
                type: array
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: metadata.name must be shorter than 64 characters
          rule: size(self.metadata.name) < 64
    served: true
    storage: true
    subresources:
      status: {}
