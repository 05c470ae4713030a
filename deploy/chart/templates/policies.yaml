{{- $rails := .Values.guardRails }}
{{- if $rails.enabled }}
{{- range include "windlass.objects" (list . "guard-rails") | fromJsonArray }}
  {{- $isWorkloads := eq .metadata.name "windlass-workloads" }}
  {{- if or (has .metadata.name $rails.omit) (and $isWorkloads (not (include "windlass.blocksPods" $))) }}{{ continue }}{{ end }}
  {{- if eq .kind "ValidatingAdmissionPolicyBinding" }}
    {{- $_ := set .spec "validationActions" $rails.validationActions }}
  {{- else if and $isWorkloads $rails.workloadNamespaces }}
    {{- $selector := .spec.matchConstraints.namespaceSelector }}
    {{- $exempt := dict "key" "kubernetes.io/metadata.name" "operator" "NotIn" "values" $rails.workloadNamespaces }}
    {{- $_ := set $selector "matchExpressions" (append $selector.matchExpressions $exempt) }}
  {{- end }}
  {{- include "windlass.print" (list $ .) }}
{{- end }}
{{- with $rails.bypassSubjects }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: windlass-guard-rails-bypass
  labels: {{ toJson $.Values.commonLabels }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: windlass-guard-rails-bypass}
subjects: {{ toJson . }}
{{- end }}
{{- end }}

{{- $api := include "windlass.approversApi" . }}
{{- if and .Values.approvers.enabled $api }}
{{- range include "windlass.objects" (list . "approvers") | fromJsonArray }}
  {{- include "windlass.print" (list $ (set . "apiVersion" $api)) }}
{{- end }}
{{- end }}
