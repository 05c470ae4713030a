apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: addonrepositories.addons.windlass.dev
spec:
  conversion:
    strategy: None
  group: addons.windlass.dev
  names:
    categories:
    - windlass
    kind: AddonRepository
    listKind: AddonRepositoryList
    plural: addonrepositories
    shortNames:
    - addonrepo
    singular: addonrepository
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Synced")].status
      name: Synced
      type: string
    - jsonPath: .status.chartCount
      name: Charts
      type: integer
    - jsonPath: .status.lastSuccessfulSyncTime
      name: Last Sync
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      type: string
    - jsonPath: .status.nextSyncTime
      name: Next Sync
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          AddonRepository is a Helm chart repository that the hub watches, either classic (`https://`, `http://`) or OCI
          (`oci://`). The hub lists its charts as AddonCharts.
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
              certSecretRef:
                description: |-
                  Secret in the hub's namespace with `ca.crt`. Add `tls.crt` and `tls.key` if the server requires a client
                  certificate.
                properties:
                  name:
                    description: Name of the Secret.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              charts:
                description: |-
                  Names of the charts. For a classic repository, the hub keeps only these charts. For OCI, it looks them up under
                  the URL. Defaults to all charts of a classic repository, or to the one chart that an OCI URL names.
                items:
                  maxLength: 250
                  minLength: 1
                  type: string
                maxItems: 500
                minItems: 1
                type: array
                x-kubernetes-list-type: set
              insecureSkipVerify:
                description: If true, the hub does not verify the server's certificate. Defaults to false.
                type: boolean
              interval:
                description: How often the hub reads the repository, such as `10m`. Must be from 30s to 24h. Defaults to 5m.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: interval must be a duration from 30s to 24h, such as 5m
                  rule: self.matches('^((0|[1-9][0-9]*)(\\.[0-9]+)?(s|m|h))+$') && duration(self) >= duration('30s') && duration(self) <= duration('24h')
              maxVersions:
                description: |-
                  Number of versions to keep for each chart, newest first. Defaults to 250. The hub also keeps the versions that
                  Addons use.
                format: int32
                maximum: 1000
                minimum: 1
                type: integer
              plainHTTP:
                description: Whether the registry uses plain HTTP (OCI only). Defaults to true for a loopback host, and to false otherwise.
                type: boolean
              secretRef:
                description: Secret in the hub's namespace with `username` and `password`, or `token`, or `.dockerconfigjson`.
                properties:
                  name:
                    description: Name of the Secret.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              suspend:
                description: If true, the hub stops reading the repository. Placed resources stay unchanged.
                type: boolean
              timeout:
                description: Time limit for one read of the repository, such as `2m`. Must be from 1s to 10m. Defaults to 60s.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: timeout must be a duration from 1s to 10m, such as 60s
                  rule: self.matches('^((0|[1-9][0-9]*)(\\.[0-9]+)?(s|m|h))+$') && duration(self) >= duration('1s') && duration(self) <= duration('10m')
              url:
                description: |-
                  URL of the repository. For a classic repository, use the `https://host/path` or `http://host/path` that contains
                  `index.yaml`. For a registry, use `oci://host/path/chart` for one chart, or `oci://host/path` with `charts` for
                  several. Put the user name and password in the Secret that `secretRef` names, not in the URL.
                maxLength: 2048
                minLength: 1
                pattern: ^(https?|oci)://.+$
                type: string
                x-kubernetes-validations:
                - message: url must not hold a user name or password; put them into the Secret that secretRef names
                  rule: "!self.matches('^[a-z]+://[^/?#]*@')"
            required:
            - url
            type: object
          status:
            default:
              observedGeneration: -1
            description: Observed state. Only the hub writes the status of a repository.
            properties:
              attemptedSpecDigest:
                description: Digest of the settings of the last attempt, successful or not. If they change, the hub tries again immediately.
                type: string
              chartCount:
                description: Number of charts in the repository. Unset until the first successful read.
                format: int32
                type: integer
              conditions:
                description: Ready, Synced, and at most one of Reconciling and Stalled. The last two are absent when they do not apply.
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
              consecutiveFetchFailures:
                description: Number of consecutive failed attempts to read the repository. The count stops at 5.
                format: int32
                type: integer
              fetchedSpecDigest:
                description: |-
                  Digest of the settings of the last successful read: url, charts, TLS options and Secrets. It reveals nothing
                  about the content of the Secrets. A read with other settings does not prove that the current ones work.
                type: string
              firstSkippedEntries:
                description: Chart and version of the first skipped entries. The hub's log lists more.
                items:
                  type: string
                maxItems: 5
                type: array
              lastHandledSyncRequest:
                description: Value of the annotation `windlass.dev/sync-requested-at` that the last attempt handled.
                type: string
              lastSuccessfulFetchTime:
                description: When the hub last read the repository.
                format: date-time
                type: string
              lastSuccessfulSyncTime:
                description: When the hub last read the repository and wrote all AddonCharts.
                format: date-time
                type: string
              nextSyncTime:
                description: When the next attempt is due. If unset, it is due now.
                format: date-time
                type: string
              observedGeneration:
                description: Generation that this status describes.
                format: int64
                type: integer
              skippedEntries:
                description: Number of entries that the last read skipped because they have no valid name or version.
                format: int32
                type: integer
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
