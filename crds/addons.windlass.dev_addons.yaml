apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: addons.addons.windlass.dev
spec:
  conversion:
    strategy: None
  group: addons.windlass.dev
  names:
    categories:
    - windlass
    kind: Addon
    listKind: AddonList
    plural: addons
    singular: addon
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.chart.name
      name: Chart
      type: string
    - jsonPath: .status.runningVersion
      name: Version
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.version
      name: Rendered Version
      priority: 1
      type: string
    - jsonPath: .status.availableVersion
      name: Available Version
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Addon renders a chart from an AddonRepository with the given values and places it on member clusters.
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
              capabilities:
                description: Cluster capabilities to render the chart with. Defaults to the newest Kubernetes version that the hub knows.
                properties:
                  apiVersions:
                    description: API versions that the clusters serve in addition to the built-in ones, such as `monitoring.coreos.com/v1`.
                    items:
                      maxLength: 256
                      minLength: 1
                      pattern: ^[^,]+$
                      type: string
                    maxItems: 200
                    type: array
                  kubernetesVersion:
                    description: Version of Kubernetes, such as `1.34` or `v1.34.1+k3s1`.
                    maxLength: 32
                    pattern: ^v?[0-9]+\.[0-9]+(\.[0-9]+)?([-+][0-9A-Za-z.+-]+)?$
                    type: string
                type: object
              chart:
                description: The chart to render.
                properties:
                  name:
                    description: Name of the chart, as it appears in the repository.
                    maxLength: 250
                    minLength: 1
                    type: string
                  repository:
                    description: Name of the AddonRepository.
                    maxLength: 253
                    minLength: 1
                    type: string
                  version:
                    description: |-
                      One version, such as `1.2.3`, or a range, such as `^1.2`, `~1.2.0`, `>=1.2 <2` or `1.2.x`. Defaults to the
                      newest version that is not a prerelease.
                    maxLength: 256
                    type: string
                required:
                - name
                - repository
                type: object
              clusterValues:
                description: |-
                  Values for some clusters, or with variables. Every rule that matches a cluster applies, in order, on top of
                  `values`.
                items:
                  description: Values for the clusters that a selector matches.
                  properties:
                    labelSelector:
                      description: Selects clusters by their labels. Defaults to all clusters.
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
                    name:
                      description: Name of the rule in statuses.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    values:
                      description: |-
                        The values. Strings and keys can contain `${MEMBER-CLUSTER-NAME}`, `${MEMBER-CLUSTER-LABEL-KEY-key}` and
                        `${MEMBER-CLUSTER-VALUE-key}`.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  required:
                  - name
                  - values
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: each rule needs its own name
                  rule: self.all(a, self.exists_one(b, a.name == b.name))
              crds:
                description: |-
                  Whether the files in the chart's folder `crds/` are placed. CRDs among the templates always are. Defaults to
                  Place.
                enum:
                - Place
                - Skip
                type: string
              hooks:
                description: |-
                  Whether the chart's hooks run on the clusters. `Run` runs those of installs, upgrades and rollbacks.
                  `RunWithDelete` also runs `pre-delete` hooks, which may delete data. Defaults to Skip.
                enum:
                - Skip
                - Run
                - RunWithDelete
                type: string
              namespace:
                description: |-
                  Namespace to render the chart for, on the hub and on the members. The hub creates it if it does not exist, and
                  never deletes it.
                maxLength: 63
                minLength: 1
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
                x-kubernetes-validations:
                - message: namespace is immutable; create another Addon
                  rule: self == oldSelf
              placement:
                description: Where to place the rendered chart.
                properties:
                  inline:
                    description: Settings for a ClusterResourcePlacement that the hub creates. It has the Addon's name with the prefix `addon-`.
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
                      strategy:
                        description: How a change rolls out.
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
                    type: object
                  ref:
                    description: Your own ClusterResourcePlacement, which selects the Addon's objects by the label `addons.windlass.dev/addon`.
                    properties:
                      name:
                        description: Name of the ClusterResourcePlacement.
                        maxLength: 253
                        minLength: 1
                        type: string
                    required:
                    - name
                    type: object
                type: object
                x-kubernetes-validations:
                - message: exactly one of ref and inline must be set
                  rule: has(self.ref) != has(self.inline)
                - message: the choice of placement is immutable because a change would remove the placed resources; create another Addon
                  rule: has(self.ref) == has(oldSelf.ref) && (!has(self.ref) || self.ref.name == oldSelf.ref.name)
              releaseName:
                description: Helm release name to render the chart with. Defaults to the name of the Addon.
                maxLength: 53
                minLength: 1
                pattern: ^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$
                type: string
              reservedNamespaces:
                description: |-
                  Reserved namespaces that the chart may write to, such as `kube-system`. The hub's own namespaces (`fleet-*`,
                  `windlass-*`) are not allowed.
                items:
                  maxLength: 63
                  minLength: 1
                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                  type: string
                maxItems: 10
                type: array
                x-kubernetes-validations:
                - message: reservedNamespaces must not name the hub's own namespaces (fleet-*, windlass-*)
                  rule: self.all(n, !n.startsWith('fleet-') && !n.startsWith('windlass-'))
              rotations:
                additionalProperties:
                  minimum: 0
                  type: integer
                description: |-
                  A number for each Secret whose generated values you rotate, by its name. Raise the number to replace the
                  values on all clusters.
                maxProperties: 50
                type: object
              timeout:
                description: |-
                  Time limit for the Addon to become available on every cluster, such as `30m`. After that, Ready is False with
                  reason `Timeout` and Stalled reports the timeout, but the hub keeps trying. Must be from 1s to 168h. If unset,
                  there is no limit.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: timeout must be a duration from 1s to 168h, such as 30m
                  rule: self.matches('^((0|[1-9][0-9]*)(\\.[0-9]+)?(s|m|h))+$') && duration(self) >= duration('1s') && duration(self) <= duration('168h')
              updatePolicy:
                description: How the hub handles newer versions of the chart.
                enum:
                - Manual
                - Automatic
                type: string
              values:
                description: Values that override the chart's defaults.
                type: object
                x-kubernetes-preserve-unknown-fields: true
              valuesSchema:
                description: Whether the values are checked against the chart's `values.schema.json`. Defaults to Check.
                enum:
                - Check
                - Skip
                type: string
            required:
            - chart
            - namespace
            - placement
            type: object
            x-kubernetes-validations:
            - message: releaseName is immutable; create another Addon
              rule: has(self.releaseName) == has(oldSelf.releaseName) && (!has(self.releaseName) || self.releaseName == oldSelf.releaseName)
          status:
            default:
              observedGeneration: -1
            description: Observed state. Only the hub writes the status of an Addon.
            properties:
              assumedKinds:
                description: |-
                  Rendered kinds, as `kind.group`, whose scope the hub does not know. Each cluster decides it, but KubeFleet's
                  agent treats them as namespaced. To define the scope, install their CRDs on the hub. Lists at most 20.
                items:
                  type: string
                type: array
              availableVersion:
                description: |-
                  Version that `updatePolicy: Manual` holds back: a newer one in the range, or the current one if it was
                  republished.
                type: string
              chartDigest:
                description: SHA-256 of the chart's archive, or digest of its manifest (OCI).
                type: string
              chosenFor:
                description: The repository, chart and range for which the hub chose `version`.
                properties:
                  name:
                    description: Name of the chart, as it appears in the repository.
                    maxLength: 250
                    minLength: 1
                    type: string
                  repository:
                    description: Name of the AddonRepository.
                    maxLength: 253
                    minLength: 1
                    type: string
                  version:
                    description: |-
                      One version, such as `1.2.3`, or a range, such as `^1.2`, `~1.2.0`, `>=1.2 <2` or `1.2.x`. Defaults to the
                      newest version that is not a prerelease.
                    maxLength: 256
                    type: string
                required:
                - name
                - repository
                type: object
              conditions:
                description: Ready, Rendered, and at most one of Reconciling and Stalled. The last two are absent when they do not apply.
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
              consecutiveFailures:
                description: Number of consecutive attempts that failed with a transient error.
                format: int32
                type: integer
              envelopes:
                description: |-
                  Envelopes that hold the rendered objects. The hub places their content only if it matches this list. Until every
                  envelope matches, the placement keeps its current resources.
                items:
                  description: "An envelope created for an Addon: a ResourceEnvelope, or a ClusterResourceEnvelope if it has no namespace."
                  properties:
                    digest:
                      description: SHA-256 of the envelope's content.
                      type: string
                    name:
                      description: Name of the envelope.
                      type: string
                    namespace:
                      description: Namespace of the envelope.
                      type: string
                  required:
                  - digest
                  - name
                  type: object
                maxItems: 1000
                type: array
              generatedValues:
                description: Objects with generated values that each cluster keeps, as `kind/name`. Lists at most 50.
                items:
                  type: string
                type: array
              helmVersion:
                description: Version of Helm that rendered the chart. Another version alone causes no render.
                type: string
              nextAttemptTime:
                description: When the hub retries after a failed attempt.
                format: date-time
                type: string
              notReproducible:
                description: |-
                  Whether the chart renders differently each time because it contains random values or dates. These values change
                  only when something else changes.
                type: boolean
              objects:
                additionalProperties:
                  format: int32
                  type: integer
                description: Number of rendered objects of each kind.
                type: object
              observedGeneration:
                description: Generation that this status describes.
                format: int64
                type: integer
              placement:
                description: Name of the ClusterResourcePlacement.
                type: string
              processingDigest:
                description: |-
                  Digest (hex SHA-256) of the current or most recent desired state: the spec, the chart chosen for it and the
                  rendered output.
                type: string
              processingSince:
                description: Time since which the Addon has not been ready in its desired state. Unset while it is ready.
                format: date-time
                type: string
              renderDigest:
                description: "Digest of all rendering inputs: chart, values, names, Helm version and capabilities."
                type: string
              renderedAt:
                description: When the hub rendered the chart.
                format: date-time
                type: string
              running:
                description: The same for each version that clusters run. Oldest first.
                items:
                  description: A version of the Addon that clusters run.
                  properties:
                    index:
                      description: Number of the placement's version.
                      minimum: 0
                      type: integer
                    version:
                      description: The chart's version. Unset if the app's version doesn't record it.
                      type: string
                  required:
                  - index
                  type: object
                type: array
              runningVersion:
                description: "The chart versions that clusters run, for people: `1.0.0`, or `1.0.0, 1.1.0` during a rollout."
                type: string
              skippedHooks:
                description: Chart hooks that the hub skipped, as `kind/name (events)`. Lists at most 50.
                items:
                  type: string
                type: array
              summary:
                description: |-
                  Why the Addon is not ready, as commands print it: the message of Ready without a reason, and without the name of
                  the placement that the hub has created.
                type: string
              uncheckedSchema:
                description: What the hub could not check of the chart's `values.schema.json`.
                type: string
              variants:
                description: The combinations of `spec.clusterValues` that the hub has rendered, or has tried to.
                items:
                  description: The clusters that match the same rules of `spec.clusterValues`.
                  properties:
                    clusters:
                      description: Number of member clusters that match exactly these rules, whether the placement selects them or not.
                      format: int32
                      type: integer
                    error:
                      description: Why the variant has failed.
                      type: string
                    rules:
                      description: Names of the rules, in order.
                      items:
                        type: string
                      type: array
                    state:
                      description: Rendered, Failed, or WaitingForValues while no cluster has all the labels and values that the rules use.
                      enum:
                      - Rendered
                      - Failed
                      - WaitingForValues
                      type: string
                  required:
                  - clusters
                  - rules
                  - state
                  type: object
                type: array
              version:
                description: Chart version that the hub rendered and passed to the placement, as it appears in the repository.
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: metadata.name must be shorter than 58 characters
          rule: size(self.metadata.name) < 58
    served: true
    storage: true
    subresources:
      status: {}
