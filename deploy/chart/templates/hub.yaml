{{- $pod := include "windlass.pod" . | fromJson }}
{{- $container := first $pod.spec.containers }}
{{- $host := .Values.metrics.host }}
{{- $port := int .Values.metrics.port }}
{{- $args := concat (list "hub" (printf "--metrics-bind-address=%s:%d" $host $port)) (include "windlass.flags" . | fromJsonArray) }}
{{- /* In a Pod, the hub also serves its pages on 0.0.0.0:8081, as KubeFleet does. That must not defeat these values. */}}
{{- if and (or .Values.hostNetwork (ne $host "0.0.0.0") (eq $port 8081) (and .Values.dashboard.enabled (eq (int .Values.dashboard.port) 8081))) (not (hasKey .Values.flags "health-probe-bind-address")) }}
  {{- $args = append $args "--health-probe-bind-address=0" }}
{{- end }}
{{- with .Values.dashboard }}{{ if .enabled }}
  {{- if eq (int .port) $port }}{{ fail "dashboard.port must differ from metrics.port" }}{{ end }}
  {{- $names := concat (list "windlass-dashboard" "windlass-dashboard.fleet-system" "windlass-dashboard.fleet-system.svc") .hosts }}
  {{- $args = concat $args (list "--dashboard" (printf "--dashboard-bind-address=%s:%d" $host (int .port)) (printf "--dashboard-hosts=%s" (join "," $names))) }}
  {{- $_ := set $container "ports" (append $container.ports (dict "name" "dashboard" "containerPort" .port)) }}
{{- end }}{{ end }}
{{- $_ := set $container "args" $args }}
{{- if not (has $host (list "" "0.0.0.0" "[::]")) }}
  {{- if not .Values.hostNetwork }}{{ fail "metrics.host must be 0.0.0.0 or [::] without hostNetwork, so that the probes reach the hub" }}{{ end }}
  {{- range list $container.livenessProbe $container.readinessProbe }}{{ $_ := set .httpGet "host" (trimAll "[]" $host) }}{{ end }}
{{- end }}
{{- $_ := set (first $container.ports) "containerPort" .Values.metrics.port }}
{{- $_ := set $container "volumeMounts" (concat $container.volumeMounts .Values.extraVolumeMounts) }}
{{- $_ := set $pod.spec "volumes" (concat $pod.spec.volumes .Values.extraVolumes) }}
{{- include "windlass.addProviders" (list . $pod) }}

{{- range $object := include "windlass.objects" (list . "base") | fromJsonArray }}
  {{- if eq .kind "Namespace" }}
    {{- /* The hub always runs in fleet-system. Its namespaces outlive the release, because they have the members' credentials and the values of placed Secrets. */}}
    {{- if eq $.Release.Namespace .metadata.name }}{{ continue }}{{ end }}
    {{- $_ := set .metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
    {{- if or $.Values.hostNetwork $.Values.kubefleet.takeOver }}{{ $_ := unset .metadata "labels" }}{{ end }}
  {{- else if eq .kind "ServiceAccount" }}
    {{- with $.Values.serviceAccountAnnotations }}{{ $_ := set $object.metadata "annotations" . }}{{ end }}
  {{- else if eq .kind "Deployment" }}
    {{- $_ := set .spec "template" $pod }}
    {{- $_ := set .spec "replicas" $.Values.replicas }}
    {{- /* With hostNetwork, an extra Pod needs an extra node, because the port is taken. */}}
    {{- if $.Values.hostNetwork }}{{ $_ := set .spec "strategy" (dict "rollingUpdate" (dict "maxSurge" 0 "maxUnavailable" 1)) }}{{ end }}
    {{- with $.Values.strategy }}{{ $_ := set $object.spec "strategy" . }}{{ end }}
  {{- else if and (eq .kind "ClusterRole") (eq .metadata.name "windlass-hub-read") }}
    {{- with $.Values.rbac.readRules }}{{ $_ := set $object "rules" . }}{{ end }}
  {{- end }}
  {{- include "windlass.print" (list $ .) }}
  {{- if eq .kind "Deployment" }}
    {{- /* `helm template` prints no notes. */}}
    {{- include "windlass.imageVolumeWarning" $ | replace "\n" "\n# " }}
  {{- end }}
  {{- if and (eq .kind "Service") $.Values.dashboard.enabled }}
    {{- /* A Service of its own, so that an Ingress for it can't expose the metrics. */}}
    {{- $ports := list (dict "name" "dashboard" "port" $.Values.dashboard.port "targetPort" "dashboard") }}
    {{- $metadata := dict "name" "windlass-dashboard" "namespace" .metadata.namespace "labels" (dict "app.kubernetes.io/name" "windlass-dashboard") }}
    {{- with $.Values.dashboard.serviceAnnotations }}{{ $_ := set $metadata "annotations" . }}{{ end }}
    {{- include "windlass.print" (list $ (dict "apiVersion" "v1" "kind" "Service" "metadata" $metadata "spec" (dict "selector" .spec.selector "ports" $ports))) }}
  {{- end }}
{{- end }}

{{- if .Values.rbac.reportBack }}
{{- range include "windlass.objects" (list . "report-back") | fromJsonArray }}
  {{- include "windlass.print" (list $ .) }}
{{- end }}
{{- end }}
