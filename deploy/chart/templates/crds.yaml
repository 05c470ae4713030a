{{- /* These are templates, because Helm never upgrades the files in a chart's crds folder. */}}
{{- if .Values.crds.enabled }}
{{- range include "windlass.objects" (list . "crds") | fromJsonArray }}
  {{- /* Deleting a CRD would delete its objects. Agents would then delete the placed apps. */}}
  {{- $_ := set .metadata "annotations" (dict "helm.sh/resource-policy" "keep") }}
  {{- include "windlass.print" (list $ .) }}
{{- end }}
{{- end }}
