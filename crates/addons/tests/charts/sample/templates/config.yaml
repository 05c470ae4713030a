apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-config
data:
  text: {{ .Values.text | quote }}
  asHelmReads: {{ .Files.Get "scalars.yaml" | fromYaml | toJson | quote }}
---
apiVersion: sample.io/v1
kind: Widget
metadata: {name: scalars}
spec:
{{ .Files.Get "scalars.yaml" | indent 2 }}
