# Protects everything in fleet-system and in the member namespaces, with these exceptions. Anyone may write events.
# Evictions drain nodes and respect the disruption budget. CNI plugins use their own accounts to write a Pod's address
# to its status before the Pod can start.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-namespace-contents
  labels: {windlass.dev/guard-rail: tampering}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: ["*"]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: ["*/*"]
        scope: Namespaced
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CONNECT]
        resources: [pods/exec, pods/attach]
    excludeResourceRules:
      - apiGroups: ["", events.k8s.io]
        apiVersions: ["*"]
        operations: ["*"]
        resources: [events]
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [pods/eviction]
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [pods/status]
      - apiGroups: [authorization.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [localsubjectaccessreviews]
  matchConditions:
    - name: in-a-namespace-of-the-fleet
      expression: request.namespace == 'fleet-system' || request.namespace.startsWith('fleet-member-')
  validations:
    - expression: "false"
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not ' + request.operation + ' ' + request.resource.resource +
        ' in namespace ' + request.namespace + ': it belongs to the fleet (docs/deploy.md, guard rails)'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-namespace-contents
spec:
  policyName: windlass-namespace-contents
  validationActions: [Deny]
