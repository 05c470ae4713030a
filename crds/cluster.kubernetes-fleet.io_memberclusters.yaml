apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: memberclusters.cluster.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: cluster.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-cluster
    kind: MemberCluster
    listKind: MemberClusterList
    plural: memberclusters
    shortNames:
    - cluster
    singular: membercluster
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Joined")].status
      name: Joined
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.agentStatus[?(@.type=="MemberAgent")].lastReceivedHeartbeat
      name: Member-Agent-Last-Seen
      type: date
    - jsonPath: .status.properties.kubernetes-fleet\.io/node-count.value
      name: Node-Count
      type: string
    - jsonPath: .status.resourceUsage.available.cpu
      name: Available-CPU
      type: string
    - jsonPath: .status.resourceUsage.available.memory
      name: Available-Memory
      type: string
    - jsonPath: .status.resourceUsage.allocatable.cpu
      name: Allocatable-CPU
      priority: 1
      type: string
    - jsonPath: .status.resourceUsage.allocatable.memory
      name: Allocatable-Memory
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Healthy")].status
      name: Healthy
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: MemberCluster is a cluster that has joined the fleet or will join it.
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
              deleteOptions:
                description: Options for the deletion of the cluster.
                properties:
                  validationMode:
                    default: Strict
                    description: Accepted for compatibility with KubeFleet. Windlass ignores it.
                    enum:
                    - Skip
                    - Strict
                    type: string
                type: object
              heartbeatPeriodSeconds:
                default: 60
                description: How often the member reports, in seconds.
                format: int32
                maximum: 600
                minimum: 1
                type: integer
              identity:
                description: Identity that the member's agent uses to access the hub.
                properties:
                  apiGroup:
                    description: API group of the subject.
                    type: string
                  kind:
                    description: "`User`, `Group` or `ServiceAccount`."
                    type: string
                  name:
                    description: Name of the subject.
                    type: string
                  namespace:
                    description: Namespace of a ServiceAccount.
                    type: string
                required:
                - kind
                - name
                type: object
                x-kubernetes-map-type: atomic
              taints:
                description: Taints that keep placements off the cluster.
                items:
                  description: A taint repels placements that don't tolerate it.
                  properties:
                    effect:
                      description: Effect of the taint.
                      enum:
                      - NoSchedule
                      type: string
                    key:
                      description: Key of the taint.
                      maxLength: 317
                      type: string
                    value:
                      description: Value of the taint.
                      maxLength: 63
                      type: string
                  required:
                  - effect
                  - key
                  type: object
                  x-kubernetes-validations:
                  - message: "taint key must be a qualified name: at most 63 letters, digits, '-', '_' and '.', with an optional DNS prefix and '/'"
                    rule: self.key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self.key.indexOf('/') <= 253
                  - message: "taint value must be a label value: at most 63 letters, digits, '-', '_' and '.'"
                    rule: "!has(self.value) || self.value.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')"
                maxItems: 100
                type: array
                x-kubernetes-validations:
                - message: taints must not contain duplicates
                  rule: self.all(x, self.exists_one(y, x == y))
            required:
            - identity
            type: object
          status:
            description: Observed state. Latest information about the member cluster.
            properties:
              agentStatus:
                description: One entry per agent.
                items:
                  description: Status that one agent reported.
                  properties:
                    conditions:
                      description: Joined, Healthy.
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
                    lastReceivedHeartbeat:
                      description: Time of the last heartbeat from the member.
                      format: date-time
                      type: string
                    protocol:
                      description: "Extension: the protocol of Windlass's agent. If the hub has another one, the cluster is paused."
                      format: int32
                      type: integer
                    type:
                      description: Type of the agent, such as `MemberAgent`.
                      type: string
                  required:
                  - type
                  type: object
                type: array
              conditions:
                description: ReadyToJoin, Joined, Healthy and more.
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
              leftData:
                description: "Extension: the data that apps have left on the cluster, for at most 200 apps."
                items:
                  description: The data that one app has left on a cluster.
                  properties:
                    count:
                      description: How many claims, volumes and other objects with data are left.
                      format: int32
                      type: integer
                    objects:
                      description: The first 20 of them, such as `PersistentVolumeClaim shop/data`.
                      items:
                        type: string
                      type: array
                    placement:
                      description: The app's placement, as `NAME` or `NAMESPACE/NAME`. It may no longer exist.
                      type: string
                  required:
                  - count
                  - objects
                  - placement
                  type: object
                type: array
              namespaces:
                additionalProperties:
                  type: string
                description: Namespaces on the member, with the AppliedWork that owns each (empty when none does).
                type: object
              properties:
                additionalProperties:
                  description: Value of a property.
                  properties:
                    observationTime:
                      description: When the value was observed.
                      format: date-time
                      type: string
                    value:
                      description: Value of the property. Must be a quantity if selectors use it.
                      type: string
                  required:
                  - observationTime
                  - value
                  type: object
                description: Properties by name, such as `kubernetes-fleet.io/node-count`.
                type: object
              resourceUsage:
                description: Resource capacity and usage.
                properties:
                  allocatable:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: Resources that pods may use.
                    type: object
                  available:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: Resources that pods have not requested.
                    type: object
                  capacity:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: Total capacity of all nodes.
                    type: object
                  observationTime:
                    description: When the usage was observed.
                    format: date-time
                    type: string
                type: object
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
    - jsonPath: .status.conditions[?(@.type=="Joined")].status
      name: Joined
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.agentStatus[?(@.type=="MemberAgent")].lastReceivedHeartbeat
      name: Member-Agent-Last-Seen
      type: date
    - jsonPath: .status.properties.kubernetes-fleet\.io/node-count.value
      name: Node-Count
      type: string
    - jsonPath: .status.resourceUsage.available.cpu
      name: Available-CPU
      type: string
    - jsonPath: .status.resourceUsage.available.memory
      name: Available-Memory
      type: string
    - jsonPath: .status.resourceUsage.allocatable.cpu
      name: Allocatable-CPU
      priority: 1
      type: string
    - jsonPath: .status.resourceUsage.allocatable.memory
      name: Allocatable-Memory
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Healthy")].status
      name: Healthy
      type: string
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: MemberCluster is a cluster that has joined the fleet or will join it.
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
              deleteOptions:
                description: Options for the deletion of the cluster.
                properties:
                  validationMode:
                    default: Strict
                    description: Accepted for compatibility with KubeFleet. Windlass ignores it.
                    enum:
                    - Skip
                    - Strict
                    type: string
                type: object
              heartbeatPeriodSeconds:
                default: 60
                description: How often the member reports, in seconds.
                format: int32
                maximum: 600
                minimum: 1
                type: integer
              identity:
                description: Identity that the member's agent uses to access the hub.
                properties:
                  apiGroup:
                    description: API group of the subject.
                    type: string
                  kind:
                    description: "`User`, `Group` or `ServiceAccount`."
                    type: string
                  name:
                    description: Name of the subject.
                    type: string
                  namespace:
                    description: Namespace of a ServiceAccount.
                    type: string
                required:
                - kind
                - name
                type: object
                x-kubernetes-map-type: atomic
              taints:
                description: Taints that keep placements off the cluster.
                items:
                  description: A taint repels placements that don't tolerate it.
                  properties:
                    effect:
                      description: Effect of the taint.
                      enum:
                      - NoSchedule
                      type: string
                    key:
                      description: Key of the taint.
                      maxLength: 317
                      type: string
                    value:
                      description: Value of the taint.
                      maxLength: 63
                      type: string
                  required:
                  - effect
                  - key
                  type: object
                  x-kubernetes-validations:
                  - message: "taint key must be a qualified name: at most 63 letters, digits, '-', '_' and '.', with an optional DNS prefix and '/'"
                    rule: self.key.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self.key.indexOf('/') <= 253
                  - message: "taint value must be a label value: at most 63 letters, digits, '-', '_' and '.'"
                    rule: "!has(self.value) || self.value.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$')"
                maxItems: 100
                type: array
                x-kubernetes-validations:
                - message: taints must not contain duplicates
                  rule: self.all(x, self.exists_one(y, x == y))
            required:
            - identity
            type: object
          status:
            description: Observed state. Latest information about the member cluster.
            properties:
              agentStatus:
                description: One entry per agent.
                items:
                  description: Status that one agent reported.
                  properties:
                    conditions:
                      description: Joined, Healthy.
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
                    lastReceivedHeartbeat:
                      description: Time of the last heartbeat from the member.
                      format: date-time
                      type: string
                    protocol:
                      description: "Extension: the protocol of Windlass's agent. If the hub has another one, the cluster is paused."
                      format: int32
                      type: integer
                    type:
                      description: Type of the agent, such as `MemberAgent`.
                      type: string
                  required:
                  - type
                  type: object
                type: array
              conditions:
                description: ReadyToJoin, Joined, Healthy and more.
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
              leftData:
                description: "Extension: the data that apps have left on the cluster, for at most 200 apps."
                items:
                  description: The data that one app has left on a cluster.
                  properties:
                    count:
                      description: How many claims, volumes and other objects with data are left.
                      format: int32
                      type: integer
                    objects:
                      description: The first 20 of them, such as `PersistentVolumeClaim shop/data`.
                      items:
                        type: string
                      type: array
                    placement:
                      description: The app's placement, as `NAME` or `NAMESPACE/NAME`. It may no longer exist.
                      type: string
                  required:
                  - count
                  - objects
                  - placement
                  type: object
                type: array
              namespaces:
                additionalProperties:
                  type: string
                description: Namespaces on the member, with the AppliedWork that owns each (empty when none does).
                type: object
              properties:
                additionalProperties:
                  description: Value of a property.
                  properties:
                    observationTime:
                      description: When the value was observed.
                      format: date-time
                      type: string
                    value:
                      description: Value of the property. Must be a quantity if selectors use it.
                      type: string
                  required:
                  - observationTime
                  - value
                  type: object
                description: Properties by name, such as `kubernetes-fleet.io/node-count`.
                type: object
              resourceUsage:
                description: Resource capacity and usage.
                properties:
                  allocatable:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: Resources that pods may use.
                    type: object
                  available:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: Resources that pods have not requested.
                    type: object
                  capacity:
                    additionalProperties:
                      anyOf:
                      - type: integer
                      - type: string
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                    description: Total capacity of all nodes.
                    type: object
                  observationTime:
                    description: When the usage was observed.
                    format: date-time
                    type: string
                type: object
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
