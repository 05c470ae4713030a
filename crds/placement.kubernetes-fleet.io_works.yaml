apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: works.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: Work
    listKind: WorkList
    plural: works
    singular: work
  scope: Namespaced
  versions:
  - name: v1
    schema:
      openAPIV3Schema:
        description: Work holds some or all of the manifests of one placement for one cluster.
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
                description: How to apply the objects.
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
              reportBackStrategy:
                description: Whether to mirror the status of the objects to the hub.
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
              workload:
                description: The objects to apply.
                properties:
                  manifests:
                    description: Complete objects. Their order defines their ordinals.
                    items:
                      type: object
                      x-kubernetes-embedded-resource: true
                      x-kubernetes-preserve-unknown-fields: true
                    type: array
                type: object
            type: object
          status:
            description: Observed state. Only the agent writes the status of a Work.
            properties:
              conditions:
                description: Applied, Available, DiffReported, StatusTrimmed.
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
              manifestConditions:
                description: One entry per object.
                items:
                  description: Status of one object.
                  properties:
                    backReportedStatus:
                      description: Mirrored status of the object.
                      properties:
                        observationTime:
                          description: When the status was observed.
                          format: date-time
                          type: string
                        observedStatus:
                          description: apiVersion, kind and status of the object.
                          type: object
                          x-kubernetes-embedded-resource: true
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - observationTime
                      type: object
                    conditions:
                      description: Applied, Available, DiffReported.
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
                    diffDetails:
                      description: How the member's object differs.
                      properties:
                        firstDiffedObservedTime:
                          description: When the difference was first seen.
                          format: date-time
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
                        observedInMemberClusterGeneration:
                          description: Generation of the member's object. Unset when it does not exist.
                          format: int64
                          type: integer
                      required:
                      - firstDiffedObservedTime
                      - observationTime
                      type: object
                    driftDetails:
                      description: Changes made to the object on the member.
                      properties:
                        firstDriftedObservedTime:
                          description: When the drift was first seen.
                          format: date-time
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
                        observedInMemberClusterGeneration:
                          description: Generation of the member's object.
                          format: int64
                          type: integer
                      required:
                      - firstDriftedObservedTime
                      - observationTime
                      - observedInMemberClusterGeneration
                      type: object
                    identifier:
                      description: Identifies the object.
                      properties:
                        group:
                          description: API group.
                          type: string
                        kind:
                          description: Kind.
                          type: string
                        name:
                          description: Name.
                          type: string
                        namespace:
                          description: Namespace.
                          type: string
                        ordinal:
                          description: Position among the manifests.
                          type: integer
                        resource:
                          description: Plural name of the kind.
                          type: string
                        version:
                          description: API version.
                          type: string
                      required:
                      - ordinal
                      type: object
                  required:
                  - conditions
                  - identifier
                  type: object
                type: array
              report:
                description: The Windlass agent's report on the whole placement, as JSON. Only the placement's first Work has it.
                type: string
            required:
            - conditions
            type: object
        type: object
    served: true
    storage: false
    subresources:
      status: {}
  - name: v1beta1
    schema:
      openAPIV3Schema:
        description: Work holds some or all of the manifests of one placement for one cluster.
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
                description: How to apply the objects.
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
              reportBackStrategy:
                description: Whether to mirror the status of the objects to the hub.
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
              workload:
                description: The objects to apply.
                properties:
                  manifests:
                    description: Complete objects. Their order defines their ordinals.
                    items:
                      type: object
                      x-kubernetes-embedded-resource: true
                      x-kubernetes-preserve-unknown-fields: true
                    type: array
                type: object
            type: object
          status:
            description: Observed state. Only the agent writes the status of a Work.
            properties:
              conditions:
                description: Applied, Available, DiffReported, StatusTrimmed.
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
              manifestConditions:
                description: One entry per object.
                items:
                  description: Status of one object.
                  properties:
                    backReportedStatus:
                      description: Mirrored status of the object.
                      properties:
                        observationTime:
                          description: When the status was observed.
                          format: date-time
                          type: string
                        observedStatus:
                          description: apiVersion, kind and status of the object.
                          type: object
                          x-kubernetes-embedded-resource: true
                          x-kubernetes-preserve-unknown-fields: true
                      required:
                      - observationTime
                      type: object
                    conditions:
                      description: Applied, Available, DiffReported.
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
                    diffDetails:
                      description: How the member's object differs.
                      properties:
                        firstDiffedObservedTime:
                          description: When the difference was first seen.
                          format: date-time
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
                        observedInMemberClusterGeneration:
                          description: Generation of the member's object. Unset when it does not exist.
                          format: int64
                          type: integer
                      required:
                      - firstDiffedObservedTime
                      - observationTime
                      type: object
                    driftDetails:
                      description: Changes made to the object on the member.
                      properties:
                        firstDriftedObservedTime:
                          description: When the drift was first seen.
                          format: date-time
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
                        observedInMemberClusterGeneration:
                          description: Generation of the member's object.
                          format: int64
                          type: integer
                      required:
                      - firstDriftedObservedTime
                      - observationTime
                      - observedInMemberClusterGeneration
                      type: object
                    identifier:
                      description: Identifies the object.
                      properties:
                        group:
                          description: API group.
                          type: string
                        kind:
                          description: Kind.
                          type: string
                        name:
                          description: Name.
                          type: string
                        namespace:
                          description: Namespace.
                          type: string
                        ordinal:
                          description: Position among the manifests.
                          type: integer
                        resource:
                          description: Plural name of the kind.
                          type: string
                        version:
                          description: API version.
                          type: string
                      required:
                      - ordinal
                      type: object
                  required:
                  - conditions
                  - identifier
                  type: object
                type: array
              report:
                description: The Windlass agent's report on the whole placement, as JSON. Only the placement's first Work has it.
                type: string
            required:
            - conditions
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
