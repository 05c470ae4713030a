apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - bypass.yaml
  - fleet-objects.yaml
  - fleet-fields.yaml
  - approvals.yaml
  - gates.yaml
  - skips.yaml
  - decisions.yaml
  - crds.yaml
  - namespaces.yaml
  - namespace-contents.yaml
  - credentials.yaml
  - agent-accounts.yaml
  - workloads.yaml
  - envelope-authors.yaml
  - hub.yaml
patches:
  # Defines in one place who is exempt from the policies against tampering. These conditions follow each policy's own,
  # cheaper ones. The hub and the control plane come first and match by name, so an error in a later expression can't
  # block a restart of the hub or the deletion of an object.
  - target:
      kind: ValidatingAdmissionPolicy
      labelSelector: windlass.dev/guard-rail=tampering
    patch: |-
      - op: add
        path: /spec/matchConditions/-
        value:
          name: not-the-hub
          expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
      - op: add
        path: /spec/matchConditions/-
        value:
          name: not-the-control-plane
          expression: >-
            !request.userInfo.username.startsWith('system:serviceaccount:kube-system:') &&
            !request.userInfo.username.startsWith('system:serviceaccount:openshift-infra:') &&
            !(request.userInfo.username in ['system:kube-controller-manager', 'system:kube-scheduler', 'system:apiserver',
            'system:cloud-controller-manager', 'system:controller:glbc', 'eks:fargate-scheduler']) &&
            !('system:nodes' in request.userInfo.?groups.orValue([]))
      - op: add
        path: /spec/matchConditions/-
        value:
          name: may-not-bypass
          expression: >-
            !authorizer.group('windlass.dev').resource('guardrails').namespace(
            request.resource.resource == 'namespaces' ? '' : request.?namespace.orValue('')).check('bypass').allowed()
