apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clustermetricchecks.placement.windlass.dev
spec:
  conversion:
    strategy: None
  group: placement.windlass.dev
  names:
    categories:
    - windlass
    kind: ClusterMetricCheck
    listKind: ClusterMetricCheckList
    plural: clustermetricchecks
    shortNames:
    - cmcheck
    singular: clustermetriccheck
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.runName
      name: Update-Run
      type: string
    - jsonPath: .spec.stageName
      name: Stage
      type: string
    - jsonPath: .spec.checkName
      name: Check
      type: string
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.message
      name: Message
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          ClusterMetricCheck records the measurements of one check of a PlacementClass, for one stage of a
          ClusterStagedUpdateRun. The hub creates it, and it is deleted with the run.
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
              checkName:
                description: Name of the check in the placement's class.
                maxLength: 63
                type: string
              dryRun:
                description: Whether the measurements have no effect on the run.
                type: boolean
              runName:
                description: Name of the update run.
                maxLength: 253
                type: string
              runUID:
                description: UID of the update run. The measurements don't count for another run of the same name.
                maxLength: 64
                type: string
              skippedBy:
                description: The user who skipped the check. If set, the run continues without it. `windlass run skip` sets it.
                maxLength: 512
                minLength: 1
                type: string
              stageName:
                description: Name of the stage whose clusters are measured.
                maxLength: 63
                type: string
            required:
            - checkName
            - runName
            - runUID
            - stageName
            type: object
          status:
            description: Observed state. Only the hub writes the measurements.
            properties:
              checkDigest:
                default: ""
                description: |-
                  Digest of the check's definition. If the definition changes, the counts restart. It ends with `-early` while
                  the stage has unfinished clusters. When they have finished, the count of passes restarts.
                type: string
              failures:
                default: 0
                description: Number of measurements that have failed.
                format: int32
                type: integer
              inconclusiveSince:
                description: Since when all measurements have had an error or no data.
                format: date-time
                type: string
              limits:
                default:
                  maxFailures: 0
                  passes: 0
                description: A copy of the check's limits, for users who can't read the class.
                properties:
                  max:
                    description: The highest value that passes.
                    type: string
                  maxFailures:
                    default: 0
                    description: Number of measurements that may fail.
                    format: int32
                    type: integer
                  min:
                    description: The lowest value that passes.
                    type: string
                  passes:
                    default: 0
                    description: Number of consecutive measurements that must pass.
                    format: int32
                    type: integer
                type: object
              measurements:
                description: The last 60 measurements, oldest first.
                items:
                  description: One measurement of all updated clusters of a stage.
                  properties:
                    cluster:
                      description: The cluster that decided the outcome, if the query has a variable of the cluster.
                      type: string
                    outcome:
                      description: How the measurement counts.
                      enum:
                      - Pass
                      - Fail
                      - NoData
                      - Error
                      type: string
                    time:
                      description: When the measurement ended.
                      format: date-time
                      type: string
                    value:
                      description: "The worst value of all series and clusters: a number, `+Inf` or `-Inf`."
                      type: string
                  required:
                  - outcome
                  - time
                  type: object
                maxItems: 60
                type: array
              message:
                default: ""
                description: The state in words. It never contains text from the server's answer.
                type: string
              nextMeasurementTime:
                description: When the next measurement is due. A pass no longer counts a few seconds after this time.
                format: date-time
                type: string
              passes:
                default: 0
                description: Number of consecutive measurements that have passed.
                format: int32
                type: integer
              phase:
                default: Measuring
                description: The state after the last measurement.
                enum:
                - Measuring
                - Passed
                - Failed
                - Skipped
                type: string
              query:
                description: The query that has decided the last measurement, as it was sent.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
