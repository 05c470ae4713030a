{{- if hasKey .Values.flags "metrics-bind-address" }}
{{- fail "flags.metrics-bind-address would break the probes; set metrics.host and metrics.port" }}
{{- end }}
{{- range $name, $required := dict "leader-elect" "true" "leader-election-namespace" "fleet-system" }}
{{- if and (hasKey $.Values.flags $name) (ne (get $.Values.flags $name | toString) $required) }}
{{- fail (printf "flags.%s must be %s, so that only one hub acts; remove the value" $name $required) }}
{{- end }}
{{- end }}
{{- if and .Values.rbac.readRules (not (get .Values.flags "allowed-propagating-apis")) }}
{{- fail "rbac.readRules needs the same kinds in flags.allowed-propagating-apis" }}
{{- end }}
{{- with .Values.kubefleet }}
{{- if and (not .takeOver) (lookup "apps/v1" "Deployment" "fleet-system" .deployment | dig "spec" "replicas" 0) }}
{{- fail "KubeFleet's hub runs in this cluster; to replace it, set kubefleet.takeOver=true (docs/move-from-kubefleet.md)" }}
{{- end }}
{{- end }}
