# Users can't forge who approved an update run. Our commands write the name; deploy/approvers adds it for other tools.
# Nobody is exempt, because administrators never need to write this field.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-approvals
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [clusterapprovalrequests/status, approvalrequests/status]
  # Like the hub, this policy ignores conditions of another generation.
  variables:
    - name: held
      expression: >-
        object.?status.?conditions.orValue([]).filter(c, c.status == 'True' &&
        c.?observedGeneration.orValue(object.metadata.generation) == object.metadata.generation).map(c, c.type)
    - name: heldBefore
      expression: >-
        oldObject.?status.?conditions.orValue([]).filter(c, c.status == 'True' &&
        c.?observedGeneration.orValue(oldObject.metadata.generation) == oldObject.metadata.generation).map(c, c.type)
    - name: approved
      expression: "'Approved' in variables.held"
    - name: accepted
      expression: "'ApprovalAccepted' in variables.held"
    - name: acceptedBefore
      expression: "'ApprovalAccepted' in variables.heldBefore"
    - name: isNew
      expression: variables.approved && !('Approved' in variables.heldBefore) && !variables.acceptedBefore
    - name: by
      expression: object.?status.?approvedBy.orValue('')
    - name: byBefore
      expression: oldObject.?status.?approvedBy.orValue('')
  validations:
    # A new approval carries the approver's name or no name. It can't keep the name from an earlier approval.
    - expression: >-
        variables.isNew ? variables.by in ['', request.userInfo.username] :
        variables.by == variables.byBefore ||
        (variables.by == '' && !variables.approved && !variables.acceptedBefore)
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not set status.approvedBy: an approval can name only the approver ' +
        '(docs/operations/security.md, who approved)'
    # The log shows the message as the approver's reason.
    - expression: >-
        !variables.approved || variables.by in ['', request.userInfo.username] ||
        object.status.conditions.filter(c, c.type == 'Approved').map(c, c.?message.orValue('')) ==
        oldObject.?status.?conditions.orValue([]).filter(c, c.type == 'Approved').map(c, c.?message.orValue(''))
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + " may not change the message of another user's approval " +
        '(docs/operations/security.md, who approved)'
    # Without this rule, a user could approve without leaving a name.
    - expression: variables.approved || variables.acceptedBefore || !variables.accepted
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not set ApprovalAccepted on a request that nobody has approved: ' +
        'set the condition Approved (docs/reference/update-runs.md)'
    # Without this rule, another user could approve the request again.
    - expression: variables.accepted || !variables.acceptedBefore
      reason: Forbidden
      message: an approval that has been accepted can't be withdrawn (docs/operations/security.md, who approved)
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-approvals
spec:
  policyName: windlass-approvals
  validationActions: [Deny]
