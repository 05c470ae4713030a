image:
  # The registry that has the image, such as registry.example.com/platform.
  registry: ""
  repository: windlass
  # Default: the chart's appVersion.
  tag: ""
  # A digest (sha256:...) takes precedence over the tag.
  digest: ""
  pullPolicy: ""
# Secrets in fleet-system, such as [{name: registry}].
imagePullSecrets: []

# One replica leads. The others are on standby.
replicas: 2
# The Deployment's strategy. With hostNetwork, the default replaces Pods without adding one.
strategy: {}
# The request is for 100 small apps on 100 clusters each. For larger fleets, see docs/reference/performance.md.
resources:
  requests: {cpu: 100m, memory: 256Mi}
  limits: {memory: 2Gi}

# Flags of the hub, without dashes (docs/reference/flags.md). For example, otlp-endpoint turns on traces.
flags:
  log-format: json
# Environment variables of all Pods, such as HTTPS_PROXY.
env: []
# More volumes of the hub, for example with the certificate of a private CA.
extraVolumes: []
extraVolumeMounts: []

# Programs that print tokens for member clusters and metric stores (docs/operations/cloud-credentials.md).
credentialProviders:
  # Entries with name, execConfig and allowedHosts (docs/reference/credential-providers.md).
  providers: []
  # Images with the programs, such as [{name: aws, reference: registry.example.com/aws-auth:1}]. Each is mounted at
  # /plugins/NAME. This needs Kubernetes 1.35, or 1.31 with the feature gate ImageVolume.
  images: []
  # On any version: init containers that copy the programs to /plugins/bin. Each needs name, image and command.
  initContainers: []
# Annotations of the hub's ServiceAccount, for a cloud's workload identity.
serviceAccountAnnotations: {}

# Labels of all objects and Pods.
commonLabels: {}
podLabels: {}
podAnnotations: {}

nodeSelector: {}
tolerations: []
affinity: {}
# Default: spread the replicas over nodes and zones if possible.
topologySpreadConstraints: []
priorityClassName: ""
hostNetwork: false
podSecurityContext:
  runAsNonRoot: true
  # On OpenShift, set both IDs to null.
  runAsUser: 65532
  runAsGroup: 65532
  seccompProfile: {type: RuntimeDefault}

crds:
  # Install and upgrade the CRDs. Uninstalling never deletes them.
  enabled: true

rbac:
  # RBAC rules for the kinds that the hub places. Default: read all kinds, including Secrets.
  # If you set this, list the same kinds in flags.allowed-propagating-apis.
  readRules: []
  # Let the hub write the status of any object on the hub (docs/reference/readiness.md#statuses-that-are-copied-to-the-hub).
  reportBack: false

# Admission policies that protect the fleet (docs/operations/security.md#guard-rails).
guardRails:
  enabled: true
  # Use [Warn, Audit] to try them out.
  validationActions: [Deny]
  # Policies to leave out, such as windlass-workloads.
  omit: []
  # Names or prefixes of namespaces that may run Pods on the hub cluster, such as [monitoring, "team-*"].
  # Namespaces that existed before the installation may run them anyway.
  workloadNamespaces: []
  # Block Pods in those older namespaces too, if a placement selects their workloads. Default: kubefleet.takeOver.
  blockPlacedWorkloads: null
  # RBAC subjects that may bypass the policies against tampering. Cluster administrators always may.
  bypassSubjects: []

approvers:
  # Record who approves an update run. The chart leaves this out if the cluster has no MutatingAdmissionPolicy.
  enabled: true

# Where the hub serves /metrics and its probes. A specific host needs hostNetwork.
metrics:
  host: 0.0.0.0
  port: 8080

# Web pages that show the fleet (docs/operations/dashboard.md). Each user signs in with their own token.
dashboard:
  enabled: false
  # The port of the Pods and of the Service windlass-dashboard. The hub listens on metrics.host.
  port: 8082
  # Host names at which users reach it, such as that of your Ingress. localhost always works.
  hosts: []
  # Annotations of the Service, for example to point a load balancer's health check at /healthz.
  serviceAnnotations: {}

# Joins the clusters that Cluster API, Argo CD or ClusterProfiles list (docs/operations/discover.md).
discover:
  enabled: false
  # cluster-api, argo-cd or cluster-profile.
  from: ""
  # Namespaces of the sources. Except for ClusterProfiles, its account can read all Secrets there.
  # Default for Argo CD: [argocd].
  namespaces: []
  # A label selector, such as fleet=true. Default: all clusters in these namespaces.
  selector: ""
  # Keys of the labels that MemberClusters get from their sources.
  copyLabels: []
  # Values that MemberClusters get from annotations of their sources, as KEY=ANNOTATION.
  copyValues: []
  # RBAC rules for the hub or the agent on a new member. Default: all rights.
  rights: []
  # Install an agent on each new member. It reaches the hub's API server at the URL in hubServer.
  pull: false
  hubServer: ""
  # If the sources are on another cluster: a Secret in fleet-system with that cluster's kubeconfig, in the key kubeconfig.
  sourceSecret: ""
  # Annotations of its ServiceAccount, for a cloud's workload identity. It has the same credential providers as the hub.
  serviceAccountAnnotations: {}
  # More flags, without dashes, such as {taint: new}.
  flags:
    log-format: json
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 512Mi}
  extraVolumes: []
  extraVolumeMounts: []

# See docs/operations/monitoring.md.
monitoring:
  # A PodMonitor and a PrometheusRule. Install the Prometheus operator first.
  prometheusOperator: false
  # A ConfigMap with the scrape configuration and the rules, for a Prometheus without the operator.
  prometheusConfig: false
  # A ConfigMap with the dashboard, for Grafana's sidecar.
  grafanaDashboard: false
  # Labels of these objects, such as {release: kube-prometheus-stack}.
  labels: {}
  # Names of alerts to leave out.
  omitAlerts: []
  # The URL at which your team reads Windlass's docs folder. Runbook links start with it.
  docsUrl: docs

hooks:
  # Remove the hub's finalizers after uninstalling. Set this to false with Argo CD before 3.4
  # (docs/operations/installation-options.md).
  uninstall: true

# See docs/operations/move-from-kubefleet.md.
kubefleet:
  # Stop KubeFleet's hub before installing, and start it again after uninstalling.
  takeOver: false
  # The name of its Deployment in fleet-system.
  deployment: hub-agent
