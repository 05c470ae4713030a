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
                      description: 'Extension: digest of the manifest as last applied (hex SHA-256).'
                      type: string
                    generation:
                      description: 'Extension: generation on the member after Windlass last applied the object.'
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
                      description: 'Extension: the first eight characters of the UID of the source object on the hub.'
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
              digest:
                description: 'Extension: digest of the desired state that was applied in full (hex SHA-256).'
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
                      description: 'Extension: digest of the manifest as last applied (hex SHA-256).'
                      type: string
                    generation:
                      description: 'Extension: generation on the member after Windlass last applied the object.'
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
                      description: 'Extension: the first eight characters of the UID of the source object on the hub.'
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
              digest:
                description: 'Extension: digest of the desired state that was applied in full (hex SHA-256).'
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
