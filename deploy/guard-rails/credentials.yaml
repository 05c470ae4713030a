# Credentials of member clusters belong only in fleet-system. This applies to all users. A Secret that already had the
# label is exempt, so that you can still update and delete it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-credentials
  labels: {windlass.dev/guard-rail: credentials}
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector:
      matchExpressions:
        - {key: windlass.dev/cluster, operator: Exists}
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [secrets]
  matchConditions:
    - name: not-where-the-hub-keeps-them
      expression: request.namespace != 'fleet-system'
  validations:
    - expression: >-
        request.operation == 'UPDATE' &&
        oldObject.metadata.?labels[?'windlass.dev/cluster'].hasValue()
      reason: Forbidden
      messageExpression: >-
        'the label windlass.dev/cluster marks credentials of member clusters, which belong in namespace ' +
        'fleet-system only; the hub does not read them in ' + request.namespace
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-credentials
spec:
  policyName: windlass-credentials
  validationActions: [Deny]
