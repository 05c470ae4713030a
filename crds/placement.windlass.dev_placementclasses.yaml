apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: placementclasses.placement.windlass.dev
spec:
  conversion:
    strategy: None
  group: placement.windlass.dev
  names:
    categories:
    - windlass
    kind: PlacementClass
    listKind: PlacementClassList
    plural: placementclasses
    shortNames:
    - pclass
    singular: placementclass
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.autoRun.strategyName
      name: Strategy
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Valid")].status
      name: Valid
      type: string
    - jsonPath: .status.conditions[?(@.type=="Valid")].message
      name: Message
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          PlacementClass defines how the placements that name it roll out: automatic update runs, metric checks, windows,
          health rules, notifications, failover and the division of replicas. A placement names it in the annotation
          `windlass.dev/class`.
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
              allowedNamespaces:
                description: |-
                  Namespaces whose ResourcePlacements may use the class. A name that ends with `*` is a prefix. If unset, all
                  may use it; if empty, none. ClusterResourcePlacements may use every class.
                items:
                  maxLength: 64
                  minLength: 1
                  pattern: ^[-a-z0-9]*\*?$
                  type: string
                maxItems: 1000
                type: array
              autoRun:
                description: Starts an update run for each new version of a placement, whatever the type of its strategy.
                properties:
                  failureThreshold:
                    description: |-
                      How many clusters of a run may fail, and whether a run that fails rolls back. It also applies to the runs that
                      users create. If unset, an automatic run goes back when a check fails or a cluster reports a failure of its
                      version, and waits for a cluster that is only slow.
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
                  onNewVersion:
                    description: What a new version does to an automatic run that has already changed a cluster.
                    enum:
                    - Finish
                    - Replace
                    type: string
                  settleTime:
                    description: How long a version must stay unchanged before its run starts. At most 24h. Defaults to 2s.
                    maxLength: 32
                    pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                    type: string
                  strategyName:
                    description: |-
                      Name of a ClusterStagedUpdateStrategy. If there is none of that name, a ResourcePlacement uses the
                      StagedUpdateStrategy in its namespace.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - strategyName
                type: object
                x-kubernetes-validations:
                - message: settleTime must be at most 24h
                  rule: "!has(self.settleTime) || duration(self.settleTime) <= duration('24h')"
                - message: maxFailures must not be negative
                  rule: "!has(self.failureThreshold) || type(self.failureThreshold.maxFailures) != int || self.failureThreshold.maxFailures >= 0"
              checks:
                description: |-
                  Prometheus queries that must pass before an update run changes further clusters. They hold a rolling update,
                  which can't measure them.
                items:
                  description: |-
                    A Prometheus query whose results must be within limits. It is measured from when the first updated cluster of a
                    stage is available until the next stage changes its first cluster.
                  properties:
                    dryRun:
                      description: "Measures without effect: the check neither holds nor fails a run. Use it to try a query."
                      type: boolean
                    initialDelay:
                      description: |-
                        Time from when an updated cluster is available to its first measurement. At most 168h. Defaults to the longest
                        range in the queries, including its offset and the subqueries around it, so that only the new version counts.
                      maxLength: 32
                      pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                      type: string
                    interval:
                      description: Time between measurements, from 1s to 24h. Defaults to 1m.
                      maxLength: 32
                      pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                      type: string
                    max:
                      description: The highest value that passes, such as `"0.01"`.
                      maxLength: 32
                      minLength: 1
                      pattern: ^[-+]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?$
                      type: string
                    maxFailures:
                      description: Number of measurements that may fail. One more fails the run. Defaults to 0.
                      format: int32
                      maximum: 10000
                      minimum: 0
                      type: integer
                    min:
                      description: The lowest value that passes, such as `"0.99"`.
                      maxLength: 32
                      minLength: 1
                      pattern: ^[-+]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][-+]?[0-9]+)?$
                      type: string
                    name:
                      description: Name of the check.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    onNoData:
                      description: How a measurement without data counts.
                      enum:
                      - Wait
                      - Pass
                      - Fail
                      type: string
                    onWarnings:
                      description: How a result counts that has warnings, or that the server marks as partial.
                      enum:
                      - Wait
                      - Ignore
                      type: string
                    passes:
                      description: Number of consecutive measurements that must pass. Defaults to 1.
                      format: int32
                      maximum: 10000
                      minimum: 1
                      type: integer
                    prometheus:
                      description: The server to ask.
                      properties:
                        allowedHosts:
                          description: |-
                            Hosts that `url` may lead to, such as `*.example.com` or `10.0.0.0/16`. Required if the check has a Secret and a
                            variable in the host or port, or if a variable is the whole host.
                          items:
                            maxLength: 300
                            minLength: 1
                            type: string
                          maxItems: 64
                          minItems: 1
                          type: array
                        credentialProvider:
                          description: Name of one of the hub's credential providers. Each request gets its token.
                          maxLength: 253
                          minLength: 1
                          type: string
                        headers:
                          description: Headers of each request, such as `X-Scope-OrgID`. Put those with credentials in the Secret.
                          items:
                            description: An HTTP header.
                            properties:
                              key:
                                description: Name of the header.
                                maxLength: 128
                                minLength: 1
                                pattern: ^[-_.A-Za-z0-9]+$
                                type: string
                              value:
                                description: Its value, which can have the variables of a query.
                                maxLength: 1024
                                minLength: 1
                                type: string
                            required:
                            - key
                            - value
                            type: object
                          maxItems: 16
                          type: array
                        secretRef:
                          description: |-
                            Secret in the hub's namespace with `token`, or `username` and `password`, or OAuth's `tokenURL`, `clientID` and
                            `clientSecret`. It can also have `headers`, `ca.crt`, and `tls.crt` and `tls.key`.
                          properties:
                            name:
                              description: Name of the Secret.
                              maxLength: 253
                              minLength: 1
                              type: string
                          required:
                          - name
                          type: object
                        url:
                          description: |-
                            URL of the server, without `/api/v1/query`. It can have parameters, such as `?namespace=web`, and the variables
                            of a query. Put credentials in the Secret that `secretRef` names.
                          maxLength: 2048
                          minLength: 1
                          pattern: ^https?://[^/?#@\s]+([/?][^#\s]*)?$
                          type: string
                      required:
                      - url
                      type: object
                    query:
                      description: |-
                        An instant query. Its quoted strings can contain `${MEMBER-CLUSTER-NAME}`, `${MEMBER-CLUSTER-LABEL-KEY-key}`,
                        `${PLACEMENT-NAME}`, `${PLACEMENT-NAMESPACE}`, `${PLACEMENT-LABEL-KEY-key}` and `${STAGE-NAME}`. With a variable
                        of the cluster, the hub asks once for each updated cluster.
                      maxLength: 4096
                      minLength: 1
                      type: string
                    requiredQuery:
                      description: |-
                        A second query, with the same variables, that shows that the server has current metrics, such as
                        `max_over_time(up{job="web"}[1m])` with the range of `query`. While it returns no value other than 0, a
                        measurement can't pass, and `onNoData` does not apply.
                      maxLength: 4096
                      minLength: 1
                      type: string
                    stages:
                      description: |-
                        Names of the stages whose clusters are measured. The run's strategy must have all of them. If one of them
                        changes no cluster, the check also measures the first stage that does. Defaults to all stages.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 31
                      minItems: 1
                      type: array
                  required:
                  - name
                  - prometheus
                  - query
                  type: object
                  x-kubernetes-validations:
                  - message: set min, max or both
                    rule: has(self.min) || has(self.max)
                  - message: min must not be above max
                    rule: "!has(self.min) || !has(self.max) || double(self.min) <= double(self.max)"
                  - message: initialDelay must be at most 168h
                    rule: "!has(self.initialDelay) || duration(self.initialDelay) <= duration('168h')"
                  - message: interval must be from 1s to 24h
                    rule: "!has(self.interval) || duration(self.interval) >= duration('1s') && duration(self.interval) <= duration('24h')"
                maxItems: 20
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              failover:
                description: Moves placements away from unhealthy clusters. If unset, nothing moves.
                properties:
                  after:
                    description: How long a cluster must be unhealthy before it fails over. Defaults to `5m`.
                    maxLength: 32
                    pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                    type: string
                  allowVolumes:
                    description: |-
                      Allows the failover of apps with persistent volumes. The replacement starts without the data, and the hub
                      removes neither copy. Defaults to false.
                    type: boolean
                  onReturn:
                    description: Which copy stays after a cluster has recovered.
                    enum:
                    - Return
                    - Stay
                    - Both
                    type: string
                  returnAfter:
                    description: How long a cluster must be healthy again before `onReturn` applies. Defaults to `10m`.
                    maxLength: 32
                    pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                    type: string
                  timeout:
                    description: |-
                      How long a replacement, or additional replicas, may take to become available. After that, the hub tries another
                      cluster. Defaults to `5m`.
                    maxLength: 32
                    pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                    type: string
                type: object
              healthRules:
                description: Rules that decide whether placed objects are available. They replace the built-in rules for their kinds.
                items:
                  description: |-
                    CEL expressions for the health of one kind, as in Flux's `healthCheckExprs`. The object's top-level fields are the
                    variables. The first true one of `inProgress`, `failed` and `current` decides. If none is true, the object is not
                    available yet.
                  properties:
                    apiVersion:
                      description: An alternative to `group`, for rules that are written for Flux. The version is ignored.
                      maxLength: 317
                      minLength: 1
                      type: string
                    current:
                      description: True if the object is available.
                      maxLength: 2048
                      minLength: 1
                      type: string
                    failed:
                      description: True if the object has failed. An update run gives it `unavailableAfter` to recover, unless `failedIsFinal` is set.
                      maxLength: 2048
                      minLength: 1
                      type: string
                    failedIsFinal:
                      description: Says that an object never recovers once `failed` is true, so that an update run counts it after 5s.
                      type: boolean
                    group:
                      description: API group of the objects. Defaults to the group of `apiVersion`, or else to the core group.
                      maxLength: 253
                      pattern: ^[^/]*$
                      type: string
                    ignoreObservedGeneration:
                      description: |-
                        Evaluates the expressions although `status.observedGeneration` lags. Set it only for a controller that doesn't
                        update that field. The status of the previous version then counts 10s after a change.
                      type: boolean
                    inProgress:
                      description: True if the object is not available yet.
                      maxLength: 2048
                      minLength: 1
                      type: string
                    kind:
                      description: Kind of the objects. If unset, the rule applies to the kinds of the group that have no rule of their own.
                      maxLength: 63
                      minLength: 1
                      type: string
                  required:
                  - current
                  type: object
                maxItems: 64
                type: array
              notifications:
                description: Webhooks that receive events about rollouts.
                items:
                  description: A webhook, and the events that it receives.
                  properties:
                    channel:
                      description: Channel of a message in the format Slack. Slack's API needs one. Defaults to the Secret's `channel`.
                      maxLength: 255
                      minLength: 1
                      type: string
                    events:
                      description: Events to send. Defaults to all.
                      items:
                        description: An event that a webhook can receive.
                        enum:
                        - RunStarted
                        - ApprovalNeeded
                        - CheckFailed
                        - RunStuck
                        - RollbackStarted
                        - RolledBack
                        - RunFailed
                        - RunSucceeded
                        - RolloutBlocked
                        - MoveStarted
                        - MoveFinished
                        - MoveCancelled
                        - MoveBlocked
                        type: string
                      maxItems: 16
                      minItems: 1
                      type: array
                    format:
                      description: Format of a notification.
                      enum:
                      - CloudEvents
                      - Slack
                      - Teams
                      - Discord
                      type: string
                    secretRef:
                      description: |-
                        Secret in the hub's namespace with the webhook's `url`. It can also have `bearerToken` and `headers`. With a
                        `signingKey`, the hub signs each request.
                      properties:
                        name:
                          description: Name of the Secret.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                  required:
                  - secretRef
                  type: object
                maxItems: 10
                type: array
              replicas:
                description: Divides the replicas of annotated workloads among the selected clusters. If unset, each cluster runs all.
                properties:
                  clusters:
                    description: |-
                      The first rule that matches a cluster applies to it. A cluster without a rule gets no replicas. If no selected
                      cluster has a rule, all get equal shares.
                    items:
                      description: The share of each cluster that a selector matches.
                      properties:
                        labelSelector:
                          description: Labels of the MemberCluster. If unset or empty, the rule matches all clusters.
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
                        max:
                          description: Maximum number of replicas of a workload on each cluster. If unset, there is no limit.
                          format: int32
                          minimum: 0
                          type: integer
                        min:
                          description: Replicas that each cluster gets first, in any tier, as far as the total allows. Defaults to 0.
                          format: int32
                          minimum: 0
                          type: integer
                        tier:
                          description: Lower tiers fill first. A tier gets more than its minimums only when all lower ones are at `max`. Defaults to 0.
                          format: int32
                          maximum: 1000
                          minimum: 0
                          type: integer
                        weight:
                          description: Share of each cluster, relative to the others in its tier. With 0, a cluster gets only `min`. Defaults to 1.
                          format: int32
                          maximum: 1000000
                          minimum: 0
                          type: integer
                      type: object
                      x-kubernetes-validations:
                      - message: min must not be more than max
                        rule: "!has(self.min) || !has(self.max) || self.min <= self.max"
                    maxItems: 100
                    type: array
                type: object
              windows:
                description: |-
                  Times at which the update of a cluster may or may not start. If Allow windows apply to a cluster, one of them
                  must be active. An active Deny window wins. Repairs, and rollbacks to what has run, are never limited.
                items:
                  description: A period that either repeats (`from` and `duration`) or occurs once (`start` and `end`).
                  properties:
                    clusterSelector:
                      description: Labels of the MemberClusters that the window applies to. Defaults to all clusters.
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
                    days:
                      description: Days on which the window begins. Defaults to every day.
                      items:
                        description: A day of the week.
                        enum:
                        - Mon
                        - Tue
                        - Wed
                        - Thu
                        - Fri
                        - Sat
                        - Sun
                        type: string
                      maxItems: 7
                      minItems: 1
                      type: array
                    duration:
                      description: Length of the window, such as `8h`. At most 168h.
                      maxLength: 32
                      pattern: ^(?:(?:0|[1-9][0-9]*)(\.[0-9]+)?(?:s|m|h))+$
                      type: string
                    end:
                      description: When the window ends, in the form of `start`. A date means the beginning of that day. If unset, it never ends.
                      maxLength: 64
                      pattern: ^[-+]?[0-9]{4,6}-?(0[1-9]|1[0-2])-?(0[1-9]|[12][0-9]|3[01])
                      type: string
                    from:
                      description: Time of day at which the window begins, such as `09:00`.
                      pattern: ^([01]?[0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9])?$
                      type: string
                    kind:
                      description: Whether updates may start during the window.
                      enum:
                      - Allow
                      - Deny
                      type: string
                    stages:
                      description: |-
                        Names of the stages whose clusters the window applies to. The run's strategy must have all of them. Defaults to
                        all stages.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                      maxItems: 31
                      minItems: 1
                      type: array
                    start:
                      description: |-
                        When the window begins, such as `2027-12-20T00:00:00Z`. A time without an offset, or a date, is in `timeZone`.
                        If unset, the window has begun.
                      maxLength: 64
                      pattern: ^[-+]?[0-9]{4,6}-?(0[1-9]|1[0-2])-?(0[1-9]|[12][0-9]|3[01])
                      type: string
                    timeZone:
                      description: |-
                        Name of an IANA time zone, such as `Europe/London`. With `${MEMBER-CLUSTER-LABEL-KEY-key}`, each cluster's label
                        names it, with a dot for each slash: `Europe.London`. Defaults to UTC.
                      maxLength: 350
                      minLength: 1
                      pattern: ^([A-Za-z][-+_/A-Za-z0-9]*|\$\{MEMBER-CLUSTER-LABEL-KEY-[-_./A-Za-z0-9]+\})$
                      type: string
                  required:
                  - kind
                  type: object
                  x-kubernetes-validations:
                  - message: set either from and duration (and days), or start and end
                    rule: "has(self.start) || has(self.end) ? !has(self.from) && !has(self.duration) && !has(self.days) : has(self.from) && has(self.duration)"
                  - message: duration must be from 1s to 168h
                    rule: "!has(self.duration) || duration(self.duration) >= duration('1s') && duration(self.duration) <= duration('168h')"
                maxItems: 64
                type: array
            type: object
          status:
            description: Observed state. The hub writes it once any placement names a class.
            properties:
              conditions:
                default: []
                description: Valid.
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
              lastValidSpec:
                description: |-
                  The last spec without a mistake. While the class is invalid, failover, the division of replicas, health rules
                  and notifications use it.
                type: object
                x-kubernetes-preserve-unknown-fields: true
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
