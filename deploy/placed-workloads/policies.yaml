# The API server evaluates these policies once for each placement. kustomization.yaml adds what they have in common.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-workloads-placed
  labels: {windlass.dev/guard-rail: workloads}
spec:
  paramKind: {apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement}
  variables:
    - name: labels
      expression: namespaceObject.metadata.labels
    - name: selectors
      expression: >-
        params.spec.resourceSelectors.filter(s, s.group == '' && s.kind == 'Namespace' &&
        s.?name.orValue('') in ['', request.namespace] &&
        s.?labelSelector.?matchLabels.orValue({}).all(key,
        key in variables.labels && variables.labels[key] == s.labelSelector.matchLabels[key]) &&
        s.?labelSelector.?matchExpressions.orValue([]).all(e, (e.operator in ['In', 'Exists']) ==
        (e.key in variables.labels && (!(e.operator in ['In', 'NotIn']) || variables.labels[e.key] in e.values))))
    - name: isPlaced
      expression: >-
        variables.selectors.map(s, s.?selectionScope.orValue('NamespaceWithResources')).exists(scope,
        scope == 'NamespaceWithResources' || (scope == 'NamespaceWithResourceSelectors' && variables.selectsWorkloads))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-workloads-placed
spec:
  policyName: windlass-workloads-placed
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
  validationActions: [Deny]
---
# The parameters are the ResourcePlacements in the namespace of the request.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-workloads-placed-namespaced
  labels: {windlass.dev/guard-rail: workloads}
spec:
  paramKind: {apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourcePlacement}
  variables:
    - name: isPlaced
      expression: variables.selectsWorkloads
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-workloads-placed-namespaced
spec:
  policyName: windlass-workloads-placed-namespaced
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
  validationActions: [Deny]
