apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusterresourceplacementstatuses.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: ClusterResourcePlacementStatus
    listKind: ClusterResourcePlacementStatusList
    plural: clusterresourceplacementstatuses
    shortNames:
    - crps
    singular: clusterresourceplacementstatus
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .sourceStatus.observedResourceIndex
      name: Resource-Index
      type: string
    - jsonPath: .lastUpdatedTime
      name: Last-Updated
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1
    schema:
      openAPIV3Schema:
        description: ClusterResourcePlacementStatus is a copy of a placement's status in the namespace that it selects.
        properties:
          apiVersion:
            description: APIVersion defines the versioned schema of this representation of an object.
            type: string
          kind:
            description: Kind is a string value representing the REST resource this object represents.
            type: string
          lastUpdatedTime:
            description: When the status was copied.
            format: date-time
            type: string
          metadata:
            type: object
          sourceStatus:
            description: The placement's status when it was copied, without its StatusSynced condition.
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
        - lastUpdatedTime
        - sourceStatus
        type: object
    served: true
    storage: false
  - additionalPrinterColumns:
    - jsonPath: .sourceStatus.observedResourceIndex
      name: Resource-Index
      type: string
    - jsonPath: .lastUpdatedTime
      name: Last-Updated
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: ClusterResourcePlacementStatus is a copy of a placement's status in the namespace that it selects.
        properties:
          apiVersion:
            description: APIVersion defines the versioned schema of this representation of an object.
            type: string
          kind:
            description: Kind is a string value representing the REST resource this object represents.
            type: string
          lastUpdatedTime:
            description: When the status was copied.
            format: date-time
            type: string
          metadata:
            type: object
          sourceStatus:
            description: The placement's status when it was copied, without its StatusSynced condition.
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
        - lastUpdatedTime
        - sourceStatus
        type: object
    served: true
    storage: true
