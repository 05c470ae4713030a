# Users can't place a version or decide about a rollout in the name of somebody else. To let a version pass windows or
# dependencies, they need the right to skip metric checks.
# A tool that replaces a placement may remove its decisions; the hub puts them back.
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
      - apiGroups: [addons.windlass.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [addons]
      - apiGroups: [cluster.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [memberclusters]
  matchConditions: []
  variables:
    - name: now
      expression: object.metadata.?annotations.orValue({})
    - name: before
      expression: "request.operation == 'CREATE' ? {} : oldObject.metadata.?annotations.orValue({})"
    # What the name of a decision also stands for.
    - name: details
      expression: >-
        {'pause': ['pause-reason', 'rollback-to'], 'requested': ['requested-reason', 'retry-of'],
        'placed': ['placed-content']}
    # The version of a rollback's pause is a detail, too. But anybody may add the number that its reason already names.
    - name: pausedFor
      expression: variables.now[?'windlass.dev/paused-for'].orValue('')
    - name: hasNewTarget
      expression: >-
        variables.pausedFor != variables.before[?'windlass.dev/paused-for'].orValue('') &&
        !(variables.now[?'windlass.dev/pause-reason'].orValue('') in
        ['rollback to version ' + variables.pausedFor, 'rollback to index ' + variables.pausedFor])
    # The decisions whose value or user is new, or whose details differ.
    - name: decided
      expression: >-
        ['pause', 'skip-windows', 'skip-dependencies', 'abort', 'requested', 'placed'].filter(name,
        name == 'pause' && variables.hasNewTarget ||
        [name, name + '-by'].map(key, 'windlass.dev/' + key).exists(key,
        key in variables.now && variables.now[?key] != variables.before[?key]) ||
        variables.details[?name].orValue([]).map(key, 'windlass.dev/' + key).exists(key,
        variables.now[?key] != variables.before[?key] && (key in variables.now || name != 'placed')))
    - name: stateBy
      expression: variables.now[?'windlass.dev/state-by'].orValue('')
  validations:
    - expression: >-
        variables.decided.all(name,
        variables.now[?('windlass.dev/' + name + '-by')].orValue('') == request.userInfo.username ||
        (name in variables.details && variables.now[?('windlass.dev/' + name + '-by')].orValue('') == ''))
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may record a decision about a rollout only in their own name: use windlass pause, ' +
        'resume, rollback, run or place, or remove the annotation windlass.dev/' + variables.decided.filter(name,
        variables.now[?('windlass.dev/' + name + '-by')].orValue('') != request.userInfo.username)[0] +
        '-by (docs/reference/decisions.md)'
    # With the generation, a later change of the state without a name doesn't count as this user's.
    - expression: >-
        variables.stateBy in ['', variables.before[?'windlass.dev/state-by'].orValue(''),
        string(object.metadata.?generation.orValue(1)) + '/' + request.userInfo.username]
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may stop or resume a run only in their own name: use windlass run stop or ' +
        'windlass run resume (docs/reference/decisions.md)'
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
