{{- $values := .Values.monitoring }}
{{- $objects := dict }}
{{- range include "windlass.objects" (list . "monitoring") | fromJsonArray }}
  {{- $_ := merge .metadata.labels $values.labels }}
  {{- $_ := set $objects (eq .kind "ConfigMap" | ternary .metadata.name .kind) . }}
{{- end }}

{{- range $group := $objects.PrometheusRule.spec.groups }}
  {{- $kept := list }}
  {{- range .rules }}
    {{- with .annotations }}
      {{- $_ := set . "runbook_url" (print (trimSuffix "/" $values.docsUrl) (trimPrefix "docs" .runbook_url)) }}
    {{- end }}
    {{- if not (has .alert $values.omitAlerts) }}{{ $kept = append $kept . }}{{ end }}
  {{- end }}
  {{- $_ := set $group "rules" $kept }}
{{- end }}

{{- if $values.prometheusOperator }}
  {{- include "windlass.print" (list $ $objects.PodMonitor) }}
  {{- include "windlass.print" (list $ $objects.PrometheusRule) }}
{{- end }}
{{- if $values.grafanaDashboard }}
  {{- include "windlass.print" (list $ (get $objects "windlass-dashboard")) }}
{{- end }}
{{- if $values.prometheusConfig }}
{{- $monitor := $objects.PodMonitor }}
{{- $endpoint := first $monitor.spec.podMetricsEndpoints }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: windlass-prometheus
  namespace: fleet-system
  labels: {{ merge (dict) $monitor.metadata.labels .Values.commonLabels | toJson }}
data:
  {{- /* The targets and labels are those that the operator derives from the PodMonitor. */}}
  prometheus.yml: |
    rule_files: [rules.yml]
    scrape_configs:
      - job_name: {{ $monitor.metadata.namespace }}/{{ $monitor.metadata.name }}
        metrics_path: {{ $endpoint.path }}
        kubernetes_sd_configs:
          - role: pod
            namespaces: {names: [{{ $monitor.metadata.namespace }}]}
        relabel_configs:
          {{- range $label, $value := $monitor.spec.selector.matchLabels }}
          - {action: keep, source_labels: [__meta_kubernetes_pod_label_{{ regexReplaceAll `\W` $label "_" }}], regex: {{ $value }}}
          {{- end }}
          - {action: keep, source_labels: [__meta_kubernetes_pod_container_port_name], regex: {{ $endpoint.port }}}
          - {action: drop, source_labels: [__meta_kubernetes_pod_phase], regex: Failed|Succeeded}
          - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
          - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
  rules.yml: |
    {{- toYaml $objects.PrometheusRule.spec | nindent 4 }}
{{- end }}
