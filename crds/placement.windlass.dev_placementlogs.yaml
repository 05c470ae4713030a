apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: placementlogs.placement.windlass.dev
spec:
  conversion:
    strategy: None
  group: placement.windlass.dev
  names:
    categories:
    - windlass
    kind: PlacementLog
    listKind: PlacementLogList
    plural: placementlogs
    shortNames:
    - plog
    singular: placementlog
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.entries[-1:].message
      name: Last-Entry
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: PlacementLog records who has changed the ResourcePlacement of the same name, and what the hub has decided. Only the hub writes it.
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
              dropped:
                description: The older entries, for which there was no room.
                properties:
                  count:
                    description: Their number.
                    minimum: 0
                    type: integer
                  until:
                    description: The time of the newest one.
                    format: date-time
                    type: string
                required:
                - count
                - until
                type: object
              entries:
                description: The newest entries, oldest first.
                items:
                  properties:
                    action:
                      description: What happened, as one word, such as Placed, Approved or RolledBack.
                      type: string
                    automatic:
                      description: The hub has decided or observed it, so there is no user.
                      type: boolean
                    id:
                      description: Identifies the event, so that the hub records it once.
                      type: string
                    index:
                      description: Number of the version.
                      minimum: 0
                      type: integer
                    late:
                      description: The hub has not seen it happen, and nothing has recorded when it did. `time` is when the hub found it.
                      type: boolean
                    message:
                      description: What happened, as a sentence.
                      type: string
                    reason:
                      description: Why it happened.
                      type: string
                    run:
                      description: Name of the update run.
                      type: string
                    stage:
                      description: Name of the stage.
                      type: string
                    time:
                      description: When it happened.
                      format: date-time
                      type: string
                    user:
                      description: The user who did it, if the write had a name.
                      type: string
                    verified:
                      description: A guard rail was in force that compares that name with the writer's.
                      type: boolean
                    version:
                      description: The name of that version. Only an entry with the action Placed has all of it.
                      properties:
                        author:
                          description: Who wrote the change.
                          type: string
                        chartVersion:
                          description: The version of an Addon's chart.
                          type: string
                        link:
                          description: The HTTP or HTTPS address of the change.
                          type: string
                        message:
                          description: What the change is for, in one line.
                          type: string
                        revision:
                          description: The commit or tag that the version was made from.
                          type: string
                      type: object
                  required:
                  - action
                  - id
                  - message
                  - time
                  type: object
                type: array
              marks:
                additionalProperties:
                  properties:
                    object:
                      description: A digest of the UID of the object that had it.
                      type: string
                    value:
                      description: A digest of the value.
                      type: string
                    version:
                      description: That object's resource version at the time.
                      minimum: 0
                      type: integer
                  required:
                  - object
                  - value
                  - version
                  type: object
                description: "For the hub: the last recorded value of each decision that can change, such as a pause."
                type: object
              unusedSince:
                description: Since when the placement has not existed. The hub deletes the log 30 days later.
                format: date-time
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
