# Protects the fields that belong to the hub or an administrator in objects that users write. With strategy External, a
# user or controller sets a binding's snapshot, overrides and state, so only RBAC protects those fields.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-fleet-fields
  labels: {windlass.dev/guard-rail: tampering}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [clusterresourceplacements, resourceplacements, clusterschedulingpolicysnapshots, schedulingpolicysnapshots]
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [clusterresourcebindings, resourcebindings]
      - apiGroups: [cluster.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        resources: [memberclusters]
  matchConditions: []
  variables:
    - name: isBinding
      expression: request.resource.resource.endsWith('bindings')
    - name: isCluster
      expression: request.resource.resource == 'memberclusters'
    - name: annotations
      expression: object.metadata.?annotations.orValue({})
    - name: annotationsBefore
      expression: "request.operation == 'CREATE' ? {} : oldObject.metadata.?annotations.orValue({})"
    - name: labels
      expression: object.metadata.?labels.orValue({})
    - name: labelsBefore
      expression: "request.operation == 'CREATE' ? {} : oldObject.metadata.?labels.orValue({})"
  validations:
    # The hub needs these finalizers to clean up.
    - expression: >-
        request.operation == 'CREATE' || oldObject.metadata.?finalizers.orValue([]).all(f,
        !f.startsWith('kubernetes-fleet.io/') || f in object.metadata.?finalizers.orValue([]))
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not remove the finalizers kubernetes-fleet.io/* of ' +
        request.resource.resource + ': only the hub does (docs/operations/security.md, guard rails)'
    - expression: >-
        !variables.isBinding || (
        object.spec.targetCluster == oldObject.spec.targetCluster &&
        object.spec.schedulingPolicySnapshotName == oldObject.spec.schedulingPolicySnapshotName &&
        object.spec.clusterDecision == oldObject.spec.clusterDecision &&
        object.spec.?applyStrategy == oldObject.spec.?applyStrategy &&
        object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
        ['replaces-uid', 'replaces-version', 'replaces', 'replacement', 'failed-over', 'moves-to', 'moving-replicas', 'replicas',
        'available-digests', 'last-available', 'evicting', 'paused-since'].map(name, 'windlass.dev/' + name).all(key,
        variables.annotations[?key] == variables.annotationsBefore[?key]) &&
        variables.labels[?'kubernetes-fleet.io/parent-CRP'] == variables.labelsBefore[?'kubernetes-fleet.io/parent-CRP'])
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may change only the resource snapshot, overrides and state of a binding: ' +
        'the rest belongs to the hub (docs/operations/security.md, guard rails)'
    # The ledger says where versions have passed. A tool that replaces the placement may remove it. The hub then reads
    # its copy on a policy snapshot, or converts the record of an earlier release.
    - expression: >-
        ['windlass.dev/ledger', 'windlass.dev/auto-run-record'].all(key,
        !(key in variables.annotations) || variables.annotations[?key] == variables.annotationsBefore[?key])
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not set the annotation windlass.dev/ledger or windlass.dev/auto-run-record: only the hub does; ' +
        'remove it from the manifest (docs/operations/security.md, guard rails)'
    - expression: >-
        !variables.isCluster || ['delivery', 'purge', 'delete-data', 'force-leave', 'migrate-to'].map(name, 'windlass.dev/' + name).all(key,
        variables.annotations[?key] == variables.annotationsBefore[?key])
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not set the annotations windlass.dev/delivery, windlass.dev/purge, ' +
        'windlass.dev/delete-data, windlass.dev/force-leave and windlass.dev/migrate-to of a ' +
        'MemberCluster: join, leave and migrate do (docs/operations/security.md, guard rails)'
    # The annotation bypasses the brake and the delay of failovers, for the placements of all users.
    - expression: >-
        !variables.isCluster ||
        variables.annotations[?'windlass.dev/lost'] == variables.annotationsBefore[?'windlass.dev/lost']
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not set or remove the annotation windlass.dev/lost of a MemberCluster: ' +
        'ask an administrator (docs/operations/security.md, guard rails)'
    - expression: >-
        !variables.isCluster || request.operation == 'CREATE' || object.spec.identity == oldObject.spec.identity
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not change the identity of a MemberCluster (spec.identity): join sets it ' +
        '(docs/operations/security.md, guard rails)'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-fleet-fields
spec:
  policyName: windlass-fleet-fields
  validationActions: [Deny]
