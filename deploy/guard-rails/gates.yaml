# Only the hub marks an update run as automatic. Users may stop, resume and delete such a run, and skip its metric
# checks (skips.yaml).
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-gates
  labels: {windlass.dev/guard-rail: tampering}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [clusterstagedupdateruns, stagedupdateruns]
      - apiGroups: [placement.windlass.dev]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [clustermetricchecks, metricchecks]
  matchConditions: []
  variables:
    - name: isCheck
      expression: request.resource.resource.endsWith('metricchecks')
    - name: annotationsBefore
      expression: "request.operation == 'CREATE' ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: labelsBefore
      expression: "request.operation == 'CREATE' ? {} : oldObject.metadata.?labels.orValue({})"
  validations:
    - expression: >-
        variables.isCheck || (
        object.metadata.?labels[?'windlass.dev/auto-run'] == variables.labelsBefore[?'windlass.dev/auto-run'] &&
        object.metadata.?annotations[?'windlass.dev/auto-run-intent'] ==
        variables.annotationsBefore[?'windlass.dev/auto-run-intent'])
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not set or remove the label windlass.dev/auto-run and the annotation ' +
        'windlass.dev/auto-run-intent of an update run: only the hub does (docs/operations/security.md, guard rails)'
    # With another owner, the garbage collector would delete the check, and its failures with it.
    - expression: >-
        !variables.isCheck || (
        object.spec.runName == oldObject.spec.runName &&
        object.spec.runUID == oldObject.spec.runUID &&
        object.spec.stageName == oldObject.spec.stageName &&
        object.spec.checkName == oldObject.spec.checkName &&
        object.spec.?dryRun == oldObject.spec.?dryRun &&
        object.metadata.?labels == oldObject.metadata.?labels &&
        object.metadata.?annotations == oldObject.metadata.?annotations &&
        object.metadata.?finalizers == oldObject.metadata.?finalizers &&
        object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences)
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may change only spec.skippedBy of a metric check: the rest belongs to the hub ' +
        '(docs/operations/security.md, guard rails)'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-gates
spec:
  policyName: windlass-gates
  validationActions: [Deny]
