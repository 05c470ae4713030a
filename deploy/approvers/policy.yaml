# Records the user who approves, regardless of the name in the request. Nobody is exempt, not even the hub. The name
# does not change after the hub accepts the approval.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: windlass-approvers
spec:
  failurePolicy: Fail
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [clusterapprovalrequests/status, approvalrequests/status]
  variables:
    # Like the hub, this policy ignores conditions of another generation and treats ApprovalAccepted alone as an
    # approval.
    - name: held
      expression: >-
        object.?status.?conditions.orValue([]).filter(c, c.status == 'True' &&
        c.?observedGeneration.orValue(object.metadata.generation) == object.metadata.generation).map(c, c.type)
    - name: heldBefore
      expression: >-
        oldObject.?status.?conditions.orValue([]).filter(c, c.status == 'True' &&
        c.?observedGeneration.orValue(oldObject.metadata.generation) == oldObject.metadata.generation).map(c, c.type)
    - name: approved
      expression: variables.held.exists(t, t in ['Approved', 'ApprovalAccepted'])
    - name: before
      expression: variables.heldBefore.exists(t, t in ['Approved', 'ApprovalAccepted'])
    - name: accepted
      expression: "'ApprovalAccepted' in variables.heldBefore"
    - name: is
      expression: object.?status.?approvedBy.orValue('')
    - name: due
      expression: >-
        variables.accepted || (variables.approved && variables.before) ? oldObject.?status.?approvedBy.orValue('') :
        variables.approved ? request.userInfo.username : ''
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: >-
          variables.is == variables.due || !has(object.status) ? [] :
          variables.due == '' ? [JSONPatch{op: 'remove', path: '/status/approvedBy'}] :
          [JSONPatch{op: 'add', path: '/status/approvedBy', value: variables.due}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: windlass-approvers
spec:
  policyName: windlass-approvers
