apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: addoncharts.addons.windlass.dev
spec:
  conversion:
    strategy: None
  group: addons.windlass.dev
  names:
    categories:
    - windlass
    kind: AddonChart
    listKind: AddonChartList
    plural: addoncharts
    singular: addonchart
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.repository
      name: Repository
      type: string
    - jsonPath: .spec.chart
      name: Chart
      type: string
    - jsonPath: .spec.latest
      name: Latest
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.description
      name: Description
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: AddonChart lists the versions of one chart in an AddonRepository. Only the hub writes it.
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
              chart:
                description: Name of the chart, as it appears in the repository.
                maxLength: 250
                type: string
              description:
                description: Description of the newest version, at most 500 characters.
                maxLength: 2048
                type: string
              latest:
                description: The newest version that is neither a prerelease nor deprecated. If there is none, this is the newest version.
                maxLength: 256
                type: string
              omittedVersions:
                description: |-
                  Number of versions that do not fit in the list. The hub first keeps the versions that Addons use, then the
                  newest.
                format: int32
                type: integer
              repository:
                description: Name of the AddonRepository.
                maxLength: 253
                type: string
              versions:
                description: Versions of the chart, sorted by semantic version, newest first.
                items:
                  description: One version of a chart.
                  properties:
                    appVersion:
                      description: Version of the application in the chart.
                      maxLength: 256
                      type: string
                    created:
                      description: Creation time that the repository reports.
                      format: date-time
                      type: string
                    deprecated:
                      description: Whether the repository marks this version as deprecated.
                      type: boolean
                    digest:
                      description: SHA-256 of the chart's archive (classic), or digest of its manifest with the prefix `sha256:` (OCI).
                      maxLength: 140
                      type: string
                    kubeVersion:
                      description: Kubernetes versions that the chart declares support for.
                      maxLength: 256
                      type: string
                    library:
                      description: Whether this is a library chart. You can't place a library chart by itself.
                      type: boolean
                    unavailable:
                      description: Why a listed version can't be placed.
                      enum:
                      - RemovedFromRepository
                      - UnsupportedMediaType
                      - ResolvePending
                      type: string
                    urls:
                      description: URLs of the archive, absolute or relative to the repository's URL. The hub uses the first one.
                      items:
                        maxLength: 2048
                        type: string
                      maxItems: 4
                      type: array
                    version:
                      description: The version, as it appears in the repository.
                      maxLength: 256
                      type: string
                  required:
                  - version
                  type: object
                maxItems: 2000
                type: array
            required:
            - chart
            - repository
            - versions
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
