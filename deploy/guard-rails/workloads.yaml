# The hub stores workloads to place them, not to run them, so this policy blocks their Pods. No user is exempt, because
# controllers create the Pods. A namespace can be exempt by name or by label. If the policy can't be evaluated, it
# admits Pods: running a few unwanted Pods is better than starting none.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-workloads
  labels: {windlass.dev/guard-rail: workloads}
spec:
  failurePolicy: Ignore
  matchConstraints:
    namespaceSelector:
      matchExpressions:
        - {key: windlass.dev/allow-workloads, operator: NotIn, values: ["true"]}
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [pods]
      - apiGroups: [apps]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [replicasets]
  matchConditions:
    - name: outside-reserved-namespaces
      expression: "!request.namespace.startsWith('fleet-') && !request.namespace.startsWith('kube-')"
  validations:
    - expression: "false"
      reason: Forbidden
      messageExpression: >-
        request.resource.resource + ' are not run on the hub: place a Deployment, or label namespace ' +
        request.namespace + ' windlass.dev/allow-workloads=true (docs/deploy.md, guard rails)'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-workloads
spec:
  policyName: windlass-workloads
  validationActions: [Deny]
