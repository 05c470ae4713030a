apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clusterresourceenvelopes.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: ClusterResourceEnvelope
    listKind: ClusterResourceEnvelopeList
    plural: clusterresourceenvelopes
    singular: clusterresourceenvelope
  scope: Cluster
  versions:
  - name: v1beta1
    schema:
      openAPIV3Schema:
        description: ClusterResourceEnvelope carries cluster-scoped manifests that must not take effect on the hub.
        properties:
          apiVersion:
            description: APIVersion defines the versioned schema of this representation of an object.
            type: string
          data:
            additionalProperties:
              type: object
              x-kubernetes-preserve-unknown-fields: true
            description: The manifests. The keys are informational only.
            maxProperties: 50
            minProperties: 1
            type: object
          kind:
            description: Kind is a string value representing the REST resource this object represents.
            type: string
          metadata:
            type: object
        required:
        - data
        type: object
        x-kubernetes-validations:
        - message: metadata.name must be shorter than 64 characters
          rule: size(self.metadata.name) < 64
    served: true
    storage: true
