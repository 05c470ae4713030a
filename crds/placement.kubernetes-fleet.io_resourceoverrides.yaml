apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: resourceoverrides.placement.kubernetes-fleet.io
spec:
  conversion:
    strategy: None
  group: placement.kubernetes-fleet.io
  names:
    categories:
    - fleet
    - fleet-placement
    kind: ResourceOverride
    listKind: ResourceOverrideList
    plural: resourceoverrides
    singular: resourceoverride
  scope: Namespaced
  versions:
  - name: v1
    schema:
      openAPIV3Schema:
        description: ResourceOverride changes objects of its namespace on some clusters.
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
              placement:
                description: The placement that the override applies to. If unset, it applies to all placements.
                properties:
                  name:
                    description: Name of the placement.
                    type: string
                  scope:
                    default: Cluster
                    description: Scope of the placement, which determines its kind.
                    enum:
                    - Cluster
                    - Namespaced
                    type: string
                required:
                - name
                type: object
              policy:
                description: The changes to make, and the clusters to make them on.
                properties:
                  overrideRules:
                    description: Override rules. All rules that match a cluster apply in order, up to the first Delete rule.
                    items:
                      description: Changes for the clusters that a selector matches.
                      properties:
                        clusterSelector:
                          description: Selects clusters by label. If unset, it matches no clusters. An empty list of terms matches all clusters.
                          properties:
                            clusterSelectorTerms:
                              description: Selector terms. A cluster must match at least one.
                              items:
                                description: Selects clusters by labels and properties. A cluster must match all parts.
                                properties:
                                  labelSelector:
                                    description: Labels of the MemberCluster.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  propertySelector:
                                    description: Numeric requirements on cluster properties. Allowed only in required terms.
                                    properties:
                                      matchExpressions:
                                        description: The requirements. A cluster must meet all of them.
                                        items:
                                          description: A numeric requirement on one property.
                                          properties:
                                            name:
                                              description: Name of the property.
                                              type: string
                                            operator:
                                              description: One of `Gt`, `Ge`, `Eq`, `Ne`, `Lt`, `Le`.
                                              type: string
                                            values:
                                              description: Exactly one quantity.
                                              items:
                                                type: string
                                              maxItems: 1
                                              type: array
                                          required:
                                          - name
                                          - operator
                                          - values
                                          type: object
                                        type: array
                                    required:
                                    - matchExpressions
                                    type: object
                                  propertySorter:
                                    description: Ranks clusters by a property. Allowed only in preferred terms.
                                    properties:
                                      name:
                                        description: Name of the property.
                                        type: string
                                      sortOrder:
                                        description: "`Descending` favours large values, `Ascending` small ones."
                                        enum:
                                        - Descending
                                        - Ascending
                                        type: string
                                    required:
                                    - name
                                    - sortOrder
                                    type: object
                                type: object
                                x-kubernetes-validations:
                                - message: clusterSelectorTerms of an override need a labelSelector, and have neither propertySelector nor propertySorter
                                  rule: has(self.labelSelector) && !has(self.propertySelector) && !has(self.propertySorter)
                              maxItems: 10
                              type: array
                          required:
                          - clusterSelectorTerms
                          type: object
                        jsonPatchOverrides:
                          description: The patches, applied in order.
                          items:
                            description: One operation of a JSON patch (RFC 6902).
                            properties:
                              op:
                                description: The operation to perform.
                                enum:
                                - add
                                - remove
                                - replace
                                type: string
                              path:
                                description: JSON pointer of the field (RFC 6901).
                                type: string
                              value:
                                description: |-
                                  Value for the operation. Omit it for remove. The hub replaces variables such as `${MEMBER-CLUSTER-NAME}` in its
                                  strings.
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - op
                            - path
                            type: object
                            x-kubernetes-validations:
                            - message: path of a JSON patch must start with / and not end with it
                              rule: self.path.startsWith('/') && !self.path.endsWith('/')
                            - message: path of a JSON patch must not be in kind, apiVersion or status
                              rule: "!(self.path in ['/kind', '/apiVersion', '/status']) && !self.path.startsWith('/kind/') && !self.path.startsWith('/apiVersion/') && !self.path.startsWith('/status/')"
                            - message: path of a JSON patch in metadata must be in labels or annotations
                              rule: self.path != '/metadata' && (!self.path.startsWith('/metadata/') || self.path in ['/metadata/labels', '/metadata/annotations'] || self.path.startsWith('/metadata/labels/') || self.path.startsWith('/metadata/annotations/'))
                          maxItems: 20
                          minItems: 1
                          type: array
                        overrideType:
                          default: JSONPatch
                          description: How a rule changes an object.
                          enum:
                          - JSONPatch
                          - Delete
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: "overrideRules: a rule of type JSONPatch needs jsonPatchOverrides; a rule of type Delete must not have any"
                        rule: "has(self.overrideType) && self.overrideType == 'Delete' ? !has(self.jsonPatchOverrides) : has(self.jsonPatchOverrides)"
                    maxItems: 20
                    minItems: 1
                    type: array
                required:
                - overrideRules
                type: object
              resourceSelectors:
                description: Objects to override, in the override's own namespace.
                items:
                  description: Names an object in the override's namespace.
                  properties:
                    group:
                      description: API group. Empty means the core group.
                      type: string
                    kind:
                      description: Kind.
                      type: string
                    name:
                      description: Name.
                      type: string
                    version:
                      description: API version.
                      type: string
                  required:
                  - group
                  - kind
                  - name
                  - version
                  type: object
                  x-kubernetes-validations:
                  - message: "resourceSelectors: objects are overridden by name; give a name"
                    rule: self.name != ''
                maxItems: 20
                minItems: 1
                type: array
            required:
            - policy
            - resourceSelectors
            type: object
            x-kubernetes-validations:
            - message: placement is immutable
              rule: "has(oldSelf.placement) ? has(self.placement) && self.placement == oldSelf.placement : !has(self.placement)"
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: metadata.name must be shorter than 64 characters
          rule: size(self.metadata.name) < 64
    served: true
    storage: false
  - name: v1alpha1
    schema:
      openAPIV3Schema:
        description: ResourceOverride changes objects of its namespace on some clusters.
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
              placement:
                description: The placement that the override applies to. If unset, it applies to all placements.
                properties:
                  name:
                    description: Name of the placement.
                    type: string
                  scope:
                    default: Cluster
                    description: Scope of the placement, which determines its kind.
                    enum:
                    - Cluster
                    - Namespaced
                    type: string
                required:
                - name
                type: object
              policy:
                description: The changes to make, and the clusters to make them on.
                properties:
                  overrideRules:
                    description: Override rules. All rules that match a cluster apply in order, up to the first Delete rule.
                    items:
                      description: Changes for the clusters that a selector matches.
                      properties:
                        clusterSelector:
                          description: Selects clusters by label. If unset, it matches no clusters. An empty list of terms matches all clusters.
                          properties:
                            clusterSelectorTerms:
                              description: Selector terms. A cluster must match at least one.
                              items:
                                description: Selects clusters by labels and properties. A cluster must match all parts.
                                properties:
                                  labelSelector:
                                    description: Labels of the MemberCluster.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  propertySelector:
                                    description: Numeric requirements on cluster properties. Allowed only in required terms.
                                    properties:
                                      matchExpressions:
                                        description: The requirements. A cluster must meet all of them.
                                        items:
                                          description: A numeric requirement on one property.
                                          properties:
                                            name:
                                              description: Name of the property.
                                              type: string
                                            operator:
                                              description: One of `Gt`, `Ge`, `Eq`, `Ne`, `Lt`, `Le`.
                                              type: string
                                            values:
                                              description: Exactly one quantity.
                                              items:
                                                type: string
                                              maxItems: 1
                                              type: array
                                          required:
                                          - name
                                          - operator
                                          - values
                                          type: object
                                        type: array
                                    required:
                                    - matchExpressions
                                    type: object
                                  propertySorter:
                                    description: Ranks clusters by a property. Allowed only in preferred terms.
                                    properties:
                                      name:
                                        description: Name of the property.
                                        type: string
                                      sortOrder:
                                        description: "`Descending` favours large values, `Ascending` small ones."
                                        enum:
                                        - Descending
                                        - Ascending
                                        type: string
                                    required:
                                    - name
                                    - sortOrder
                                    type: object
                                type: object
                                x-kubernetes-validations:
                                - message: clusterSelectorTerms of an override need a labelSelector, and have neither propertySelector nor propertySorter
                                  rule: has(self.labelSelector) && !has(self.propertySelector) && !has(self.propertySorter)
                              maxItems: 10
                              type: array
                          required:
                          - clusterSelectorTerms
                          type: object
                        jsonPatchOverrides:
                          description: The patches, applied in order.
                          items:
                            description: One operation of a JSON patch (RFC 6902).
                            properties:
                              op:
                                description: The operation to perform.
                                enum:
                                - add
                                - remove
                                - replace
                                type: string
                              path:
                                description: JSON pointer of the field (RFC 6901).
                                type: string
                              value:
                                description: |-
                                  Value for the operation. Omit it for remove. The hub replaces variables such as `${MEMBER-CLUSTER-NAME}` in its
                                  strings.
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - op
                            - path
                            type: object
                            x-kubernetes-validations:
                            - message: path of a JSON patch must start with / and not end with it
                              rule: self.path.startsWith('/') && !self.path.endsWith('/')
                            - message: path of a JSON patch must not be in kind, apiVersion or status
                              rule: "!(self.path in ['/kind', '/apiVersion', '/status']) && !self.path.startsWith('/kind/') && !self.path.startsWith('/apiVersion/') && !self.path.startsWith('/status/')"
                            - message: path of a JSON patch in metadata must be in labels or annotations
                              rule: self.path != '/metadata' && (!self.path.startsWith('/metadata/') || self.path in ['/metadata/labels', '/metadata/annotations'] || self.path.startsWith('/metadata/labels/') || self.path.startsWith('/metadata/annotations/'))
                          maxItems: 20
                          minItems: 1
                          type: array
                        overrideType:
                          default: JSONPatch
                          description: How a rule changes an object.
                          enum:
                          - JSONPatch
                          - Delete
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: "overrideRules: a rule of type JSONPatch needs jsonPatchOverrides; a rule of type Delete must not have any"
                        rule: "has(self.overrideType) && self.overrideType == 'Delete' ? !has(self.jsonPatchOverrides) : has(self.jsonPatchOverrides)"
                    maxItems: 20
                    minItems: 1
                    type: array
                required:
                - overrideRules
                type: object
              resourceSelectors:
                description: Objects to override, in the override's own namespace.
                items:
                  description: Names an object in the override's namespace.
                  properties:
                    group:
                      description: API group. Empty means the core group.
                      type: string
                    kind:
                      description: Kind.
                      type: string
                    name:
                      description: Name.
                      type: string
                    version:
                      description: API version.
                      type: string
                  required:
                  - group
                  - kind
                  - name
                  - version
                  type: object
                  x-kubernetes-validations:
                  - message: "resourceSelectors: objects are overridden by name; give a name"
                    rule: self.name != ''
                maxItems: 20
                minItems: 1
                type: array
            required:
            - policy
            - resourceSelectors
            type: object
            x-kubernetes-validations:
            - message: placement is immutable
              rule: "has(oldSelf.placement) ? has(self.placement) && self.placement == oldSelf.placement : !has(self.placement)"
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: metadata.name must be shorter than 64 characters
          rule: size(self.metadata.name) < 64
    served: true
    storage: false
  - name: v1beta1
    schema:
      openAPIV3Schema:
        description: ResourceOverride changes objects of its namespace on some clusters.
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
              placement:
                description: The placement that the override applies to. If unset, it applies to all placements.
                properties:
                  name:
                    description: Name of the placement.
                    type: string
                  scope:
                    default: Cluster
                    description: Scope of the placement, which determines its kind.
                    enum:
                    - Cluster
                    - Namespaced
                    type: string
                required:
                - name
                type: object
              policy:
                description: The changes to make, and the clusters to make them on.
                properties:
                  overrideRules:
                    description: Override rules. All rules that match a cluster apply in order, up to the first Delete rule.
                    items:
                      description: Changes for the clusters that a selector matches.
                      properties:
                        clusterSelector:
                          description: Selects clusters by label. If unset, it matches no clusters. An empty list of terms matches all clusters.
                          properties:
                            clusterSelectorTerms:
                              description: Selector terms. A cluster must match at least one.
                              items:
                                description: Selects clusters by labels and properties. A cluster must match all parts.
                                properties:
                                  labelSelector:
                                    description: Labels of the MemberCluster.
                                    properties:
                                      matchExpressions:
                                        description: matchExpressions is a list of label selector requirements. The requirements are ANDed.
                                        items:
                                          description: A label selector requirement is a selector that contains values, a key, and an operator that relates the key and values.
                                          properties:
                                            key:
                                              description: key is the label key that the selector applies to.
                                              type: string
                                            operator:
                                              description: operator represents a key's relationship to a set of values. Valid operators are In, NotIn, Exists and DoesNotExist.
                                              type: string
                                            values:
                                              description: values is an array of string values. If the operator is In or NotIn, the values array must be non-empty. If the operator is Exists or DoesNotExist, the values array must be empty. This array is replaced during a strategic merge patch.
                                              items:
                                                type: string
                                              type: array
                                              x-kubernetes-list-type: atomic
                                          required:
                                          - key
                                          - operator
                                          type: object
                                        type: array
                                        x-kubernetes-list-type: atomic
                                      matchLabels:
                                        additionalProperties:
                                          type: string
                                        description: matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels map is equivalent to an element of matchExpressions, whose key field is "key", the operator is "In", and the values array contains only "value". The requirements are ANDed.
                                        type: object
                                    type: object
                                    x-kubernetes-map-type: atomic
                                  propertySelector:
                                    description: Numeric requirements on cluster properties. Allowed only in required terms.
                                    properties:
                                      matchExpressions:
                                        description: The requirements. A cluster must meet all of them.
                                        items:
                                          description: A numeric requirement on one property.
                                          properties:
                                            name:
                                              description: Name of the property.
                                              type: string
                                            operator:
                                              description: One of `Gt`, `Ge`, `Eq`, `Ne`, `Lt`, `Le`.
                                              type: string
                                            values:
                                              description: Exactly one quantity.
                                              items:
                                                type: string
                                              maxItems: 1
                                              type: array
                                          required:
                                          - name
                                          - operator
                                          - values
                                          type: object
                                        type: array
                                    required:
                                    - matchExpressions
                                    type: object
                                  propertySorter:
                                    description: Ranks clusters by a property. Allowed only in preferred terms.
                                    properties:
                                      name:
                                        description: Name of the property.
                                        type: string
                                      sortOrder:
                                        description: "`Descending` favours large values, `Ascending` small ones."
                                        enum:
                                        - Descending
                                        - Ascending
                                        type: string
                                    required:
                                    - name
                                    - sortOrder
                                    type: object
                                type: object
                                x-kubernetes-validations:
                                - message: clusterSelectorTerms of an override need a labelSelector, and have neither propertySelector nor propertySorter
                                  rule: has(self.labelSelector) && !has(self.propertySelector) && !has(self.propertySorter)
                              maxItems: 10
                              type: array
                          required:
                          - clusterSelectorTerms
                          type: object
                        jsonPatchOverrides:
                          description: The patches, applied in order.
                          items:
                            description: One operation of a JSON patch (RFC 6902).
                            properties:
                              op:
                                description: The operation to perform.
                                enum:
                                - add
                                - remove
                                - replace
                                type: string
                              path:
                                description: JSON pointer of the field (RFC 6901).
                                type: string
                              value:
                                description: |-
                                  Value for the operation. Omit it for remove. The hub replaces variables such as `${MEMBER-CLUSTER-NAME}` in its
                                  strings.
                                x-kubernetes-preserve-unknown-fields: true
                            required:
                            - op
                            - path
                            type: object
                            x-kubernetes-validations:
                            - message: path of a JSON patch must start with / and not end with it
                              rule: self.path.startsWith('/') && !self.path.endsWith('/')
                            - message: path of a JSON patch must not be in kind, apiVersion or status
                              rule: "!(self.path in ['/kind', '/apiVersion', '/status']) && !self.path.startsWith('/kind/') && !self.path.startsWith('/apiVersion/') && !self.path.startsWith('/status/')"
                            - message: path of a JSON patch in metadata must be in labels or annotations
                              rule: self.path != '/metadata' && (!self.path.startsWith('/metadata/') || self.path in ['/metadata/labels', '/metadata/annotations'] || self.path.startsWith('/metadata/labels/') || self.path.startsWith('/metadata/annotations/'))
                          maxItems: 20
                          minItems: 1
                          type: array
                        overrideType:
                          default: JSONPatch
                          description: How a rule changes an object.
                          enum:
                          - JSONPatch
                          - Delete
                          type: string
                      type: object
                      x-kubernetes-validations:
                      - message: "overrideRules: a rule of type JSONPatch needs jsonPatchOverrides; a rule of type Delete must not have any"
                        rule: "has(self.overrideType) && self.overrideType == 'Delete' ? !has(self.jsonPatchOverrides) : has(self.jsonPatchOverrides)"
                    maxItems: 20
                    minItems: 1
                    type: array
                required:
                - overrideRules
                type: object
              resourceSelectors:
                description: Objects to override, in the override's own namespace.
                items:
                  description: Names an object in the override's namespace.
                  properties:
                    group:
                      description: API group. Empty means the core group.
                      type: string
                    kind:
                      description: Kind.
                      type: string
                    name:
                      description: Name.
                      type: string
                    version:
                      description: API version.
                      type: string
                  required:
                  - group
                  - kind
                  - name
                  - version
                  type: object
                  x-kubernetes-validations:
                  - message: "resourceSelectors: objects are overridden by name; give a name"
                    rule: self.name != ''
                maxItems: 20
                minItems: 1
                type: array
            required:
            - policy
            - resourceSelectors
            type: object
            x-kubernetes-validations:
            - message: placement is immutable
              rule: "has(oldSelf.placement) ? has(self.placement) && self.placement == oldSelf.placement : !has(self.placement)"
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: metadata.name must be shorter than 64 characters
          rule: size(self.metadata.name) < 64
    served: true
    storage: true
