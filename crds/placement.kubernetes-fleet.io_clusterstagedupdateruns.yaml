apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusterstagedupdateruns.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: ClusterStagedUpdateRun
    listKind: ClusterStagedUpdateRunList
    plural: clusterstagedupdateruns
    shortNames:
    - csur
    singular: clusterstagedupdaterun
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.placementName
      name: Placement
      type: string
    - jsonPath: .spec.resourceSnapshotIndex
      name: Resource-Snapshot-Index
      type: string
    - jsonPath: .status.policySnapshotIndexUsed
      name: Policy-Snapshot-Index
      type: string
    - jsonPath: .status.conditions[?(@.type=="Initialized")].status
      name: Initialized
      type: string
    - jsonPath: .status.conditions[?(@.type=="Progressing")].status
      name: Progressing
      type: string
    - jsonPath: .status.conditions[?(@.type=="Succeeded")].status
      name: Succeeded
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.stagedRolloutStrategyName
      name: Strategy
      priority: 1
      type: string
    - jsonPath: .status.conditions[-1:].message
      name: Status
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: ClusterStagedUpdateRun rolls out one version of a ClusterResourcePlacement to its clusters, stage by stage.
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
              failureThreshold:
                description: "Extension: how many clusters may fail in the whole run. If unset, failures don't end the run."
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
              membershipChanges:
                description: How a run in progress handles clusters that are added or removed.
                enum:
                - Skip
                - Fail
                type: string
              placementName:
                description: Name of the placement; it must have strategy External, or a class with `autoRun`. Immutable.
                maxLength: 255
                type: string
                x-kubernetes-validations:
                - message: placementName is immutable
                  rule: self == oldSelf
              resourceSnapshotIndex:
                description: |-
                  Number of the version to roll out. If empty or unset, the run uses the latest content at the time it is
                  initialized. Immutable.
                type: string
              stagedRolloutStrategyName:
                description: Name of the strategy that defines the stages. Immutable.
                type: string
                x-kubernetes-validations:
                - message: stagedRolloutStrategyName is immutable
                  rule: self == oldSelf
              state:
                default: Initialize
                description: Desired state of the run.
                enum:
                - Initialize
                - Run
                - Stop
                type: string
            required:
            - placementName
            - stagedRolloutStrategyName
            type: object
            x-kubernetes-validations:
            - message: "state cannot go from Initialize to Stop: the run has not started"
              rule: "!has(oldSelf.state) || oldSelf.state != 'Initialize' || !has(self.state) || self.state != 'Stop'"
            - message: state cannot go from Run to Initialize; use Stop
              rule: "!has(oldSelf.state) || oldSelf.state != 'Run' || (has(self.state) && self.state != 'Initialize')"
            - message: state cannot go from Stop to Initialize; use Run
              rule: "!has(oldSelf.state) || oldSelf.state != 'Stop' || (has(self.state) && self.state != 'Initialize')"
            - message: resourceSnapshotIndex is immutable; create another run for another version
              rule: "(has(self.resourceSnapshotIndex) ? self.resourceSnapshotIndex : '') == (has(oldSelf.resourceSnapshotIndex) ? oldSelf.resourceSnapshotIndex : '')"
          status:
            description: Observed state. Progress of the run.
            properties:
              appliedStrategy:
                description: The placement's apply strategy at the time the run was initialized.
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
              blocked:
                description: "Extension: what blocks the clusters in progress. The message of Progressing ends with it."
                type: string
              compressedClusters:
                description: "Extension: the entries of all clusters, if they are too large for one object. The stages then show only a summary of them. The value is base64 of gzip of a JSON list with one list of entries per stage."
                type: string
              conditions:
                description: |-
                  Initialized, Progressing, Succeeded; extensions: Superseded, RolledBack, Aborted, TasksSkipped, Changes,
                  NewerVersion.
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
              deletionStageStatus:
                description: The stage that removes resources that are no longer placed.
                properties:
                  afterStageTaskStatus:
                    description: Tasks that run after the stage updates its last cluster.
                    items:
                      description: Status of a task.
                      properties:
                        approvalRequestName:
                          description: Name of the approval request for an Approval task.
                          type: string
                        conditions:
                          description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                        type:
                          description: Type of the task.
                          enum:
                          - TimedWait
                          - Approval
                          type: string
                      required:
                      - type
                      type: object
                    maxItems: 2
                    type: array
                  beforeStageTaskStatus:
                    description: Tasks that run before the stage updates its first cluster.
                    items:
                      description: Status of a task.
                      properties:
                        approvalRequestName:
                          description: Name of the approval request for an Approval task.
                          type: string
                        conditions:
                          description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                        type:
                          description: Type of the task.
                          enum:
                          - TimedWait
                          - Approval
                          type: string
                      required:
                      - type
                      type: object
                    maxItems: 1
                    type: array
                  clusters:
                    description: Clusters of the stage, in order.
                    items:
                      description: Status of a cluster in the run.
                      properties:
                        clusterName:
                          description: Name of the cluster.
                          type: string
                        clusterResourceOverrideSnapshots:
                          description: ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
                          items:
                            type: string
                          type: array
                        conditions:
                          description: "Started, Succeeded; extensions: Skipped, InReach."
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
                        previous:
                          description: "Extension: state of the cluster before the run updated it. Unset if the run has not updated it."
                          properties:
                            applyStrategy:
                              description: The previous apply strategy, if it differs from the run's.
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
                            clusterResourceOverrideSnapshots:
                              description: ClusterResourceOverride snapshots.
                              items:
                                type: string
                              type: array
                            resourceOverrideSnapshots:
                              description: ResourceOverride snapshots.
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
                            resourceSnapshotName:
                              description: Name of the resource snapshot. Unset if the cluster had none.
                              type: string
                          type: object
                        resourceOverrideSnapshots:
                          description: ResourceOverride snapshots for the cluster, chosen when the run was initialized.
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
                      required:
                      - clusterName
                      type: object
                    type: array
                  conditions:
                    description: Progressing, Succeeded.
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
                  endTime:
                    description: When the stage finished.
                    format: date-time
                    type: string
                  stageName:
                    description: Name of the stage.
                    type: string
                  startTime:
                    description: When the stage started to update its first cluster.
                    format: date-time
                    type: string
                required:
                - clusters
                - stageName
                type: object
              joinedClusters:
                description: "Extension: names of the clusters chosen after the run was initialized. They wait for the next run."
                items:
                  type: string
                maxItems: 1000
                type: array
              policyObservedClusterCount:
                description: Number of clusters that the policy snapshot chose.
                type: integer
              policySnapshotIndexUsed:
                description: Index of the policy snapshot that chose the clusters.
                type: string
              resourceSnapshotIndexUsed:
                description: Number of the version that the run rolls out.
                type: string
              rollbackStatus:
                description: |-
                  Extension: progress of the rollback, in rollback order. The stage that started last comes first. Within a stage,
                  the cluster that was updated last comes first.
                items:
                  description: Status of a stage.
                  properties:
                    afterStageTaskStatus:
                      description: Tasks that run after the stage updates its last cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 2
                      type: array
                    beforeStageTaskStatus:
                      description: Tasks that run before the stage updates its first cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 1
                      type: array
                    clusters:
                      description: Clusters of the stage, in order.
                      items:
                        description: Status of a cluster in the run.
                        properties:
                          clusterName:
                            description: Name of the cluster.
                            type: string
                          clusterResourceOverrideSnapshots:
                            description: ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
                            items:
                              type: string
                            type: array
                          conditions:
                            description: "Started, Succeeded; extensions: Skipped, InReach."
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
                          previous:
                            description: "Extension: state of the cluster before the run updated it. Unset if the run has not updated it."
                            properties:
                              applyStrategy:
                                description: The previous apply strategy, if it differs from the run's.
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
                              clusterResourceOverrideSnapshots:
                                description: ClusterResourceOverride snapshots.
                                items:
                                  type: string
                                type: array
                              resourceOverrideSnapshots:
                                description: ResourceOverride snapshots.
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
                              resourceSnapshotName:
                                description: Name of the resource snapshot. Unset if the cluster had none.
                                type: string
                            type: object
                          resourceOverrideSnapshots:
                            description: ResourceOverride snapshots for the cluster, chosen when the run was initialized.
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
                        required:
                        - clusterName
                        type: object
                      type: array
                    conditions:
                      description: Progressing, Succeeded.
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
                    endTime:
                      description: When the stage finished.
                      format: date-time
                      type: string
                    stageName:
                      description: Name of the stage.
                      type: string
                    startTime:
                      description: When the stage started to update its first cluster.
                      format: date-time
                      type: string
                  required:
                  - clusters
                  - stageName
                  type: object
                type: array
              stagedUpdateStrategySnapshot:
                description: The update strategy at the time the run was initialized.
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
                required:
                - stages
                type: object
              stagesStatus:
                description: The stages, in order.
                items:
                  description: Status of a stage.
                  properties:
                    afterStageTaskStatus:
                      description: Tasks that run after the stage updates its last cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 2
                      type: array
                    beforeStageTaskStatus:
                      description: Tasks that run before the stage updates its first cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 1
                      type: array
                    clusters:
                      description: Clusters of the stage, in order.
                      items:
                        description: Status of a cluster in the run.
                        properties:
                          clusterName:
                            description: Name of the cluster.
                            type: string
                          clusterResourceOverrideSnapshots:
                            description: ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
                            items:
                              type: string
                            type: array
                          conditions:
                            description: "Started, Succeeded; extensions: Skipped, InReach."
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
                          previous:
                            description: "Extension: state of the cluster before the run updated it. Unset if the run has not updated it."
                            properties:
                              applyStrategy:
                                description: The previous apply strategy, if it differs from the run's.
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
                              clusterResourceOverrideSnapshots:
                                description: ClusterResourceOverride snapshots.
                                items:
                                  type: string
                                type: array
                              resourceOverrideSnapshots:
                                description: ResourceOverride snapshots.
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
                              resourceSnapshotName:
                                description: Name of the resource snapshot. Unset if the cluster had none.
                                type: string
                            type: object
                          resourceOverrideSnapshots:
                            description: ResourceOverride snapshots for the cluster, chosen when the run was initialized.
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
                        required:
                        - clusterName
                        type: object
                      type: array
                    conditions:
                      description: Progressing, Succeeded.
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
                    endTime:
                      description: When the stage finished.
                      format: date-time
                      type: string
                    stageName:
                      description: Name of the stage.
                      type: string
                    startTime:
                      description: When the stage started to update its first cluster.
                      format: date-time
                      type: string
                  required:
                  - clusters
                  - stageName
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
    - jsonPath: .spec.placementName
      name: Placement
      type: string
    - jsonPath: .spec.resourceSnapshotIndex
      name: Resource-Snapshot-Index
      type: string
    - jsonPath: .status.policySnapshotIndexUsed
      name: Policy-Snapshot-Index
      type: string
    - jsonPath: .status.conditions[?(@.type=="Initialized")].status
      name: Initialized
      type: string
    - jsonPath: .status.conditions[?(@.type=="Progressing")].status
      name: Progressing
      type: string
    - jsonPath: .status.conditions[?(@.type=="Succeeded")].status
      name: Succeeded
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.stagedRolloutStrategyName
      name: Strategy
      priority: 1
      type: string
    - jsonPath: .status.conditions[-1:].message
      name: Status
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: ClusterStagedUpdateRun rolls out one version of a ClusterResourcePlacement to its clusters, stage by stage.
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
              failureThreshold:
                description: "Extension: how many clusters may fail in the whole run. If unset, failures don't end the run."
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
              membershipChanges:
                description: How a run in progress handles clusters that are added or removed.
                enum:
                - Skip
                - Fail
                type: string
              placementName:
                description: Name of the placement; it must have strategy External, or a class with `autoRun`. Immutable.
                maxLength: 255
                type: string
                x-kubernetes-validations:
                - message: placementName is immutable
                  rule: self == oldSelf
              resourceSnapshotIndex:
                description: |-
                  Number of the version to roll out. If empty or unset, the run uses the latest content at the time it is
                  initialized. Immutable.
                type: string
              stagedRolloutStrategyName:
                description: Name of the strategy that defines the stages. Immutable.
                type: string
                x-kubernetes-validations:
                - message: stagedRolloutStrategyName is immutable
                  rule: self == oldSelf
              state:
                default: Initialize
                description: Desired state of the run.
                enum:
                - Initialize
                - Run
                - Stop
                type: string
            required:
            - placementName
            - stagedRolloutStrategyName
            type: object
            x-kubernetes-validations:
            - message: "state cannot go from Initialize to Stop: the run has not started"
              rule: "!has(oldSelf.state) || oldSelf.state != 'Initialize' || !has(self.state) || self.state != 'Stop'"
            - message: state cannot go from Run to Initialize; use Stop
              rule: "!has(oldSelf.state) || oldSelf.state != 'Run' || (has(self.state) && self.state != 'Initialize')"
            - message: state cannot go from Stop to Initialize; use Run
              rule: "!has(oldSelf.state) || oldSelf.state != 'Stop' || (has(self.state) && self.state != 'Initialize')"
            - message: resourceSnapshotIndex is immutable; create another run for another version
              rule: "(has(self.resourceSnapshotIndex) ? self.resourceSnapshotIndex : '') == (has(oldSelf.resourceSnapshotIndex) ? oldSelf.resourceSnapshotIndex : '')"
          status:
            description: Observed state. Progress of the run.
            properties:
              appliedStrategy:
                description: The placement's apply strategy at the time the run was initialized.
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
              blocked:
                description: "Extension: what blocks the clusters in progress. The message of Progressing ends with it."
                type: string
              compressedClusters:
                description: "Extension: the entries of all clusters, if they are too large for one object. The stages then show only a summary of them. The value is base64 of gzip of a JSON list with one list of entries per stage."
                type: string
              conditions:
                description: |-
                  Initialized, Progressing, Succeeded; extensions: Superseded, RolledBack, Aborted, TasksSkipped, Changes,
                  NewerVersion.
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
              deletionStageStatus:
                description: The stage that removes resources that are no longer placed.
                properties:
                  afterStageTaskStatus:
                    description: Tasks that run after the stage updates its last cluster.
                    items:
                      description: Status of a task.
                      properties:
                        approvalRequestName:
                          description: Name of the approval request for an Approval task.
                          type: string
                        conditions:
                          description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                        type:
                          description: Type of the task.
                          enum:
                          - TimedWait
                          - Approval
                          type: string
                      required:
                      - type
                      type: object
                    maxItems: 2
                    type: array
                  beforeStageTaskStatus:
                    description: Tasks that run before the stage updates its first cluster.
                    items:
                      description: Status of a task.
                      properties:
                        approvalRequestName:
                          description: Name of the approval request for an Approval task.
                          type: string
                        conditions:
                          description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                        type:
                          description: Type of the task.
                          enum:
                          - TimedWait
                          - Approval
                          type: string
                      required:
                      - type
                      type: object
                    maxItems: 1
                    type: array
                  clusters:
                    description: Clusters of the stage, in order.
                    items:
                      description: Status of a cluster in the run.
                      properties:
                        clusterName:
                          description: Name of the cluster.
                          type: string
                        clusterResourceOverrideSnapshots:
                          description: ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
                          items:
                            type: string
                          type: array
                        conditions:
                          description: "Started, Succeeded; extensions: Skipped, InReach."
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
                        previous:
                          description: "Extension: state of the cluster before the run updated it. Unset if the run has not updated it."
                          properties:
                            applyStrategy:
                              description: The previous apply strategy, if it differs from the run's.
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
                            clusterResourceOverrideSnapshots:
                              description: ClusterResourceOverride snapshots.
                              items:
                                type: string
                              type: array
                            resourceOverrideSnapshots:
                              description: ResourceOverride snapshots.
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
                            resourceSnapshotName:
                              description: Name of the resource snapshot. Unset if the cluster had none.
                              type: string
                          type: object
                        resourceOverrideSnapshots:
                          description: ResourceOverride snapshots for the cluster, chosen when the run was initialized.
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
                      required:
                      - clusterName
                      type: object
                    type: array
                  conditions:
                    description: Progressing, Succeeded.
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
                  endTime:
                    description: When the stage finished.
                    format: date-time
                    type: string
                  stageName:
                    description: Name of the stage.
                    type: string
                  startTime:
                    description: When the stage started to update its first cluster.
                    format: date-time
                    type: string
                required:
                - clusters
                - stageName
                type: object
              joinedClusters:
                description: "Extension: names of the clusters chosen after the run was initialized. They wait for the next run."
                items:
                  type: string
                maxItems: 1000
                type: array
              policyObservedClusterCount:
                description: Number of clusters that the policy snapshot chose.
                type: integer
              policySnapshotIndexUsed:
                description: Index of the policy snapshot that chose the clusters.
                type: string
              resourceSnapshotIndexUsed:
                description: Number of the version that the run rolls out.
                type: string
              rollbackStatus:
                description: |-
                  Extension: progress of the rollback, in rollback order. The stage that started last comes first. Within a stage,
                  the cluster that was updated last comes first.
                items:
                  description: Status of a stage.
                  properties:
                    afterStageTaskStatus:
                      description: Tasks that run after the stage updates its last cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 2
                      type: array
                    beforeStageTaskStatus:
                      description: Tasks that run before the stage updates its first cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 1
                      type: array
                    clusters:
                      description: Clusters of the stage, in order.
                      items:
                        description: Status of a cluster in the run.
                        properties:
                          clusterName:
                            description: Name of the cluster.
                            type: string
                          clusterResourceOverrideSnapshots:
                            description: ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
                            items:
                              type: string
                            type: array
                          conditions:
                            description: "Started, Succeeded; extensions: Skipped, InReach."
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
                          previous:
                            description: "Extension: state of the cluster before the run updated it. Unset if the run has not updated it."
                            properties:
                              applyStrategy:
                                description: The previous apply strategy, if it differs from the run's.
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
                              clusterResourceOverrideSnapshots:
                                description: ClusterResourceOverride snapshots.
                                items:
                                  type: string
                                type: array
                              resourceOverrideSnapshots:
                                description: ResourceOverride snapshots.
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
                              resourceSnapshotName:
                                description: Name of the resource snapshot. Unset if the cluster had none.
                                type: string
                            type: object
                          resourceOverrideSnapshots:
                            description: ResourceOverride snapshots for the cluster, chosen when the run was initialized.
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
                        required:
                        - clusterName
                        type: object
                      type: array
                    conditions:
                      description: Progressing, Succeeded.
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
                    endTime:
                      description: When the stage finished.
                      format: date-time
                      type: string
                    stageName:
                      description: Name of the stage.
                      type: string
                    startTime:
                      description: When the stage started to update its first cluster.
                      format: date-time
                      type: string
                  required:
                  - clusters
                  - stageName
                  type: object
                type: array
              stagedUpdateStrategySnapshot:
                description: The update strategy at the time the run was initialized.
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
                required:
                - stages
                type: object
              stagesStatus:
                description: The stages, in order.
                items:
                  description: Status of a stage.
                  properties:
                    afterStageTaskStatus:
                      description: Tasks that run after the stage updates its last cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 2
                      type: array
                    beforeStageTaskStatus:
                      description: Tasks that run before the stage updates its first cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 1
                      type: array
                    clusters:
                      description: Clusters of the stage, in order.
                      items:
                        description: Status of a cluster in the run.
                        properties:
                          clusterName:
                            description: Name of the cluster.
                            type: string
                          clusterResourceOverrideSnapshots:
                            description: ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
                            items:
                              type: string
                            type: array
                          conditions:
                            description: "Started, Succeeded; extensions: Skipped, InReach."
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
                          previous:
                            description: "Extension: state of the cluster before the run updated it. Unset if the run has not updated it."
                            properties:
                              applyStrategy:
                                description: The previous apply strategy, if it differs from the run's.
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
                              clusterResourceOverrideSnapshots:
                                description: ClusterResourceOverride snapshots.
                                items:
                                  type: string
                                type: array
                              resourceOverrideSnapshots:
                                description: ResourceOverride snapshots.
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
                              resourceSnapshotName:
                                description: Name of the resource snapshot. Unset if the cluster had none.
                                type: string
                            type: object
                          resourceOverrideSnapshots:
                            description: ResourceOverride snapshots for the cluster, chosen when the run was initialized.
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
                        required:
                        - clusterName
                        type: object
                      type: array
                    conditions:
                      description: Progressing, Succeeded.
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
                    endTime:
                      description: When the stage finished.
                      format: date-time
                      type: string
                    stageName:
                      description: Name of the stage.
                      type: string
                    startTime:
                      description: When the stage started to update its first cluster.
                      format: date-time
                      type: string
                  required:
                  - clusters
                  - stageName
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
    - jsonPath: .spec.placementName
      name: Placement
      type: string
    - jsonPath: .spec.resourceSnapshotIndex
      name: Resource-Snapshot-Index
      type: string
    - jsonPath: .status.policySnapshotIndexUsed
      name: Policy-Snapshot-Index
      type: string
    - jsonPath: .status.conditions[?(@.type=="Initialized")].status
      name: Initialized
      type: string
    - jsonPath: .status.conditions[?(@.type=="Progressing")].status
      name: Progressing
      type: string
    - jsonPath: .status.conditions[?(@.type=="Succeeded")].status
      name: Succeeded
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.stagedRolloutStrategyName
      name: Strategy
      priority: 1
      type: string
    - jsonPath: .status.conditions[-1:].message
      name: Status
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: ClusterStagedUpdateRun rolls out one version of a ClusterResourcePlacement to its clusters, stage by stage.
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
              failureThreshold:
                description: "Extension: how many clusters may fail in the whole run. If unset, failures don't end the run."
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
              membershipChanges:
                description: How a run in progress handles clusters that are added or removed.
                enum:
                - Skip
                - Fail
                type: string
              placementName:
                description: Name of the placement; it must have strategy External, or a class with `autoRun`. Immutable.
                maxLength: 255
                type: string
                x-kubernetes-validations:
                - message: placementName is immutable
                  rule: self == oldSelf
              resourceSnapshotIndex:
                description: |-
                  Number of the version to roll out. If empty or unset, the run uses the latest content at the time it is
                  initialized. Immutable.
                type: string
              stagedRolloutStrategyName:
                description: Name of the strategy that defines the stages. Immutable.
                type: string
                x-kubernetes-validations:
                - message: stagedRolloutStrategyName is immutable
                  rule: self == oldSelf
              state:
                default: Initialize
                description: Desired state of the run.
                enum:
                - Initialize
                - Run
                - Stop
                type: string
            required:
            - placementName
            - stagedRolloutStrategyName
            type: object
            x-kubernetes-validations:
            - message: "state cannot go from Initialize to Stop: the run has not started"
              rule: "!has(oldSelf.state) || oldSelf.state != 'Initialize' || !has(self.state) || self.state != 'Stop'"
            - message: state cannot go from Run to Initialize; use Stop
              rule: "!has(oldSelf.state) || oldSelf.state != 'Run' || (has(self.state) && self.state != 'Initialize')"
            - message: state cannot go from Stop to Initialize; use Run
              rule: "!has(oldSelf.state) || oldSelf.state != 'Stop' || (has(self.state) && self.state != 'Initialize')"
            - message: resourceSnapshotIndex is immutable; create another run for another version
              rule: "(has(self.resourceSnapshotIndex) ? self.resourceSnapshotIndex : '') == (has(oldSelf.resourceSnapshotIndex) ? oldSelf.resourceSnapshotIndex : '')"
          status:
            description: Observed state. Progress of the run.
            properties:
              appliedStrategy:
                description: The placement's apply strategy at the time the run was initialized.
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
              blocked:
                description: "Extension: what blocks the clusters in progress. The message of Progressing ends with it."
                type: string
              compressedClusters:
                description: "Extension: the entries of all clusters, if they are too large for one object. The stages then show only a summary of them. The value is base64 of gzip of a JSON list with one list of entries per stage."
                type: string
              conditions:
                description: |-
                  Initialized, Progressing, Succeeded; extensions: Superseded, RolledBack, Aborted, TasksSkipped, Changes,
                  NewerVersion.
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
              deletionStageStatus:
                description: The stage that removes resources that are no longer placed.
                properties:
                  afterStageTaskStatus:
                    description: Tasks that run after the stage updates its last cluster.
                    items:
                      description: Status of a task.
                      properties:
                        approvalRequestName:
                          description: Name of the approval request for an Approval task.
                          type: string
                        conditions:
                          description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                        type:
                          description: Type of the task.
                          enum:
                          - TimedWait
                          - Approval
                          type: string
                      required:
                      - type
                      type: object
                    maxItems: 2
                    type: array
                  beforeStageTaskStatus:
                    description: Tasks that run before the stage updates its first cluster.
                    items:
                      description: Status of a task.
                      properties:
                        approvalRequestName:
                          description: Name of the approval request for an Approval task.
                          type: string
                        conditions:
                          description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                        type:
                          description: Type of the task.
                          enum:
                          - TimedWait
                          - Approval
                          type: string
                      required:
                      - type
                      type: object
                    maxItems: 1
                    type: array
                  clusters:
                    description: Clusters of the stage, in order.
                    items:
                      description: Status of a cluster in the run.
                      properties:
                        clusterName:
                          description: Name of the cluster.
                          type: string
                        clusterResourceOverrideSnapshots:
                          description: ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
                          items:
                            type: string
                          type: array
                        conditions:
                          description: "Started, Succeeded; extensions: Skipped, InReach."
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
                        previous:
                          description: "Extension: state of the cluster before the run updated it. Unset if the run has not updated it."
                          properties:
                            applyStrategy:
                              description: The previous apply strategy, if it differs from the run's.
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
                            clusterResourceOverrideSnapshots:
                              description: ClusterResourceOverride snapshots.
                              items:
                                type: string
                              type: array
                            resourceOverrideSnapshots:
                              description: ResourceOverride snapshots.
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
                            resourceSnapshotName:
                              description: Name of the resource snapshot. Unset if the cluster had none.
                              type: string
                          type: object
                        resourceOverrideSnapshots:
                          description: ResourceOverride snapshots for the cluster, chosen when the run was initialized.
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
                      required:
                      - clusterName
                      type: object
                    type: array
                  conditions:
                    description: Progressing, Succeeded.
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
                  endTime:
                    description: When the stage finished.
                    format: date-time
                    type: string
                  stageName:
                    description: Name of the stage.
                    type: string
                  startTime:
                    description: When the stage started to update its first cluster.
                    format: date-time
                    type: string
                required:
                - clusters
                - stageName
                type: object
              joinedClusters:
                description: "Extension: names of the clusters chosen after the run was initialized. They wait for the next run."
                items:
                  type: string
                maxItems: 1000
                type: array
              policyObservedClusterCount:
                description: Number of clusters that the policy snapshot chose.
                type: integer
              policySnapshotIndexUsed:
                description: Index of the policy snapshot that chose the clusters.
                type: string
              resourceSnapshotIndexUsed:
                description: Number of the version that the run rolls out.
                type: string
              rollbackStatus:
                description: |-
                  Extension: progress of the rollback, in rollback order. The stage that started last comes first. Within a stage,
                  the cluster that was updated last comes first.
                items:
                  description: Status of a stage.
                  properties:
                    afterStageTaskStatus:
                      description: Tasks that run after the stage updates its last cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 2
                      type: array
                    beforeStageTaskStatus:
                      description: Tasks that run before the stage updates its first cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 1
                      type: array
                    clusters:
                      description: Clusters of the stage, in order.
                      items:
                        description: Status of a cluster in the run.
                        properties:
                          clusterName:
                            description: Name of the cluster.
                            type: string
                          clusterResourceOverrideSnapshots:
                            description: ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
                            items:
                              type: string
                            type: array
                          conditions:
                            description: "Started, Succeeded; extensions: Skipped, InReach."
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
                          previous:
                            description: "Extension: state of the cluster before the run updated it. Unset if the run has not updated it."
                            properties:
                              applyStrategy:
                                description: The previous apply strategy, if it differs from the run's.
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
                              clusterResourceOverrideSnapshots:
                                description: ClusterResourceOverride snapshots.
                                items:
                                  type: string
                                type: array
                              resourceOverrideSnapshots:
                                description: ResourceOverride snapshots.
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
                              resourceSnapshotName:
                                description: Name of the resource snapshot. Unset if the cluster had none.
                                type: string
                            type: object
                          resourceOverrideSnapshots:
                            description: ResourceOverride snapshots for the cluster, chosen when the run was initialized.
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
                        required:
                        - clusterName
                        type: object
                      type: array
                    conditions:
                      description: Progressing, Succeeded.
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
                    endTime:
                      description: When the stage finished.
                      format: date-time
                      type: string
                    stageName:
                      description: Name of the stage.
                      type: string
                    startTime:
                      description: When the stage started to update its first cluster.
                      format: date-time
                      type: string
                  required:
                  - clusters
                  - stageName
                  type: object
                type: array
              stagedUpdateStrategySnapshot:
                description: The update strategy at the time the run was initialized.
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
                required:
                - stages
                type: object
              stagesStatus:
                description: The stages, in order.
                items:
                  description: Status of a stage.
                  properties:
                    afterStageTaskStatus:
                      description: Tasks that run after the stage updates its last cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 2
                      type: array
                    beforeStageTaskStatus:
                      description: Tasks that run before the stage updates its first cluster.
                      items:
                        description: Status of a task.
                        properties:
                          approvalRequestName:
                            description: Name of the approval request for an Approval task.
                            type: string
                          conditions:
                            description: ApprovalRequestCreated, ApprovalRequestApproved; WaitTimeElapsed.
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
                          type:
                            description: Type of the task.
                            enum:
                            - TimedWait
                            - Approval
                            type: string
                        required:
                        - type
                        type: object
                      maxItems: 1
                      type: array
                    clusters:
                      description: Clusters of the stage, in order.
                      items:
                        description: Status of a cluster in the run.
                        properties:
                          clusterName:
                            description: Name of the cluster.
                            type: string
                          clusterResourceOverrideSnapshots:
                            description: ClusterResourceOverride snapshots for the cluster, chosen when the run was initialized.
                            items:
                              type: string
                            type: array
                          conditions:
                            description: "Started, Succeeded; extensions: Skipped, InReach."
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
                          previous:
                            description: "Extension: state of the cluster before the run updated it. Unset if the run has not updated it."
                            properties:
                              applyStrategy:
                                description: The previous apply strategy, if it differs from the run's.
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
                              clusterResourceOverrideSnapshots:
                                description: ClusterResourceOverride snapshots.
                                items:
                                  type: string
                                type: array
                              resourceOverrideSnapshots:
                                description: ResourceOverride snapshots.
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
                              resourceSnapshotName:
                                description: Name of the resource snapshot. Unset if the cluster had none.
                                type: string
                            type: object
                          resourceOverrideSnapshots:
                            description: ResourceOverride snapshots for the cluster, chosen when the run was initialized.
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
                        required:
                        - clusterName
                        type: object
                      type: array
                    conditions:
                      description: Progressing, Succeeded.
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
                    endTime:
                      description: When the stage finished.
                      format: date-time
                      type: string
                    stageName:
                      description: Name of the stage.
                      type: string
                    startTime:
                      description: When the stage started to update its first cluster.
                      format: date-time
                      type: string
                  required:
                  - clusters
                  - stageName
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
