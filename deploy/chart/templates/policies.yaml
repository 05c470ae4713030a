{{- $rails := .Values.guardRails }}
{{- if $rails.enabled }}
{{- $objects := include "windlass.objects" (list . "guard-rails") | fromJsonArray }}
{{- if include "windlass.blocksPlacedPods" . }}
  {{- $objects = concat $objects (include "windlass.objects" (list . "placed-workloads") | fromJsonArray) }}
{{- end }}
{{- $names := list }}
{{- $prefixes := list }}
{{- range $rails.workloadNamespaces }}
  {{- if hasSuffix "*" . }}{{ $prefixes = append $prefixes (trimSuffix "*" .) }}{{ else }}{{ $names = append $names . }}{{ end }}
{{- end }}
{{- range $objects }}
  {{- $isWorkloads := hasPrefix "windlass-workloads" .metadata.name }}
  {{- if or (has .metadata.name $rails.omit) (and $isWorkloads (not (include "windlass.blocksPods" $))) }}{{ continue }}{{ end }}
  {{- if eq .kind "ValidatingAdmissionPolicyBinding" }}
    {{- $_ := set .spec "validationActions" $rails.validationActions }}
  {{- else if $isWorkloads }}
    {{- if $names }}
      {{- $selector := .spec.matchConstraints.namespaceSelector }}
      {{- $exempt := dict "key" "kubernetes.io/metadata.name" "operator" "NotIn" "values" $names }}
      {{- $_ := set $selector "matchExpressions" (append $selector.matchExpressions $exempt) }}
    {{- end }}
    {{- if $prefixes }}
      {{- $expression := printf "!%s.exists(p, request.namespace.startsWith(p))" (toJson $prefixes) }}
      {{- $_ := set .spec "matchConditions" (append .spec.matchConditions (dict "name" "outside-listed-prefixes" "expression" $expression)) }}
    {{- end }}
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
