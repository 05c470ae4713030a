# Generated from deploy/guard-rails by hack/chart. Do not edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: windlass-guard-rails-bypass
rules:
- apiGroups:
  - windlass.dev
  resources:
  - guardrails
  verbs:
  - bypass
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: tampering
  name: windlass-agent-accounts
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: '!(request.resource.resource == ''serviceaccounts'' && request.?subResource.orValue('''')
      == ''token'' && request.userInfo.username == ''system:serviceaccount:fleet-agents:''
      + request.name)'
    name: not-its-own-token
  - expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
    name: not-the-hub
  - expression: '!request.userInfo.username.startsWith(''system:serviceaccount:kube-system:'')
      && !request.userInfo.username.startsWith(''system:serviceaccount:openshift-infra:'')
      && !(request.userInfo.username in [''system:kube-controller-manager'', ''system:kube-scheduler'',
      ''system:apiserver'', ''system:cloud-controller-manager'', ''system:controller:glbc'',
      ''eks:fargate-scheduler'']) && !(''system:nodes'' in request.userInfo.?groups.orValue([]))'
    name: not-the-control-plane
  - expression: '!authorizer.group(''windlass.dev'').resource(''guardrails'').namespace(
      request.resource.resource == ''namespaces'' ? '''' : request.?namespace.orValue('''')).check(''bypass'').allowed()'
    name: may-not-bypass
  matchConstraints:
    excludeResourceRules:
    - apiGroups:
      - ""
      - events.k8s.io
      apiVersions:
      - '*'
      operations:
      - '*'
      resources:
      - events
    - apiGroups:
      - authorization.k8s.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      resources:
      - localsubjectaccessreviews
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: fleet-agents
        windlass.dev/agent-accounts: "true"
    resourceRules:
    - apiGroups:
      - '*'
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - '*/*'
      scope: Namespaced
  validations:
  - expression: "false"
    messageExpression: 'request.userInfo.username + '' may not '' + request.operation
      + '' '' + request.resource.resource + '' in namespace fleet-agents: it has the
      accounts of agents (docs/operations/security.md, guard rails)'''
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-approvals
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
  validations:
  - expression: 'variables.isNew ? variables.by in ['''', request.userInfo.username]
      : variables.by == variables.byBefore || (variables.by == '''' && !variables.approved
      && !variables.acceptedBefore)'
    messageExpression: 'request.userInfo.username + '' may not set status.approvedBy:
      an approval can name only the approver '' + ''(docs/operations/security.md,
      who approved)'''
    reason: Forbidden
  - expression: '!variables.approved || variables.by in ['''', request.userInfo.username]
      || object.status.conditions.filter(c, c.type == ''Approved'').map(c, c.?message.orValue(''''))
      == oldObject.?status.?conditions.orValue([]).filter(c, c.type == ''Approved'').map(c,
      c.?message.orValue(''''))'
    messageExpression: request.userInfo.username + " may not change the message of
      another user's approval " + '(docs/operations/security.md, who approved)'
    reason: Forbidden
  - expression: variables.approved || variables.acceptedBefore || !variables.accepted
    messageExpression: 'request.userInfo.username + '' may not set ApprovalAccepted
      on a request that nobody has approved: '' + ''set the condition Approved (docs/reference/update-runs.md)'''
    reason: Forbidden
  - expression: variables.accepted || !variables.acceptedBefore
    message: an approval that has been accepted can't be withdrawn (docs/operations/security.md,
      who approved)
    reason: Forbidden
  variables:
  - expression: object.?status.?conditions.orValue([]).filter(c, c.status == 'True'
      && c.?observedGeneration.orValue(object.metadata.generation) == object.metadata.generation).map(c,
      c.type)
    name: held
  - expression: oldObject.?status.?conditions.orValue([]).filter(c, c.status == 'True'
      && c.?observedGeneration.orValue(oldObject.metadata.generation) == oldObject.metadata.generation).map(c,
      c.type)
    name: heldBefore
  - expression: '''Approved'' in variables.held'
    name: approved
  - expression: '''ApprovalAccepted'' in variables.held'
    name: accepted
  - expression: '''ApprovalAccepted'' in variables.heldBefore'
    name: acceptedBefore
  - expression: variables.approved && !('Approved' in variables.heldBefore) && !variables.acceptedBefore
    name: isNew
  - expression: object.?status.?approvedBy.orValue('')
    name: by
  - expression: oldObject.?status.?approvedBy.orValue('')
    name: byBefore
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: tampering
  name: windlass-crds
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: '[(request.operation == ''DELETE'' ? oldObject : object).spec.group].exists(group,
      group in [''placement.kubernetes-fleet.io'', ''cluster.kubernetes-fleet.io'']
      || group.endsWith(''.windlass.dev''))'
    name: of-the-fleet
  - expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
    name: not-the-hub
  - expression: '!request.userInfo.username.startsWith(''system:serviceaccount:kube-system:'')
      && !request.userInfo.username.startsWith(''system:serviceaccount:openshift-infra:'')
      && !(request.userInfo.username in [''system:kube-controller-manager'', ''system:kube-scheduler'',
      ''system:apiserver'', ''system:cloud-controller-manager'', ''system:controller:glbc'',
      ''eks:fargate-scheduler'']) && !(''system:nodes'' in request.userInfo.?groups.orValue([]))'
    name: not-the-control-plane
  - expression: '!authorizer.group(''windlass.dev'').resource(''guardrails'').namespace(
      request.resource.resource == ''namespaces'' ? '''' : request.?namespace.orValue('''')).check(''bypass'').allowed()'
    name: may-not-bypass
  matchConstraints:
    resourceRules:
    - apiGroups:
      - apiextensions.k8s.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - customresourcedefinitions
      - customresourcedefinitions/status
  validations:
  - expression: "false"
    messageExpression: request.userInfo.username + ' may not ' + request.operation
      + ' the CRDs of the fleet (docs/operations/security.md, guard rails)'
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: credentials
  name: windlass-credentials
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.namespace != 'fleet-system'
    name: not-where-the-hub-keeps-them
  matchConstraints:
    objectSelector:
      matchExpressions:
      - key: windlass.dev/cluster
        operator: Exists
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - secrets
  validations:
  - expression: request.operation == 'UPDATE' && oldObject.metadata.?labels[?'windlass.dev/cluster'].hasValue()
    messageExpression: '''the label windlass.dev/cluster marks credentials of member
      clusters, which belong in namespace '' + ''fleet-system only; the hub does not
      read them in '' + request.namespace'
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: tampering
  name: windlass-decisions
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
    name: not-the-hub
  - expression: '!request.userInfo.username.startsWith(''system:serviceaccount:kube-system:'')
      && !request.userInfo.username.startsWith(''system:serviceaccount:openshift-infra:'')
      && !(request.userInfo.username in [''system:kube-controller-manager'', ''system:kube-scheduler'',
      ''system:apiserver'', ''system:cloud-controller-manager'', ''system:controller:glbc'',
      ''eks:fargate-scheduler'']) && !(''system:nodes'' in request.userInfo.?groups.orValue([]))'
    name: not-the-control-plane
  - expression: '!authorizer.group(''windlass.dev'').resource(''guardrails'').namespace(
      request.resource.resource == ''namespaces'' ? '''' : request.?namespace.orValue('''')).check(''bypass'').allowed()'
    name: may-not-bypass
  matchConstraints:
    resourceRules:
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - clusterresourceplacements
      - resourceplacements
      - clusterstagedupdateruns
      - stagedupdateruns
    - apiGroups:
      - addons.windlass.dev
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - addons
    - apiGroups:
      - cluster.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - memberclusters
  validations:
  - expression: variables.decided.all(name, variables.now[?('windlass.dev/' + name
      + '-by')].orValue('') == request.userInfo.username || (name in variables.details
      && variables.now[?('windlass.dev/' + name + '-by')].orValue('') == ''))
    messageExpression: 'request.userInfo.username + '' may record a decision about
      a rollout only in their own name: use windlass pause, '' + ''resume, rollback,
      run or place, or remove the annotation windlass.dev/'' + variables.decided.filter(name,
      variables.now[?(''windlass.dev/'' + name + ''-by'')].orValue('''') != request.userInfo.username)[0]
      + ''-by (docs/reference/decisions.md)'''
    reason: Forbidden
  - expression: variables.stateBy in ['', variables.before[?'windlass.dev/state-by'].orValue(''),
      string(object.metadata.?generation.orValue(1)) + '/' + request.userInfo.username]
    messageExpression: 'request.userInfo.username + '' may stop or resume a run only
      in their own name: use windlass run stop or '' + ''windlass run resume (docs/reference/decisions.md)'''
    reason: Forbidden
  - expression: '!variables.decided.exists(name, name.startsWith(''skip-'')) || authorizer.group(''placement.windlass.dev'').resource(
      request.?namespace.orValue('''') == '''' ? ''clustermetricchecks'' : ''metricchecks'').namespace(
      request.?namespace.orValue('''')).check(''patch'').allowed()'
    messageExpression: 'request.userInfo.username + '' may not skip windows or dependencies:
      that needs the right to patch metric '' + ''checks (docs/reference/decisions.md)'''
    reason: Forbidden
  variables:
  - expression: object.metadata.?annotations.orValue({})
    name: now
  - expression: 'request.operation == ''CREATE'' ? {} : oldObject.metadata.?annotations.orValue({})'
    name: before
  - expression: '{''pause'': [''pause-reason'', ''rollback-to''], ''requested'': [''requested-reason'',
      ''retry-of''], ''placed'': [''placed-content'']}'
    name: details
  - expression: variables.now[?'windlass.dev/paused-for'].orValue('')
    name: pausedFor
  - expression: variables.pausedFor != variables.before[?'windlass.dev/paused-for'].orValue('')
      && !(variables.now[?'windlass.dev/pause-reason'].orValue('') in ['rollback to
      version ' + variables.pausedFor, 'rollback to index ' + variables.pausedFor])
    name: hasNewTarget
  - expression: '[''pause'', ''skip-windows'', ''skip-dependencies'', ''abort'', ''requested'',
      ''placed''].filter(name, name == ''pause'' && variables.hasNewTarget || [name,
      name + ''-by''].map(key, ''windlass.dev/'' + key).exists(key, key in variables.now
      && variables.now[?key] != variables.before[?key]) || variables.details[?name].orValue([]).map(key,
      ''windlass.dev/'' + key).exists(key, variables.now[?key] != variables.before[?key]
      && (key in variables.now || name != ''placed'')))'
    name: decided
  - expression: variables.now[?'windlass.dev/state-by'].orValue('')
    name: stateBy
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: envelopes
  name: windlass-envelope-authors
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - resourceenvelopes
  paramKind:
    apiVersion: v1
    kind: ConfigMap
  validations:
  - expression: request.namespace != 'fleet-system' || request.?name.orValue('') !=
      'windlass-envelope-authors'
    messageExpression: '''the policy checks ['' + params.?data.?checked.orValue('''')
      + '']'''
    reason: Invalid
  - expression: '!variables.rbac.exists(it, it.?kind.orValue('''') == ''Role'') ||
      authorizer.group(''rbac.authorization.k8s.io'').resource(''roles'').namespace(request.namespace)
      .check(''escalate'').allowed()'
    message: an envelope with a Role needs the right to escalate roles in its namespace;
      ask an administrator to write it, or to start the hub with --allowed-in-namespaced-placements=rbac
    reason: Forbidden
  - expression: variables.bindings.size() == 0 || (variables.mayBindAny || variables.mayBindThese)
      && authorizer.group('rbac.authorization.k8s.io').resource('rolebindings').namespace(request.namespace)
      .check('create').allowed()
    message: an envelope with a RoleBinding needs the rights to create rolebindings
      and to bind their roles in its namespace; ask an administrator to write it,
      or to start the hub with --allowed-in-namespaced-placements=rbac
    reason: Forbidden
  - expression: (!variables.limits.exists(kind, kind == 'ResourceQuota') || authorizer.group('').resource('resourcequotas').namespace(request.namespace).check(variables.verb).allowed())
      && (!variables.limits.exists(kind, kind == 'LimitRange') || authorizer.group('').resource('limitranges').namespace(request.namespace).check(variables.verb).allowed())
    message: an envelope with a ResourceQuota or LimitRange needs the right to change
      those in its namespace; ask an administrator to write it, or to start the hub
      with --allowed-in-namespaced-placements=quota
    reason: Forbidden
  variables:
  - expression: 'request.userInfo.username == ''system:serviceaccount:fleet-system:windlass''
      ? [] : params.?data.?checked.orValue('''').split('','')'
    name: checked
  - expression: 'object == null ? [] : object.data.map(key, object.data[key])'
    name: objects
  - expression: 'oldObject == null ? [] : oldObject.data.map(key, oldObject.data[key])'
    name: earlier
  - expression: object == null || oldObject == null || object.data != oldObject.data
      || object.metadata.generation != oldObject.metadata.generation || object.metadata.?labels.orValue({})
      != oldObject.metadata.?labels.orValue({}) || object.metadata.?annotations[?'windlass.dev/confirmed'].orValue('')
      != oldObject.metadata.?annotations[?'windlass.dev/confirmed'].orValue('')
    name: isAuthor
  - expression: '''rbac'' in variables.checked && variables.isAuthor ? variables.objects.filter(it,
      it.?apiVersion.orValue('''') == ''rbac.authorization.k8s.io/v1'') : []'
    name: rbac
  - expression: variables.rbac.filter(it, it.?kind.orValue('') == 'RoleBinding')
    name: bindings
  - expression: '''quota'' in variables.checked && (variables.isAuthor || object.metadata.?ownerReferences.orValue([])
      != oldObject.metadata.?ownerReferences.orValue([])) ? (variables.objects + variables.earlier).filter(it,
      it.?apiVersion.orValue('''') == ''v1'') .map(it, it.?kind.orValue('''')) : []'
    name: limits
  - expression: 'object == null ? ''delete'' : ''update'''
    name: verb
  - expression: '[''roles'', ''clusterroles''].all(resource, !variables.bindings.exists(it,
      (it.?roleRef.?kind.orValue('''') == ''Role'') == (resource == ''roles'')) ||
      authorizer.group(''rbac.authorization.k8s.io'').resource(resource).namespace(request.namespace)
      .check(''bind'').allowed())'
    name: mayBindAny
  - expression: 'variables.bindings.size() <= 2 && variables.bindings.all(it, authorizer.group(''rbac.authorization.k8s.io'')
      .resource(it.?roleRef.?kind.orValue('''') == ''Role'' ? ''roles'' : ''clusterroles'').namespace(request.namespace)
      .name(string(it.?roleRef.?name.orValue(''''))).check(''bind'').allowed())'
    name: mayBindThese
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: tampering
  name: windlass-fleet-fields
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
    name: not-the-hub
  - expression: '!request.userInfo.username.startsWith(''system:serviceaccount:kube-system:'')
      && !request.userInfo.username.startsWith(''system:serviceaccount:openshift-infra:'')
      && !(request.userInfo.username in [''system:kube-controller-manager'', ''system:kube-scheduler'',
      ''system:apiserver'', ''system:cloud-controller-manager'', ''system:controller:glbc'',
      ''eks:fargate-scheduler'']) && !(''system:nodes'' in request.userInfo.?groups.orValue([]))'
    name: not-the-control-plane
  - expression: '!authorizer.group(''windlass.dev'').resource(''guardrails'').namespace(
      request.resource.resource == ''namespaces'' ? '''' : request.?namespace.orValue('''')).check(''bypass'').allowed()'
    name: may-not-bypass
  matchConstraints:
    resourceRules:
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - clusterresourceplacements
      - resourceplacements
      - clusterschedulingpolicysnapshots
      - schedulingpolicysnapshots
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - clusterresourcebindings
      - resourcebindings
    - apiGroups:
      - cluster.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - memberclusters
  validations:
  - expression: request.operation == 'CREATE' || oldObject.metadata.?finalizers.orValue([]).all(f,
      !f.startsWith('kubernetes-fleet.io/') || f in object.metadata.?finalizers.orValue([]))
    messageExpression: 'request.userInfo.username + '' may not remove the finalizers
      kubernetes-fleet.io/* of '' + request.resource.resource + '': only the hub does
      (docs/operations/security.md, guard rails)'''
    reason: Forbidden
  - expression: '!variables.isBinding || ( object.spec.targetCluster == oldObject.spec.targetCluster
      && object.spec.schedulingPolicySnapshotName == oldObject.spec.schedulingPolicySnapshotName
      && object.spec.clusterDecision == oldObject.spec.clusterDecision && object.spec.?applyStrategy
      == oldObject.spec.?applyStrategy && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      && [''replaces-uid'', ''replaces-version'', ''replaces'', ''replacement'', ''failed-over'',
      ''moves-to'', ''moving-replicas'', ''replicas'', ''available-digests'', ''last-available'',
      ''evicting'', ''paused-since''].map(name, ''windlass.dev/'' + name).all(key,
      variables.annotations[?key] == variables.annotationsBefore[?key]) && variables.labels[?''kubernetes-fleet.io/parent-CRP'']
      == variables.labelsBefore[?''kubernetes-fleet.io/parent-CRP''])'
    messageExpression: 'request.userInfo.username + '' may change only the resource
      snapshot, overrides and state of a binding: '' + ''the rest belongs to the hub
      (docs/operations/security.md, guard rails)'''
    reason: Forbidden
  - expression: '[''windlass.dev/ledger'', ''windlass.dev/auto-run-record''].all(key,
      !(key in variables.annotations) || variables.annotations[?key] == variables.annotationsBefore[?key])'
    messageExpression: 'request.userInfo.username + '' may not set the annotation
      windlass.dev/ledger or windlass.dev/auto-run-record: only the hub does; '' +
      ''remove it from the manifest (docs/operations/security.md, guard rails)'''
    reason: Forbidden
  - expression: '!variables.isCluster || [''delivery'', ''purge'', ''delete-data'',
      ''force-leave'', ''migrate-to''].map(name, ''windlass.dev/'' + name).all(key,
      variables.annotations[?key] == variables.annotationsBefore[?key])'
    messageExpression: 'request.userInfo.username + '' may not set the annotations
      windlass.dev/delivery, windlass.dev/purge, '' + ''windlass.dev/delete-data,
      windlass.dev/force-leave and windlass.dev/migrate-to of a '' + ''MemberCluster:
      join, leave and migrate do (docs/operations/security.md, guard rails)'''
    reason: Forbidden
  - expression: '!variables.isCluster || variables.annotations[?''windlass.dev/lost'']
      == variables.annotationsBefore[?''windlass.dev/lost'']'
    messageExpression: 'request.userInfo.username + '' may not set or remove the annotation
      windlass.dev/lost of a MemberCluster: '' + ''ask an administrator (docs/operations/security.md,
      guard rails)'''
    reason: Forbidden
  - expression: '!variables.isCluster || request.operation == ''CREATE'' || object.spec.identity
      == oldObject.spec.identity'
    messageExpression: 'request.userInfo.username + '' may not change the identity
      of a MemberCluster (spec.identity): join sets it '' + ''(docs/operations/security.md,
      guard rails)'''
    reason: Forbidden
  variables:
  - expression: request.resource.resource.endsWith('bindings')
    name: isBinding
  - expression: request.resource.resource == 'memberclusters'
    name: isCluster
  - expression: object.metadata.?annotations.orValue({})
    name: annotations
  - expression: 'request.operation == ''CREATE'' ? {} : oldObject.metadata.?annotations.orValue({})'
    name: annotationsBefore
  - expression: object.metadata.?labels.orValue({})
    name: labels
  - expression: 'request.operation == ''CREATE'' ? {} : oldObject.metadata.?labels.orValue({})'
    name: labelsBefore
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: tampering
  name: windlass-fleet-objects
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
    name: not-the-hub
  - expression: '!request.userInfo.username.startsWith(''system:serviceaccount:kube-system:'')
      && !request.userInfo.username.startsWith(''system:serviceaccount:openshift-infra:'')
      && !(request.userInfo.username in [''system:kube-controller-manager'', ''system:kube-scheduler'',
      ''system:apiserver'', ''system:cloud-controller-manager'', ''system:controller:glbc'',
      ''eks:fargate-scheduler'']) && !(''system:nodes'' in request.userInfo.?groups.orValue([]))'
    name: not-the-control-plane
  - expression: '!authorizer.group(''windlass.dev'').resource(''guardrails'').namespace(
      request.resource.resource == ''namespaces'' ? '''' : request.?namespace.orValue('''')).check(''bypass'').allowed()'
    name: may-not-bypass
  matchConstraints:
    resourceRules:
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - clusterresourcesnapshots
      - clusterresourcesnapshots/status
      - clusterschedulingpolicysnapshots
      - clusterschedulingpolicysnapshots/status
      - clusterresourceoverridesnapshots
      - resourceoverridesnapshots
      - resourcesnapshots
      - resourcesnapshots/status
      - schedulingpolicysnapshots
      - schedulingpolicysnapshots/status
      - clusterresourceplacementstatuses
      - clusterapprovalrequests
      - approvalrequests
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - DELETE
      resources:
      - clusterresourcebindings
      - resourcebindings
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - clusterresourcebindings/status
      - resourcebindings/status
      - clusterresourceplacements/status
      - resourceplacements/status
      - clusterstagedupdateruns/status
      - stagedupdateruns/status
      - clusterresourceplacementevictions/status
    - apiGroups:
      - cluster.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - memberclusters/status
    - apiGroups:
      - addons.windlass.dev
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - addoncharts
    - apiGroups:
      - addons.windlass.dev
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - addonrepositories/status
      - addons/status
    - apiGroups:
      - placement.windlass.dev
      apiVersions:
      - '*'
      operations:
      - CREATE
      - DELETE
      resources:
      - clustermetricchecks
      - metricchecks
    - apiGroups:
      - placement.windlass.dev
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - clustermetricchecks/status
      - metricchecks/status
      - placementclasses/status
    - apiGroups:
      - placement.windlass.dev
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - clusterplacementlogs
      - placementlogs
  validations:
  - expression: "false"
    messageExpression: 'request.userInfo.username + '' may not '' + request.operation
      + '' '' + request.resource.resource + (has(request.subResource) && request.subResource
      != '''' ? ''/'' + request.subResource : '''') + '': only the hub does (docs/operations/security.md,
      guard rails)'''
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: tampering
  name: windlass-gates
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
    name: not-the-hub
  - expression: '!request.userInfo.username.startsWith(''system:serviceaccount:kube-system:'')
      && !request.userInfo.username.startsWith(''system:serviceaccount:openshift-infra:'')
      && !(request.userInfo.username in [''system:kube-controller-manager'', ''system:kube-scheduler'',
      ''system:apiserver'', ''system:cloud-controller-manager'', ''system:controller:glbc'',
      ''eks:fargate-scheduler'']) && !(''system:nodes'' in request.userInfo.?groups.orValue([]))'
    name: not-the-control-plane
  - expression: '!authorizer.group(''windlass.dev'').resource(''guardrails'').namespace(
      request.resource.resource == ''namespaces'' ? '''' : request.?namespace.orValue('''')).check(''bypass'').allowed()'
    name: may-not-bypass
  matchConstraints:
    resourceRules:
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - clusterstagedupdateruns
      - stagedupdateruns
    - apiGroups:
      - placement.windlass.dev
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - clustermetricchecks
      - metricchecks
  validations:
  - expression: variables.isCheck || ( object.metadata.?labels[?'windlass.dev/auto-run']
      == variables.labelsBefore[?'windlass.dev/auto-run'] && object.metadata.?annotations[?'windlass.dev/auto-run-intent']
      == variables.annotationsBefore[?'windlass.dev/auto-run-intent'])
    messageExpression: 'request.userInfo.username + '' may not set or remove the label
      windlass.dev/auto-run and the annotation '' + ''windlass.dev/auto-run-intent
      of an update run: only the hub does (docs/operations/security.md, guard rails)'''
    reason: Forbidden
  - expression: '!variables.isCheck || ( object.spec.runName == oldObject.spec.runName
      && object.spec.runUID == oldObject.spec.runUID && object.spec.stageName == oldObject.spec.stageName
      && object.spec.checkName == oldObject.spec.checkName && object.spec.?dryRun
      == oldObject.spec.?dryRun && object.metadata.?labels == oldObject.metadata.?labels
      && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?finalizers
      == oldObject.metadata.?finalizers && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences)'
    messageExpression: 'request.userInfo.username + '' may change only spec.skippedBy
      of a metric check: the rest belongs to the hub '' + ''(docs/operations/security.md,
      guard rails)'''
    reason: Forbidden
  variables:
  - expression: request.resource.resource.endsWith('metricchecks')
    name: isCheck
  - expression: 'request.operation == ''CREATE'' ? {} : oldObject.metadata.?annotations.orValue({})'
    name: annotationsBefore
  - expression: 'request.operation == ''CREATE'' ? {} : oldObject.metadata.?labels.orValue({})'
    name: labelsBefore
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: hub
  name: windlass-hub-itself
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username == 'system:serviceaccount:fleet-system:windlass'
    name: by-the-hub
  matchConstraints:
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - namespaces
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - secrets
    - apiGroups:
      - rbac.authorization.k8s.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - roles
      - rolebindings
    - apiGroups:
      - placement.kubernetes-fleet.io
      apiVersions:
      - '*'
      operations:
      - DELETE
      resources:
      - clusterresourceplacements
  validations:
  - expression: '!variables.isSecret || variables.place == ''fleet-system'' && request.operation
      == ''UPDATE'' || object.type == ''windlass.dev/values'' && (variables.place
      == ''windlass-secrets'' || variables.place.startsWith(''fleet-member-''))'
    messageExpression: '''the hub may not '' + request.operation + '' this Secret
      in '' + variables.place + '': it writes only placed values and credentials (docs/operations/security.md,
      guard rails)'''
    reason: Forbidden
  - expression: '!variables.isPlacement || oldObject.metadata.name.startsWith(''addon-'')
      && oldObject.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind
      == ''Addon'')'
    messageExpression: '''the hub may not DELETE the placement '' + oldObject.metadata.name
      + '': it deletes only those of Addons (docs/operations/security.md, guard rails)'''
    reason: Forbidden
  - expression: variables.isPlacement || variables.isSecret || variables.place.startsWith('fleet-member-')
      || variables.isForAnAddon
    messageExpression: '''the hub may not '' + request.operation + '' '' + request.resource.resource
      + '' of '' + variables.place + '': it manages only member namespaces, fleet-member-*
      (docs/operations/security.md, guard rails)'''
    reason: Forbidden
  variables:
  - expression: 'request.resource.resource == ''namespaces'' ? (request.operation
      == ''DELETE'' ? oldObject : object).metadata.name : request.?namespace.orValue('''')'
    name: place
  - expression: request.resource.resource == 'namespaces' && request.operation ==
      'CREATE' && !['fleet-', 'kube-', 'windlass-'].exists(prefix, variables.place.startsWith(prefix))
      && !object.metadata.?labels[?'windlass.dev/allow-workloads'].hasValue()
    name: isForAnAddon
  - expression: request.resource.resource == 'clusterresourceplacements'
    name: isPlacement
  - expression: request.resource.resource == 'secrets'
    name: isSecret
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: tampering
  name: windlass-namespace-contents
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.namespace == 'fleet-system' || request.namespace.startsWith('fleet-member-')
    name: in-a-namespace-of-the-fleet
  - expression: '!(request.operation == ''UPDATE'' && request.resource.group in ['''',
      ''networking.k8s.io''] && request.resource.resource in [''services'', ''ingresses'']
      && object.spec == oldObject.spec && object.metadata.?labels == oldObject.metadata.?labels
      && object.metadata.?annotations == oldObject.metadata.?annotations && object.metadata.?ownerReferences
      == oldObject.metadata.?ownerReferences)'
    name: not-a-finalizer-of-a-load-balancer
  - expression: '!(request.userInfo.username == ''system:serviceaccount:cert-manager:cert-manager''
      && request.namespace == ''fleet-system'' && request.operation != ''CONNECT''
      && ( request.resource.group in [''cert-manager.io'', ''acme.cert-manager.io'']
      || request.resource.resource in [''ingresses'', ''httproutes''] || (request.resource.resource
      in [''pods'', ''services''] && [object, oldObject].all(o, o == null || o.metadata.?labels[?''acme.cert-manager.io/http01-solver''].hasValue()))
      || (request.resource.resource == ''secrets'' && [object, oldObject].all(o, o
      == null || !(o.metadata.?name.orValue('''').startsWith(''windlass-cluster-'')
      || o.metadata.?labels[?''windlass.dev/cluster''].hasValue())))))'
    name: not-a-certificate
  - expression: '!(request.userInfo.username.startsWith(''system:serviceaccount:fleet-system:'')
      && request.resource.resource == ''leases'' && request.namespace == ''fleet-system''
      && [object, oldObject].all(o, o == null || o.metadata.?name.orValue('''') !=
      ''windlass-hub''))'
    name: not-a-neighbour
  - expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
    name: not-the-hub
  - expression: '!request.userInfo.username.startsWith(''system:serviceaccount:kube-system:'')
      && !request.userInfo.username.startsWith(''system:serviceaccount:openshift-infra:'')
      && !(request.userInfo.username in [''system:kube-controller-manager'', ''system:kube-scheduler'',
      ''system:apiserver'', ''system:cloud-controller-manager'', ''system:controller:glbc'',
      ''eks:fargate-scheduler'']) && !(''system:nodes'' in request.userInfo.?groups.orValue([]))'
    name: not-the-control-plane
  - expression: '!authorizer.group(''windlass.dev'').resource(''guardrails'').namespace(
      request.resource.resource == ''namespaces'' ? '''' : request.?namespace.orValue('''')).check(''bypass'').allowed()'
    name: may-not-bypass
  matchConstraints:
    excludeResourceRules:
    - apiGroups:
      - ""
      - events.k8s.io
      apiVersions:
      - '*'
      operations:
      - '*'
      resources:
      - events
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - CREATE
      resources:
      - pods/eviction
      - pods/binding
      - bindings
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - pods/status
      - services/status
    - apiGroups:
      - networking.k8s.io
      - gateway.networking.k8s.io
      - route.openshift.io
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - '*/status'
    - apiGroups:
      - authorization.k8s.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      resources:
      - localsubjectaccessreviews
    resourceRules:
    - apiGroups:
      - '*'
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - '*/*'
      scope: Namespaced
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - CONNECT
      resources:
      - pods/exec
      - pods/attach
  validations:
  - expression: "false"
    messageExpression: 'request.userInfo.username + '' may not '' + request.operation
      + '' '' + request.resource.resource + '' in namespace '' + request.namespace
      + '': it belongs to the fleet (docs/operations/security.md, guard rails)'''
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: tampering
  name: windlass-namespaces
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: '(request.operation == ''DELETE'' ? oldObject : object).metadata.name.startsWith(''fleet-'')
      || (request.operation != ''DELETE'' && object.metadata.?labels[?''windlass.dev/allow-workloads''].hasValue())
      || (request.operation == ''UPDATE'' && oldObject.metadata.?labels[?''windlass.dev/allow-workloads''].orValue('''')
      == ''false'')'
    name: of-the-fleet-or-allowing-workloads
  - expression: request.userInfo.username != 'system:serviceaccount:fleet-system:windlass'
    name: not-the-hub
  - expression: '!request.userInfo.username.startsWith(''system:serviceaccount:kube-system:'')
      && !request.userInfo.username.startsWith(''system:serviceaccount:openshift-infra:'')
      && !(request.userInfo.username in [''system:kube-controller-manager'', ''system:kube-scheduler'',
      ''system:apiserver'', ''system:cloud-controller-manager'', ''system:controller:glbc'',
      ''eks:fargate-scheduler'']) && !(''system:nodes'' in request.userInfo.?groups.orValue([]))'
    name: not-the-control-plane
  - expression: '!authorizer.group(''windlass.dev'').resource(''guardrails'').namespace(
      request.resource.resource == ''namespaces'' ? '''' : request.?namespace.orValue('''')).check(''bypass'').allowed()'
    name: may-not-bypass
  matchConstraints:
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - namespaces
      - namespaces/status
      - namespaces/finalize
  validations:
  - expression: '!variables.isOfTheFleet'
    messageExpression: 'request.userInfo.username + '' may not '' + request.operation
      + '' namespaces fleet-*: they belong to the fleet (docs/operations/security.md,
      guard rails)'''
    reason: Forbidden
  - expression: variables.isOfTheFleet || (request.operation == 'UPDATE' && object.metadata.?labels[?'windlass.dev/allow-workloads']
      == oldObject.metadata.?labels[?'windlass.dev/allow-workloads'])
    messageExpression: request.userInfo.username + ' may not set the label windlass.dev/allow-workloads
      (docs/operations/security.md, guard rails)'
    reason: Forbidden
  variables:
  - expression: '(request.operation == ''DELETE'' ? oldObject : object).metadata.name.startsWith(''fleet-'')'
    name: isOfTheFleet
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-skips
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups:
      - placement.windlass.dev
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      resources:
      - clustermetricchecks
      - metricchecks
  validations:
  - expression: variables.byBefore != '' || variables.by in ['', request.userInfo.username]
    messageExpression: request.userInfo.username + ' may set spec.skippedBy only to
      their own user name ' + '(docs/operations/security.md, who skipped a check)'
    reason: Forbidden
  - expression: variables.byBefore == '' || variables.by == variables.byBefore
    message: the check is already skipped, and spec.skippedBy can't change (docs/operations/security.md,
      who skipped a check)
    reason: Forbidden
  variables:
  - expression: object.spec.?skippedBy.orValue('')
    name: by
  - expression: 'request.operation == ''CREATE'' ? '''' : oldObject.spec.?skippedBy.orValue('''')'
    name: byBefore
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    windlass.dev/guard-rail: workloads
  name: windlass-workloads
spec:
  failurePolicy: Ignore
  matchConditions:
  - expression: '!request.namespace.startsWith(''fleet-'') && !request.namespace.startsWith(''kube-'')'
    name: outside-reserved-namespaces
  - expression: '![''openshift-'', ''gke-'', ''gmp-'', ''cattle-'', ''amazon-'', ''aks-istio-''].exists(p,
      request.namespace.startsWith(p)) && !(request.namespace in [''aks-command'',
      ''app-routing-system''])'
    name: outside-the-platform
  matchConstraints:
    namespaceSelector:
      matchExpressions:
      - key: windlass.dev/allow-workloads
        operator: NotIn
        values:
        - "true"
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - '*'
      operations:
      - CREATE
      resources:
      - pods
    - apiGroups:
      - apps
      apiVersions:
      - '*'
      operations:
      - CREATE
      resources:
      - replicasets
  paramKind:
    apiVersion: admissionregistration.k8s.io/v1
    kind: ValidatingAdmissionPolicyBinding
  validations:
  - expression: namespaceObject.metadata.?labels[?'windlass.dev/allow-workloads'].orValue('')
      != 'false' && timestamp(dyn(namespaceObject.metadata.creationTimestamp)) <=
      timestamp(params.metadata.creationTimestamp)
    messageExpression: 'request.resource.resource + '' are not run on the hub: place
      a Deployment, or label namespace '' + request.namespace + '' windlass.dev/allow-workloads=true;
      '' + ''under Flux: in Git, or with --field-manager=flux-client-side-apply (docs/operations/security.md,
      guard rails)'''
    reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-agent-accounts
spec:
  policyName: windlass-agent-accounts
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-approvals
spec:
  policyName: windlass-approvals
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-crds
spec:
  policyName: windlass-crds
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-credentials
spec:
  policyName: windlass-credentials
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-decisions
spec:
  policyName: windlass-decisions
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-envelope-authors
spec:
  paramRef:
    name: windlass-envelope-authors
    namespace: fleet-system
    parameterNotFoundAction: Allow
  policyName: windlass-envelope-authors
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-fleet-fields
spec:
  policyName: windlass-fleet-fields
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-fleet-objects
spec:
  policyName: windlass-fleet-objects
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-gates
spec:
  policyName: windlass-gates
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-hub-itself
spec:
  policyName: windlass-hub-itself
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-namespace-contents
spec:
  policyName: windlass-namespace-contents
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-namespaces
spec:
  policyName: windlass-namespaces
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-skips
spec:
  policyName: windlass-skips
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-workloads
spec:
  paramRef:
    name: windlass-workloads
    parameterNotFoundAction: Allow
  policyName: windlass-workloads
  validationActions:
  - Deny
