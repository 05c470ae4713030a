# Restricts the hub's own rights by name prefix, which RBAC can't do. The hub may change and delete only member
# namespaces. It may grant rights to members' agents in those namespaces, and may grant no rights elsewhere. It may
# create other namespaces, because Addons need them. Of all placements, it may delete only those of Addons. Of all
# Secrets, it may write only those with placed values, and the members' credentials.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-hub-itself
  labels: {windlass.dev/guard-rail: hub}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [namespaces]
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [secrets]
      - apiGroups: [rbac.authorization.k8s.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [roles, rolebindings]
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [DELETE]
        resources: [clusterresourceplacements]
  matchConditions:
    - name: by-the-hub
      expression: request.userInfo.username == 'system:serviceaccount:fleet-system:windlass'
  variables:
    - name: place
      expression: >-
        request.resource.resource == 'namespaces'
        ? (request.operation == 'DELETE' ? oldObject : object).metadata.name
        : request.?namespace.orValue('')
    - name: isForAnAddon
      expression: >-
        request.resource.resource == 'namespaces' && request.operation == 'CREATE' &&
        !['fleet-', 'kube-', 'windlass-'].exists(prefix, variables.place.startsWith(prefix)) &&
        !object.metadata.?labels[?'windlass.dev/allow-workloads'].hasValue()
    - name: isPlacement
      expression: request.resource.resource == 'clusterresourceplacements'
    - name: isSecret
      expression: request.resource.resource == 'secrets'
  validations:
    - expression: >-
        !variables.isSecret || variables.place == 'fleet-system' && request.operation == 'UPDATE' ||
        object.type == 'windlass.dev/values' &&
        (variables.place == 'windlass-secrets' || variables.place.startsWith('fleet-member-'))
      reason: Forbidden
      messageExpression: >-
        'the hub may not ' + request.operation + ' this Secret in ' + variables.place +
        ': it writes only placed values and credentials (docs/operations/security.md, guard rails)'
    - expression: >-
        !variables.isPlacement || oldObject.metadata.name.startsWith('addon-') &&
        oldObject.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'Addon')
      reason: Forbidden
      messageExpression: >-
        'the hub may not DELETE the placement ' + oldObject.metadata.name +
        ': it deletes only those of Addons (docs/operations/security.md, guard rails)'
    - expression: >-
        variables.isPlacement || variables.isSecret || variables.place.startsWith('fleet-member-') ||
        variables.isForAnAddon
      reason: Forbidden
      messageExpression: >-
        'the hub may not ' + request.operation + ' ' + request.resource.resource + ' of ' + variables.place +
        ': it manages only member namespaces, fleet-member-* (docs/operations/security.md, guard rails)'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-hub-itself
spec:
  policyName: windlass-hub-itself
  validationActions: [Deny]
