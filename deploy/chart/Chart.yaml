apiVersion: v2
name: windlass
description: A hub that places Kubernetes resources on a fleet of clusters, with KubeFleet's API
type: application
version: 0.1.0
appVersion: 0.1.0
# The guard rails need ValidatingAdmissionPolicy.
kubeVersion: ">=1.30.0-0"
keywords: [multicluster, fleet, kubefleet]
