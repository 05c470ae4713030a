{{- define "windlass.hooks" }}
{{- $kubefleet := .Values.kubefleet }}
{{- if $kubefleet.takeOver }}
- name: take-over
  # An upgrade can repeat a failed installation, and a rollback can undo an uninstall.
  events: pre-install,pre-upgrade,pre-rollback
  # A Job that still waits for its image must not stop KubeFleet after Helm has given up.
  deadline: 270
  args: {{ concat (list "--deployment" $kubefleet.deployment "--") (include "windlass.flags" . | fromJsonArray) | toJson }}
  Role:
    - {apiGroups: [""], resources: [pods], verbs: [list]}
    - {apiGroups: [apps], resources: [deployments], resourceNames: [{{ quote $kubefleet.deployment }}], verbs: [get, update]}
    - {apiGroups: [apps], resources: [deployments], resourceNames: [windlass-hub], verbs: [get]}
    - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [136224848560.hub.fleet.azure.com], verbs: [delete]}
    - {apiGroups: [windlass.dev], resources: [guardrails], verbs: [bypass]}
  ClusterRole:
    - apiGroups: [admissionregistration.k8s.io]
      resources: [validatingwebhookconfigurations, mutatingwebhookconfigurations]
      resourceNames:
        - fleet-validating-webhook-configuration
        - fleet-guard-rail-webhook-configuration
        - fleet-mutating-webhook-configuration
      verbs: [delete]
{{- end }}

- name: test
  events: test
  args: []
  Role:
    - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [windlass-hub], verbs: [get]}
  ClusterRole:
    - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [get]}

{{- /* An upgrade with --reuse-values may lack the value. */}}
{{- if dig "uninstall" true (.Values.hooks | default dict) }}
- name: uninstall
  events: post-delete
  args: []
  Role:
    - {apiGroups: [""], resources: [pods], verbs: [list]}
    - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get]}
    - {apiGroups: [apps], resources: [deployments], verbs: [list]}
    - {apiGroups: [apps], resources: [deployments], resourceNames: [{{ quote $kubefleet.deployment }}], verbs: [get, update]}
  ClusterRole:
    # It deletes only objects that are already being deleted, to orphan their dependents.
    - apiGroups: [placement.kubernetes-fleet.io, cluster.kubernetes-fleet.io, addons.windlass.dev]
      resources:
        - addons
        - clusterresourcebindings
        - clusterresourceoverrides
        - clusterresourceplacements
        - clusterstagedupdateruns
        - memberclusters
        - resourcebindings
        - resourceoverrides
        - resourceplacements
        - stagedupdateruns
      verbs: [get, list, update, delete]
    - apiGroups: [placement.kubernetes-fleet.io]
      resources: [clusterresourceplacements/status, resourceplacements/status]
      verbs: [update]
    # Deleted guard rails stay in force for a moment.
    - {apiGroups: [windlass.dev], resources: [guardrails], verbs: [bypass]}
{{- end }}
{{- end }}

{{- range include "windlass.hooks" . | fromYamlArray }}
{{- include "windlass.hook" (list $ .) }}
{{- end }}
