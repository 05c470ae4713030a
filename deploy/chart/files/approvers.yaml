# Generated from deploy/approvers by hack/chart. Do not edit.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata:
  name: windlass-approvers
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - clusterapprovalrequests/status
      - approvalrequests/status
  mutations:
  - jsonPatch:
      expression: 'variables.is == variables.due || !has(object.status) ? [] : variables.due
        == '''' ? [JSONPatch{op: ''remove'', path: ''/status/approvedBy''}] : [JSONPatch{op:
        ''add'', path: ''/status/approvedBy'', value: variables.due}]'
    patchType: JSONPatch
  reinvocationPolicy: Never
  variables:
  - expression: object.?status.?conditions.orValue([]).filter(c, c.status == 'True'
      && c.?observedGeneration.orValue(object.metadata.generation) == object.metadata.generation).map(c,
      c.type)
    name: held
  - expression: oldObject.?status.?conditions.orValue([]).filter(c, c.status == 'True'
      && c.?observedGeneration.orValue(oldObject.metadata.generation) == oldObject.metadata.generation).map(c,
      c.type)
    name: heldBefore
  - expression: variables.held.exists(t, t in ['Approved', 'ApprovalAccepted'])
    name: approved
  - expression: variables.heldBefore.exists(t, t in ['Approved', 'ApprovalAccepted'])
    name: before
  - expression: '''ApprovalAccepted'' in variables.heldBefore'
    name: accepted
  - expression: object.?status.?approvedBy.orValue('')
    name: is
  - expression: 'variables.accepted || (variables.approved && variables.before) ?
      oldObject.?status.?approvedBy.orValue('''') : variables.approved ? request.userInfo.username
      : '''''
    name: due
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata:
  name: windlass-approvers
spec:
  policyName: windlass-approvers
