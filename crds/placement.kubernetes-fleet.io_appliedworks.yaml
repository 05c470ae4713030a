apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: appliedworks.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: AppliedWork
    listKind: AppliedWorkList
    plural: appliedworks
    singular: appliedwork
  scope: Cluster
  versions:
  - name: v1
    schema:
      openAPIV3Schema:
        description: AppliedWork owns the objects that a placement put on this cluster.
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
              workName:
                description: Name of the Work.
                type: string
              workNamespace:
                description: Namespace of the Work on the hub.
                type: string
            required:
            - workName
            - workNamespace
            type: object
          status:
            description: Observed state. Inventory of applied objects.
            properties:
              appliedResources:
                description: Every object that was, or is about to be, applied.
                items:
                  description: One object in the inventory.
                  properties:
                    digest:
                      description: "Extension: digest of the manifest as last applied (hex SHA-256)."
                      type: string
                    generation:
                      description: "Extension: generation on the member after Windlass last applied the object."
                      format: int64
                      type: integer
                    group:
                      description: API group.
                      type: string
                    kind:
                      description: Kind.
                      type: string
                    managesFields:
                      description: |-
                        Extension: whether other field managers have released the manifest's fields. Applies to objects that Windlass
                        took over.
                      type: boolean
                    name:
                      description: Name.
                      type: string
                    namespace:
                      description: Namespace.
                      type: string
                    ordinal:
                      description: Position among the manifests.
                      type: integer
                    origin:
                      description: Whether Windlass created the object or took it over.
                      enum:
                      - Created
                      - Adopted
                      type: string
                    resource:
                      description: Plural name of the kind.
                      type: string
                    sourceUID:
                      description: "Extension: the first eight characters of the UID of the source object on the hub."
                      type: string
                    uid:
                      description: UID on the member. Unset until applied.
                      type: string
                    version:
                      description: API version.
                      type: string
                  required:
                  - ordinal
                  type: object
                type: array
              appliedVersion:
                description: "Extension: the version on the cluster. It is recorded before the first object changes."
                properties:
                  digest:
                    description: Digest of the desired state (hex SHA-256). Unset until everything is applied.
                    type: string
                  replicaCounts:
                    description: Identifies the cluster's counts of divided replicas.
                    properties:
                      contentDigest:
                        description: Short digest of the objects and the apply strategy.
                        type: string
                      digest:
                        description: Short digest of the counts.
                        type: string
                      serial:
                        description: Serial number of the binding's counts.
                        minimum: 0
                        type: integer
                    required:
                    - contentDigest
                    - digest
                    - serial
                    type: object
                  revision:
                    description: The objects on the hub that the version comes from.
                    properties:
                      bindingGeneration:
                        description: Generation of the binding.
                        format: int64
                        type: integer
                      bindingUID:
                        description: The first eight characters of the binding's UID.
                        type: string
                      hash:
                        description: The first eight digits of the version's hash.
                        type: string
                      index:
                        description: Number of the version.
                        minimum: 0
                        type: integer
                      placementUID:
                        description: UID of the placement.
                        type: string
                    required:
                    - bindingGeneration
                    - bindingUID
                    - hash
                    - index
                    - placementUID
                    type: object
                  takingOver:
                    description: The placement has not finished taking over the objects of another one.
                    type: boolean
                type: object
              digest:
                description: |-
                  Extension: the values of appliedVersion, joined with slashes. Statuses and messages name the version
                  by this text.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: false
    subresources:
      status: {}
  - name: v1beta1
    schema:
      openAPIV3Schema:
        description: AppliedWork owns the objects that a placement put on this cluster.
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
              workName:
                description: Name of the Work.
                type: string
              workNamespace:
                description: Namespace of the Work on the hub.
                type: string
            required:
            - workName
            - workNamespace
            type: object
          status:
            description: Observed state. Inventory of applied objects.
            properties:
              appliedResources:
                description: Every object that was, or is about to be, applied.
                items:
                  description: One object in the inventory.
                  properties:
                    digest:
                      description: "Extension: digest of the manifest as last applied (hex SHA-256)."
                      type: string
                    generation:
                      description: "Extension: generation on the member after Windlass last applied the object."
                      format: int64
                      type: integer
                    group:
                      description: API group.
                      type: string
                    kind:
                      description: Kind.
                      type: string
                    managesFields:
                      description: |-
                        Extension: whether other field managers have released the manifest's fields. Applies to objects that Windlass
                        took over.
                      type: boolean
                    name:
                      description: Name.
                      type: string
                    namespace:
                      description: Namespace.
                      type: string
                    ordinal:
                      description: Position among the manifests.
                      type: integer
                    origin:
                      description: Whether Windlass created the object or took it over.
                      enum:
                      - Created
                      - Adopted
                      type: string
                    resource:
                      description: Plural name of the kind.
                      type: string
                    sourceUID:
                      description: "Extension: the first eight characters of the UID of the source object on the hub."
                      type: string
                    uid:
                      description: UID on the member. Unset until applied.
                      type: string
                    version:
                      description: API version.
                      type: string
                  required:
                  - ordinal
                  type: object
                type: array
              appliedVersion:
                description: "Extension: the version on the cluster. It is recorded before the first object changes."
                properties:
                  digest:
                    description: Digest of the desired state (hex SHA-256). Unset until everything is applied.
                    type: string
                  replicaCounts:
                    description: Identifies the cluster's counts of divided replicas.
                    properties:
                      contentDigest:
                        description: Short digest of the objects and the apply strategy.
                        type: string
                      digest:
                        description: Short digest of the counts.
                        type: string
                      serial:
                        description: Serial number of the binding's counts.
                        minimum: 0
                        type: integer
                    required:
                    - contentDigest
                    - digest
                    - serial
                    type: object
                  revision:
                    description: The objects on the hub that the version comes from.
                    properties:
                      bindingGeneration:
                        description: Generation of the binding.
                        format: int64
                        type: integer
                      bindingUID:
                        description: The first eight characters of the binding's UID.
                        type: string
                      hash:
                        description: The first eight digits of the version's hash.
                        type: string
                      index:
                        description: Number of the version.
                        minimum: 0
                        type: integer
                      placementUID:
                        description: UID of the placement.
                        type: string
                    required:
                    - bindingGeneration
                    - bindingUID
                    - hash
                    - index
                    - placementUID
                    type: object
                  takingOver:
                    description: The placement has not finished taking over the objects of another one.
                    type: boolean
                type: object
              digest:
                description: |-
                  Extension: the values of appliedVersion, joined with slashes. Statuses and messages name the version
                  by this text.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
