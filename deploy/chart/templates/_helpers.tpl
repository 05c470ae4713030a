{{/*
The objects come from files/, which hack/chart generates from the kustomizations. Templates only apply the values.
*/}}

{{/* The objects of one file, as a JSON list. Arguments: the root, the file's name. */}}
{{- define "windlass.objects" -}}
{{- $objects := list }}
{{- range (first .).Files.Get (printf "files/%s.yaml" (last .)) | replace "\r" "" | splitList "\n---\n" }}
{{- $objects = append $objects (fromYaml .) }}
{{- end }}
{{- toJson $objects }}
{{- end }}

{{/* Prints an object with the common labels. Arguments: the root, the object. */}}
{{- define "windlass.print" }}
{{- $object := last . }}
{{- with (first .).Values.commonLabels }}
{{- $_ := merge $object.metadata (dict "labels" (deepCopy .)) }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}

{{/* The user's flags for the hub, as a JSON list. */}}
{{- define "windlass.flags" -}}
{{- $args := list }}
{{- range $name, $value := .Values.flags }}
{{- $args = append $args (printf "--%s=%s" $name (kindIs "string" $value | ternary $value (toJson $value))) }}
{{- end }}
{{- toJson $args }}
{{- end }}

{{/* The Pod template with the values that the hub and the hooks share, as JSON. */}}
{{- define "windlass.pod" -}}
{{- $values := .Values }}
{{- range include "windlass.objects" (list . "base") | fromJsonArray }}
{{- if eq .kind "Deployment" }}
  {{- $pod := .spec.template }}
  {{- $_ := merge $pod.metadata.labels $values.podLabels $values.commonLabels }}
  {{- with $values.podAnnotations }}{{ $_ := set $pod.metadata "annotations" . }}{{ end }}
  {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" "priorityClassName" "hostNetwork" }}
    {{- with get $values $field }}{{ $_ := set $pod.spec $field . }}{{ end }}
  {{- end }}
  {{- if $values.hostNetwork }}{{ $_ := set $pod.spec "dnsPolicy" "ClusterFirstWithHostNet" }}{{ end }}
  {{- $_ := set $pod.spec "securityContext" $values.podSecurityContext }}

  {{- $container := first $pod.spec.containers }}
  {{- with $values.image }}
    {{- $name := list (trimSuffix "/" .registry) .repository | compact | join "/" }}
    {{- $tag := .tag | default $.Chart.AppVersion | toJson | trimAll `"` }}
    {{- $_ := set $container "image" (empty .digest | ternary (print $name ":" $tag) (print $name "@" .digest)) }}
    {{- with .pullPolicy }}{{ $_ := set $container "imagePullPolicy" . }}{{ end }}
  {{- end }}
  {{- $_ := set $container "resources" $values.resources }}
  {{- with $values.env }}{{ $_ := set $container "env" . }}{{ end }}
  {{- toJson $pod }}
{{- end }}
{{- end }}
{{- end }}

{{/* The newest API version that has MutatingAdmissionPolicy; empty if the cluster has none. */}}
{{- define "windlass.approversApi" -}}
{{- $found := "" }}
{{- range list "admissionregistration.k8s.io/v1beta1" "admissionregistration.k8s.io/v1" }}
{{- if $.Capabilities.APIVersions.Has (print . "/MutatingAdmissionPolicy") }}{{ $found = . }}{{ end }}
{{- end }}
{{- $found }}
{{- end }}

{{/* Not empty if the guard rails block Pods in other namespaces. */}}
{{- define "windlass.blocksPods" -}}
{{- $runsWorkloads := eq (get .Values.flags "enable-workload" | toString) "true" }}
{{- with .Values.guardRails }}
{{- if and .enabled (not $runsWorkloads) (not (has "windlass-workloads" .omit)) }}true{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if they also block placed workloads in older namespaces. KubeFleet's webhooks kept those from running. */}}
{{- define "windlass.blocksPlacedPods" -}}
{{- $wanted := .Values.guardRails.blockPlacedWorkloads }}
{{- if kindIs "bool" $wanted | ternary $wanted .Values.kubefleet.takeOver }}true{{ end }}
{{- end }}

{{/*
Gives a Pod template the credential providers. Takes the root context and the template. The file is an annotation of
the Pod, so that only those who may change the Pod can name a program, and a change starts new Pods.
*/}}
{{- define "windlass.addProviders" -}}
{{- $pod := last . }}
{{- $values := (first .).Values.credentialProviders | default dict }}
{{- if $values.providers }}
  {{- $container := first $pod.spec.containers }}
  {{- $key := "windlass.dev/credential-providers" }}
  {{- $_ := set $pod.metadata "annotations" (merge (dict $key (dict "providers" $values.providers | toJson)) ($pod.metadata.annotations | default dict)) }}
  {{- $item := dict "path" "providers.json" "fieldRef" (dict "fieldPath" (printf "metadata.annotations['%s']" $key)) }}
  {{- $volumes := list (dict "name" "credential-providers" "downwardAPI" (dict "items" (list $item))) }}
  {{- $mounts := list (dict "name" "credential-providers" "mountPath" "/etc/windlass/providers" "readOnly" true) }}
  {{- /* The root file system is read-only, and most programs keep a cache in their home. */}}
  {{- $volumes = append $volumes (dict "name" "plugin-cache" "emptyDir" (dict "medium" "Memory" "sizeLimit" "32Mi")) }}
  {{- $mounts = append $mounts (dict "name" "plugin-cache" "mountPath" "/plugins/cache") }}
  {{- $env := list (dict "name" "HOME" "value" "/plugins/cache") }}
  {{- range $container.env }}{{ if eq .name "HOME" }}{{ $env = list }}{{ end }}{{ end }}
  {{- $_ := set $container "env" (concat $env ($container.env | default list)) }}
  {{- range $values.images }}
    {{- if has .name (list "bin" "cache") }}{{ fail (printf "credentialProviders.images: the name %s is reserved; choose another" .name) }}{{ end }}
    {{- $volumes = append $volumes (dict "name" (print "plugin-" .name) "image" (omit . "name")) }}
    {{- $mounts = append $mounts (dict "name" (print "plugin-" .name) "mountPath" (print "/plugins/" .name) "readOnly" true) }}
  {{- end }}
  {{- with $values.initContainers }}
    {{- $mount := dict "name" "plugin-bin" "mountPath" "/plugins/bin" }}
    {{- $volumes = append $volumes (dict "name" "plugin-bin" "emptyDir" dict) }}
    {{- $mounts = append $mounts (merge (dict "readOnly" true) $mount) }}
    {{- $all := list }}
    {{- range . }}
      {{- $own := dict "volumeMounts" (append (.volumeMounts | default list) $mount) "securityContext" (.securityContext | default $container.securityContext) }}
      {{- $all = append $all (merge $own (omit . "volumeMounts" "securityContext")) }}
    {{- end }}
    {{- $_ := set $pod.spec "initContainers" $all }}
  {{- end }}
  {{- $_ := set $container "args" (append $container.args "--credential-providers-file=/etc/windlass/providers/providers.json") }}
  {{- $_ := set $container "volumeMounts" (concat ($container.volumeMounts | default list) $mounts) }}
  {{- $_ := set $pod.spec "volumes" (concat ($pod.spec.volumes | default list) $volumes) }}
{{- end }}
{{- end }}

{{/*
A warning if the values have an image volume that the cluster may drop. Kubernetes 1.31 to 1.34 keep one only with a
feature gate, which a chart can't see. So the chart fails only where a provider can't work.
*/}}
{{- define "windlass.imageVolumeWarning" -}}
{{- $version := .Capabilities.KubeVersion.Version }}
{{- $values := .Values.credentialProviders | default dict }}
{{- $advice := "Copy the programs with credentialProviders.initContainers instead (docs/operations/cloud-credentials.md#add-the-program)" }}
{{- $problem := printf "image volumes, which Kubernetes %s drops" $version }}
{{- if semverCompare ">=1.31.0-0" $version }}
  {{- $problem = print $problem " unless the feature gate ImageVolume is on; that is the default from 1.35" }}
{{- else }}
  {{- range $provider := $values.providers }}
    {{- range $values.images }}
      {{- if hasPrefix (printf "/plugins/%s/" .name) $provider.execConfig.command }}
        {{- fail (printf "credentialProviders.images needs %s. %s. If the cluster is newer, give helm template its --kube-version" $problem $advice) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if semverCompare "<1.35.0-0" $version }}
  {{- if and $values.providers $values.images }}
WARNING: credentialProviders.images needs {{ $problem }}.
{{ $advice }}.
  {{- end }}
  {{- range .Values.extraVolumes }}{{ if .image }}
WARNING: {{ .name }} in extraVolumes needs {{ $problem }}.
  {{- end }}{{ end }}
{{- end }}
{{- end }}
