# Users can't decide about a rollout in the name of somebody else. To let a version pass windows or dependencies, they need
# the right to skip metric checks. A tool that replaces a placement may remove its decisions; the hub puts them back.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-decisions
  labels: {windlass.dev/guard-rail: tampering}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [clusterresourceplacements, resourceplacements, clusterstagedupdateruns, stagedupdateruns]
  matchConditions: []
  variables:
    - name: now
      expression: object.metadata.?annotations.orValue({})
    - name: before
      expression: "request.operation == 'CREATE' ? {} : oldObject.metadata.?annotations.orValue({})"
    # The decisions whose value or user is new.
    - name: decided
      expression: >-
        ['pause', 'skip-windows', 'skip-dependencies', 'abort', 'requested'].filter(name,
        ([name, name + '-by'] + (name == 'pause' ? ['rollback-to'] : [])).map(key, 'windlass.dev/' + key).exists(key,
        key in variables.now && variables.now[?key] != variables.before[?key]))
  validations:
    - expression: >-
        variables.decided.all(name,
        variables.now[?('windlass.dev/' + name + '-by')].orValue('') == request.userInfo.username ||
        (name == 'pause' && !('windlass.dev/pause-by' in variables.now)))
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may record a decision about a rollout only in their own name: use windlass pause, ' +
        'resume, rollback or run (docs/reference/decisions.md)'
    - expression: >-
        !variables.decided.exists(name, name.startsWith('skip-')) ||
        authorizer.group('placement.windlass.dev').resource(
        request.?namespace.orValue('') == '' ? 'clustermetricchecks' : 'metricchecks').namespace(
        request.?namespace.orValue('')).check('patch').allowed()
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not skip windows or dependencies: that needs the right to patch metric ' +
        'checks (docs/reference/decisions.md)'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-decisions
spec:
  policyName: windlass-decisions
  validationActions: [Deny]
