apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusterresourcebindings.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: ClusterResourceBinding
    listKind: ClusterResourceBindingList
    plural: clusterresourcebindings
    shortNames:
    - crb
    singular: clusterresourcebinding
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="WorkSynchronized")].status
      name: WorkSynchronized
      type: string
    - jsonPath: .status.conditions[?(@.type=="Applied")].status
      name: ResourcesApplied
      type: string
    - jsonPath: .status.conditions[?(@.type=="Available")].status
      name: ResourceAvailable
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: ClusterResourceBinding records which version of a placement one cluster runs, and its status there.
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
              applyStrategy:
                description: How to apply manifests on the cluster.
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
              clusterDecision:
                description: Why the scheduler chose the cluster.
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
              clusterResourceOverrideSnapshots:
                description: ClusterResourceOverride snapshots in effect, sorted.
                items:
                  type: string
                type: array
              resourceOverrideSnapshots:
                description: ResourceOverride snapshots in effect, sorted.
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
                description: Name of the resource snapshot with the version that the cluster runs. Empty until the first rollout.
                type: string
              schedulingPolicySnapshotName:
                description: Policy snapshot that chose the cluster.
                type: string
              state:
                description: Lifecycle state of the binding.
                type: string
              targetCluster:
                description: Name of the member cluster.
                type: string
            required:
            - clusterDecision
            - resourceSnapshotName
            - schedulingPolicySnapshotName
            - state
            - targetCluster
            type: object
          status:
            description: Observed state. Status of the placement on the cluster. Only the delivery controller writes it.
            properties:
              conditions:
                description: RolloutStarted, Overridden, WorkSynchronized, Applied, Available, DiffReported.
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
              down:
                description: "Extension: whether the workloads are known to want Pods, and to have none available."
                type: boolean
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
              failures:
                description: "Extension: which objects have failed with this version, and which before it. Unset if all are available."
                properties:
                  objects:
                    description: The objects that are not applied or not available.
                    items:
                      properties:
                        content:
                          description: Start of the digest of the object's content, after overrides.
                          type: string
                        old:
                          description: It had already failed with this content under the previous version.
                          type: boolean
                        waitingSince:
                          description: Since when the object has not been available. Unset if it is refused, or has failed.
                          format: date-time
                          type: string
                      required:
                      - content
                      type: object
                    maxItems: 100
                    type: array
                  onlyOldSince:
                    description: Since when only objects that had failed before are not available.
                    format: date-time
                    type: string
                  version:
                    description: Start of the digest of the version that the cluster has last reported on.
                    type: string
                required:
                - objects
                - version
                type: object
              keptVersion:
                description: |-
                  Extension: the unknown version that the cluster keeps, as the cluster records it. Present while state.foreign
                  is set.
                type: string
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
              observedDigest:
                description: "Extension: digest (hex SHA-256) of the desired state that this status describes."
                type: string
              observedReplicas:
                description: "Extension: the replicas on the cluster. The condition ReplicasAvailable summarizes them."
                properties:
                  divided:
                    description: The divided workloads. Those with a problem come first.
                    items:
                      properties:
                        available:
                          description: How many replicas are available. Unset if that is unknown.
                          minimum: 0
                          type: integer
                        conflict:
                          description: What competes with a cluster's share.
                          enum:
                          - Earlier
                          - Autoscaler
                          - Override
                          type: string
                        key:
                          description: The workload, as KIND.GROUP/NAMESPACE/NAME.
                          type: string
                        replicas:
                          description: The count in the cluster's object.
                          minimum: 0
                          type: integer
                        steady:
                          description: "While containers keep restarting: the fewest replicas that were available since they began."
                          minimum: 0
                          type: integer
                        unschedulable:
                          description: A Pod has found no node since all replicas were last available.
                          type: boolean
                      required:
                      - key
                      - replicas
                      type: object
                    maxItems: 1000
                    type: array
                  undividedServing:
                    description: Whether any undivided workload has an available Pod. Unset if all of them are available.
                    type: boolean
                type: object
              observedResourceSnapshotName:
                description: "Extension: name of the resource snapshot with the version that the cluster has applied, in whole or in part."
                type: string
              processingDigest:
                description: "Extension: digest (hex SHA-256) of the desired state that processingSince refers to."
                type: string
              processingSince:
                description: |-
                  Extension: time since which the cluster has not been ready in its desired state. Unset if the cluster is ready
                  or has no desired state. The placement's spec.strategy.timeout counts from this time.
                format: date-time
                type: string
              running:
                description: "Extension: what the cluster runs. Unset if it has applied no version that the hub knows."
                properties:
                  earlier:
                    description: The versions that it replaces, while their Pods may still run. Oldest first.
                    items:
                      properties:
                        imageSet:
                          description: The ID of its images in the placement's status.versions. Unset if they are unknown.
                          type: string
                        index:
                          description: Number of the version.
                          minimum: 0
                          type: integer
                        started:
                          description: Whether it had started before it was replaced.
                          type: boolean
                      required:
                      - index
                      type: object
                    type: array
                  imageSet:
                    description: The ID of its images in the placement's status.versions. Unset if they are unknown.
                    type: string
                  index:
                    description: Number of the version.
                    minimum: 0
                    type: integer
                  since:
                    description: When the cluster got this version and these images. Unset if that is unknown.
                    format: date-time
                    type: string
                  started:
                    description: Whether its workloads have been available with these images.
                    type: boolean
                required:
                - index
                type: object
              scaledToZero:
                description: "Extension: whether an available object is scaled to zero."
                type: boolean
              state:
                description: "Extension: the state of the cluster. The hub decides by this field, and the conditions show it."
                properties:
                  appliedSince:
                    description: Since when all objects have been applied.
                    format: date-time
                    type: string
                  awaitsStatusSince:
                    description: Since when the hub has waited for the first status of a custom resource. Unset after the wait.
                    format: date-time
                    type: string
                  failedRule:
                    description: Set while a health rule says that an object has failed.
                    properties:
                      isFinal:
                        description: Whether the rule has failedIsFinal.
                        type: boolean
                      since:
                        description: Since when a rule has reported a failure.
                        format: date-time
                        type: string
                    required:
                    - since
                    type: object
                  failing:
                    description: Set while an object fails on the cluster.
                    properties:
                      cause:
                        description: The cause, such as CrashLoop.
                        type: string
                      since:
                        description: Since when an object has been failing, for any cause.
                        format: date-time
                        type: string
                    required:
                    - cause
                    - since
                    type: object
                  foreign:
                    description: A copy that a binding has not delivered.
                    enum:
                    - Found
                    - UnknownVersion
                    - OtherPlacement
                    type: string
                  hasOutdatedPods:
                    description: Whether the update strategy of a workload keeps Pods of an earlier version.
                    type: boolean
                  hook:
                    description: Set while a hook of the version has not succeeded.
                    properties:
                      failed:
                        description: Whether it has failed. Otherwise it is running.
                        type: boolean
                      since:
                        description: Since when the version has waited for its hooks.
                        format: date-time
                        type: string
                    required:
                    - since
                    type: object
                  isPruning:
                    description: Whether objects that are no longer placed are still to be deleted.
                    type: boolean
                  lacksStatus:
                    description: Whether that resource is known to have no status. KubeFleet's agent doesn't say.
                    type: boolean
                  observedGeneration:
                    description: Generation of the binding that this state describes.
                    format: int64
                    type: integer
                  progress:
                    description: How far the cluster is with the binding's version.
                    enum:
                    - Unknown
                    - Waiting
                    - OverrideFailed
                    - SyncFailed
                    - Removing
                    - Applying
                    - ApplyFailed
                    - Applied
                    - Available
                    - Untracked
                    - Comparing
                    - CompareFailed
                    - Compared
                    type: string
                  reportedSince:
                    description: When the hub first reported on a version for this cluster.
                    format: date-time
                    type: string
                  runs:
                    description: What the cluster runs. While the binding's version is not sent, this describes the previous one.
                    enum:
                    - Unknown
                    - Unproven
                    - Available
                    type: string
                  servingSince:
                    description: Since when the version has been available, except for new counts and for moments with at least half of its Pods.
                    format: date-time
                    type: string
                  shortSince:
                    description: Since when some replicas in observedReplicas have not been available.
                    format: date-time
                    type: string
                  since:
                    description: When the cluster came to the current step, or finished the last one.
                    format: date-time
                    type: string
                  timedOut:
                    description: Whether the cluster was reachable, and has taken longer than the placement's spec.strategy.timeout.
                    type: boolean
                  usesRules:
                    description: Whether this state depends on the health rules of a class.
                    type: boolean
                  wasAvailable:
                    description: Whether the version has been available, although it is not now.
                    type: boolean
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: false
    subresources:
      status: {}
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="WorkSynchronized")].status
      name: WorkSynchronized
      type: string
    - jsonPath: .status.conditions[?(@.type=="Applied")].status
      name: ResourcesApplied
      type: string
    - jsonPath: .status.conditions[?(@.type=="Available")].status
      name: ResourceAvailable
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: ClusterResourceBinding records which version of a placement one cluster runs, and its status there.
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
              applyStrategy:
                description: How to apply manifests on the cluster.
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
              clusterDecision:
                description: Why the scheduler chose the cluster.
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
              clusterResourceOverrideSnapshots:
                description: ClusterResourceOverride snapshots in effect, sorted.
                items:
                  type: string
                type: array
              resourceOverrideSnapshots:
                description: ResourceOverride snapshots in effect, sorted.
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
                description: Name of the resource snapshot with the version that the cluster runs. Empty until the first rollout.
                type: string
              schedulingPolicySnapshotName:
                description: Policy snapshot that chose the cluster.
                type: string
              state:
                description: Lifecycle state of the binding.
                type: string
              targetCluster:
                description: Name of the member cluster.
                type: string
            required:
            - clusterDecision
            - resourceSnapshotName
            - schedulingPolicySnapshotName
            - state
            - targetCluster
            type: object
          status:
            description: Observed state. Status of the placement on the cluster. Only the delivery controller writes it.
            properties:
              conditions:
                description: RolloutStarted, Overridden, WorkSynchronized, Applied, Available, DiffReported.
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
              down:
                description: "Extension: whether the workloads are known to want Pods, and to have none available."
                type: boolean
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
              failures:
                description: "Extension: which objects have failed with this version, and which before it. Unset if all are available."
                properties:
                  objects:
                    description: The objects that are not applied or not available.
                    items:
                      properties:
                        content:
                          description: Start of the digest of the object's content, after overrides.
                          type: string
                        old:
                          description: It had already failed with this content under the previous version.
                          type: boolean
                        waitingSince:
                          description: Since when the object has not been available. Unset if it is refused, or has failed.
                          format: date-time
                          type: string
                      required:
                      - content
                      type: object
                    maxItems: 100
                    type: array
                  onlyOldSince:
                    description: Since when only objects that had failed before are not available.
                    format: date-time
                    type: string
                  version:
                    description: Start of the digest of the version that the cluster has last reported on.
                    type: string
                required:
                - objects
                - version
                type: object
              keptVersion:
                description: |-
                  Extension: the unknown version that the cluster keeps, as the cluster records it. Present while state.foreign
                  is set.
                type: string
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
              observedDigest:
                description: "Extension: digest (hex SHA-256) of the desired state that this status describes."
                type: string
              observedReplicas:
                description: "Extension: the replicas on the cluster. The condition ReplicasAvailable summarizes them."
                properties:
                  divided:
                    description: The divided workloads. Those with a problem come first.
                    items:
                      properties:
                        available:
                          description: How many replicas are available. Unset if that is unknown.
                          minimum: 0
                          type: integer
                        conflict:
                          description: What competes with a cluster's share.
                          enum:
                          - Earlier
                          - Autoscaler
                          - Override
                          type: string
                        key:
                          description: The workload, as KIND.GROUP/NAMESPACE/NAME.
                          type: string
                        replicas:
                          description: The count in the cluster's object.
                          minimum: 0
                          type: integer
                        steady:
                          description: "While containers keep restarting: the fewest replicas that were available since they began."
                          minimum: 0
                          type: integer
                        unschedulable:
                          description: A Pod has found no node since all replicas were last available.
                          type: boolean
                      required:
                      - key
                      - replicas
                      type: object
                    maxItems: 1000
                    type: array
                  undividedServing:
                    description: Whether any undivided workload has an available Pod. Unset if all of them are available.
                    type: boolean
                type: object
              observedResourceSnapshotName:
                description: "Extension: name of the resource snapshot with the version that the cluster has applied, in whole or in part."
                type: string
              processingDigest:
                description: "Extension: digest (hex SHA-256) of the desired state that processingSince refers to."
                type: string
              processingSince:
                description: |-
                  Extension: time since which the cluster has not been ready in its desired state. Unset if the cluster is ready
                  or has no desired state. The placement's spec.strategy.timeout counts from this time.
                format: date-time
                type: string
              running:
                description: "Extension: what the cluster runs. Unset if it has applied no version that the hub knows."
                properties:
                  earlier:
                    description: The versions that it replaces, while their Pods may still run. Oldest first.
                    items:
                      properties:
                        imageSet:
                          description: The ID of its images in the placement's status.versions. Unset if they are unknown.
                          type: string
                        index:
                          description: Number of the version.
                          minimum: 0
                          type: integer
                        started:
                          description: Whether it had started before it was replaced.
                          type: boolean
                      required:
                      - index
                      type: object
                    type: array
                  imageSet:
                    description: The ID of its images in the placement's status.versions. Unset if they are unknown.
                    type: string
                  index:
                    description: Number of the version.
                    minimum: 0
                    type: integer
                  since:
                    description: When the cluster got this version and these images. Unset if that is unknown.
                    format: date-time
                    type: string
                  started:
                    description: Whether its workloads have been available with these images.
                    type: boolean
                required:
                - index
                type: object
              scaledToZero:
                description: "Extension: whether an available object is scaled to zero."
                type: boolean
              state:
                description: "Extension: the state of the cluster. The hub decides by this field, and the conditions show it."
                properties:
                  appliedSince:
                    description: Since when all objects have been applied.
                    format: date-time
                    type: string
                  awaitsStatusSince:
                    description: Since when the hub has waited for the first status of a custom resource. Unset after the wait.
                    format: date-time
                    type: string
                  failedRule:
                    description: Set while a health rule says that an object has failed.
                    properties:
                      isFinal:
                        description: Whether the rule has failedIsFinal.
                        type: boolean
                      since:
                        description: Since when a rule has reported a failure.
                        format: date-time
                        type: string
                    required:
                    - since
                    type: object
                  failing:
                    description: Set while an object fails on the cluster.
                    properties:
                      cause:
                        description: The cause, such as CrashLoop.
                        type: string
                      since:
                        description: Since when an object has been failing, for any cause.
                        format: date-time
                        type: string
                    required:
                    - cause
                    - since
                    type: object
                  foreign:
                    description: A copy that a binding has not delivered.
                    enum:
                    - Found
                    - UnknownVersion
                    - OtherPlacement
                    type: string
                  hasOutdatedPods:
                    description: Whether the update strategy of a workload keeps Pods of an earlier version.
                    type: boolean
                  hook:
                    description: Set while a hook of the version has not succeeded.
                    properties:
                      failed:
                        description: Whether it has failed. Otherwise it is running.
                        type: boolean
                      since:
                        description: Since when the version has waited for its hooks.
                        format: date-time
                        type: string
                    required:
                    - since
                    type: object
                  isPruning:
                    description: Whether objects that are no longer placed are still to be deleted.
                    type: boolean
                  lacksStatus:
                    description: Whether that resource is known to have no status. KubeFleet's agent doesn't say.
                    type: boolean
                  observedGeneration:
                    description: Generation of the binding that this state describes.
                    format: int64
                    type: integer
                  progress:
                    description: How far the cluster is with the binding's version.
                    enum:
                    - Unknown
                    - Waiting
                    - OverrideFailed
                    - SyncFailed
                    - Removing
                    - Applying
                    - ApplyFailed
                    - Applied
                    - Available
                    - Untracked
                    - Comparing
                    - CompareFailed
                    - Compared
                    type: string
                  reportedSince:
                    description: When the hub first reported on a version for this cluster.
                    format: date-time
                    type: string
                  runs:
                    description: What the cluster runs. While the binding's version is not sent, this describes the previous one.
                    enum:
                    - Unknown
                    - Unproven
                    - Available
                    type: string
                  servingSince:
                    description: Since when the version has been available, except for new counts and for moments with at least half of its Pods.
                    format: date-time
                    type: string
                  shortSince:
                    description: Since when some replicas in observedReplicas have not been available.
                    format: date-time
                    type: string
                  since:
                    description: When the cluster came to the current step, or finished the last one.
                    format: date-time
                    type: string
                  timedOut:
                    description: Whether the cluster was reachable, and has taken longer than the placement's spec.strategy.timeout.
                    type: boolean
                  usesRules:
                    description: Whether this state depends on the health rules of a class.
                    type: boolean
                  wasAvailable:
                    description: Whether the version has been available, although it is not now.
                    type: boolean
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
