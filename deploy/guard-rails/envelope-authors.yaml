# An envelope's objects don't pass the hub's own RBAC. This policy asks for the rights that they would need: escalate
# for a Role, bind for a RoleBinding, and write access for a ResourceQuota or LimitRange. The hub then places them
# without --allowed-in-namespaced-placements (docs/reference/namespaced-placements.md).
#
# The hub writes the parameters, which leave out what that flag allows everybody. Nobody can bypass this policy, because
# the hub relies on it. One expression can afford two checks of rights, so each variable has at most two.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-envelope-authors
  labels: {windlass.dev/guard-rail: envelopes}
spec:
  failurePolicy: Fail
  paramKind: {apiVersion: v1, kind: ConfigMap}
  matchConstraints:
    resourceRules:
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [resourceenvelopes]
  variables:
    # The hub writes the envelopes of Addons, which only administrators create.
    - name: checked
      expression: >-
        request.userInfo.username == 'system:serviceaccount:fleet-system:windlass'
        ? [] : params.?data.?checked.orValue('').split(',')
    - name: objects
      expression: "object == null ? [] : object.data.map(key, object.data[key])"
    - name: earlier
      expression: "oldObject == null ? [] : oldObject.data.map(key, oldObject.data[key])"
    # The hub goes by the generation, which also tells 1 from 1.0. The annotation confirms content that is older than
    # this policy. Labels decide which placements select an envelope.
    - name: isAuthor
      expression: >-
        object == null || oldObject == null || object.data != oldObject.data ||
        object.metadata.generation != oldObject.metadata.generation ||
        object.metadata.?labels.orValue({}) != oldObject.metadata.?labels.orValue({}) ||
        object.metadata.?annotations[?'windlass.dev/confirmed'].orValue('') !=
        oldObject.metadata.?annotations[?'windlass.dev/confirmed'].orValue('')
    - name: rbac
      expression: >-
        'rbac' in variables.checked && variables.isAuthor
        ? variables.objects.filter(it, it.?apiVersion.orValue('') == 'rbac.authorization.k8s.io/v1') : []
    - name: bindings
      expression: variables.rbac.filter(it, it.?kind.orValue('') == 'RoleBinding')
    # Removing a quota raises it, and an owner can have an envelope deleted.
    - name: limits
      expression: >-
        'quota' in variables.checked && (variables.isAuthor ||
        object.metadata.?ownerReferences.orValue([]) != oldObject.metadata.?ownerReferences.orValue([]))
        ? (variables.objects + variables.earlier).filter(it, it.?apiVersion.orValue('') == 'v1')
        .map(it, it.?kind.orValue('')) : []
    - name: verb
      expression: "object == null ? 'delete' : 'update'"
    - name: mayBindAny
      expression: >-
        ['roles', 'clusterroles'].all(resource,
        !variables.bindings.exists(it, (it.?roleRef.?kind.orValue('') == 'Role') == (resource == 'roles')) ||
        authorizer.group('rbac.authorization.k8s.io').resource(resource).namespace(request.namespace)
        .check('bind').allowed())
    - name: mayBindThese
      expression: >-
        variables.bindings.size() <= 2 && variables.bindings.all(it,
        authorizer.group('rbac.authorization.k8s.io')
        .resource(it.?roleRef.?kind.orValue('') == 'Role' ? 'roles' : 'clusterroles').namespace(request.namespace)
        .name(string(it.?roleRef.?name.orValue(''))).check('bind').allowed())
  validations:
    # The hub sends this dry run to see that the policy is in force. A 403 would look like a right that it lacks.
    - expression: >-
        request.namespace != 'fleet-system' || request.?name.orValue('') != 'windlass-envelope-authors'
      reason: Invalid
      messageExpression: "'the policy checks [' + params.?data.?checked.orValue('') + ']'"
    - expression: >-
        !variables.rbac.exists(it, it.?kind.orValue('') == 'Role') ||
        authorizer.group('rbac.authorization.k8s.io').resource('roles').namespace(request.namespace)
        .check('escalate').allowed()
      reason: Forbidden
      message: >-
        an envelope with a Role needs the right to escalate roles in its namespace; ask an administrator to write it,
        or to start the hub with --allowed-in-namespaced-placements=rbac
    - expression: >-
        variables.bindings.size() == 0 || (variables.mayBindAny || variables.mayBindThese) &&
        authorizer.group('rbac.authorization.k8s.io').resource('rolebindings').namespace(request.namespace)
        .check('create').allowed()
      reason: Forbidden
      message: >-
        an envelope with a RoleBinding needs the rights to create rolebindings and to bind their roles in its namespace;
        ask an administrator to write it, or to start the hub with --allowed-in-namespaced-placements=rbac
    - expression: >-
        (!variables.limits.exists(kind, kind == 'ResourceQuota') ||
        authorizer.group('').resource('resourcequotas').namespace(request.namespace).check(variables.verb).allowed()) &&
        (!variables.limits.exists(kind, kind == 'LimitRange') ||
        authorizer.group('').resource('limitranges').namespace(request.namespace).check(variables.verb).allowed())
      reason: Forbidden
      message: >-
        an envelope with a ResourceQuota or LimitRange needs the right to change those in its namespace; ask an
        administrator to write it, or to start the hub with --allowed-in-namespaced-placements=quota
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-envelope-authors
spec:
  policyName: windlass-envelope-authors
  paramRef: {name: windlass-envelope-authors, namespace: fleet-system, parameterNotFoundAction: Allow}
  validationActions: [Deny]
