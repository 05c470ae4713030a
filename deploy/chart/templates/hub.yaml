{{- $pod := include "windlass.pod" . | fromJson }}
{{- $container := first $pod.spec.containers }}
{{- $address := printf "--metrics-bind-address=%s:%d" .Values.metrics.host (int .Values.metrics.port) }}
{{- $_ := set $container "args" (concat (list "hub" $address) (include "windlass.flags" . | fromJsonArray)) }}
{{- $_ := set (first $container.ports) "containerPort" .Values.metrics.port }}
{{- $_ := set $container "volumeMounts" (concat $container.volumeMounts .Values.extraVolumeMounts) }}
{{- $_ := set $pod.spec "volumes" (concat $pod.spec.volumes .Values.extraVolumes) }}

{{- range $object := include "windlass.objects" (list . "base") | fromJsonArray }}
  {{- if eq .kind "Namespace" }}
    {{- /* The hub always runs in fleet-system. The namespace outlives the release, because it has the members' credentials. */}}
    {{- if eq $.Release.Namespace .metadata.name }}{{ continue }}{{ end }}
    {{- $_ := set .metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
    {{- if or $.Values.hostNetwork $.Values.kubefleet.takeOver }}{{ $_ := unset .metadata "labels" }}{{ end }}
  {{- else if eq .kind "Deployment" }}
    {{- $_ := set .spec "template" $pod }}
    {{- $_ := set .spec "replicas" $.Values.replicas }}
    {{- with $.Values.strategy }}{{ $_ := set $object.spec "strategy" . }}{{ end }}
  {{- else if and (eq .kind "ClusterRole") (eq .metadata.name "windlass-hub-read") }}
    {{- with $.Values.rbac.readRules }}{{ $_ := set $object "rules" . }}{{ end }}
  {{- end }}
  {{- include "windlass.print" (list $ .) }}
{{- end }}

{{- if .Values.rbac.reportBack }}
{{- range include "windlass.objects" (list . "report-back") | fromJsonArray }}
  {{- include "windlass.print" (list $ .) }}
{{- end }}
{{- end }}
