# Argo CD's config management plugin for a folder with an app and its placement (docs/guides/gitops.md).
apiVersion: argoproj.io/v1alpha1
kind: ConfigManagementPlugin
metadata:
  name: windlass
spec:
  generate:
    command: [bash, -euo, pipefail, -c]
    args:
      # An Application can set only these flags. With others, it could read the sidecar's files.
      - |
        place=(windlass place --print "--default-namespace=${ARGOCD_APP_NAMESPACE:-default}")
        [ -z "${ARGOCD_APP_REVISION:-}" ] || place+=("--revision=$ARGOCD_APP_REVISION")
        [ "${PARAM_CREATE_NAMESPACE:-}" != true ] || place+=(--create-namespace)
        [ -z "${PARAM_RESERVED_NAMESPACES:-}" ] || place+=("--reserved-namespaces=$PARAM_RESERVED_NAMESPACES")
        [ -z "${PARAM_CLUSTER_SCOPED:-}" ] || place+=("--cluster-scoped=$PARAM_CLUSTER_SCOPED")
        [ -z "${PARAM_NAMESPACED:-}" ] || place+=("--namespaced=$PARAM_NAMESPACED")
        if [ -f kustomization.yaml ] || [ -f kustomization.yml ] || [ -f Kustomization ]; then
          output=$(kustomize build . | "${place[@]}" --file -)
        else
          output=$("${place[@]}" --file .)
        fi
        if grep -q '^sops:' <<<"$output"; then
          echo "Argo CD can't decrypt a Secret that SOPS has encrypted; use a SealedSecret or an ExternalSecret" >&2
          exit 1
        fi
        printf '%s\n' "$output"
  parameters:
    static:
      - {name: create-namespace, tooltip: "With true, the app also gets the Namespaces that its files lack."}
      - {name: reserved-namespaces, tooltip: "Reserved namespaces, such as kube-system, that objects may be in; separated by commas."}
      - {name: cluster-scoped, tooltip: "Custom kinds that are cluster-scoped, if the files lack their CRDs; separated by commas."}
      - {name: namespaced, tooltip: "Custom kinds that are namespaced although their names suggest otherwise; separated by commas."}
