# In namespaces with the label environment=production, ResourcePlacements must use the class production.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: require-class
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {environment: production}}
    resourceRules:
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [resourceplacements]
  matchConditions:
    # The hub must be able to set and remove its finalizers on placements that are older than this policy.
    - name: not-the-hub
      expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
    - name: not-being-deleted
      expression: "!has(object.metadata.deletionTimestamp)"
  validations:
    - expression: object.metadata.?annotations[?'windlass.dev/class'].orValue('') == 'production'
      message: set the annotation windlass.dev/class to production
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: require-class
spec:
  policyName: require-class
  validationActions: [Deny]
