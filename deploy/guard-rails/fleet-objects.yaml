# Only the hub writes snapshots, logs and statuses, and creates or deletes bindings, approval requests and metric checks.
# RBAC decides who may approve: an approver needs the right to update the status of approval requests (approvals.yaml).
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: windlass-fleet-objects
  labels: {windlass.dev/guard-rail: tampering}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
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
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [CREATE, DELETE]
        resources: [clusterresourcebindings, resourcebindings]
      - apiGroups: [placement.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources:
          - clusterresourcebindings/status
          - resourcebindings/status
          - clusterresourceplacements/status
          - resourceplacements/status
          - clusterstagedupdateruns/status
          - stagedupdateruns/status
          - clusterresourceplacementevictions/status
      - apiGroups: [cluster.kubernetes-fleet.io]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [memberclusters/status]
      - apiGroups: [addons.windlass.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [addoncharts]
      - apiGroups: [addons.windlass.dev]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [addonrepositories/status, addons/status]
      - apiGroups: [placement.windlass.dev]
        apiVersions: ["*"]
        operations: [CREATE, DELETE]
        resources: [clustermetricchecks, metricchecks]
      - apiGroups: [placement.windlass.dev]
        apiVersions: ["*"]
        operations: [UPDATE]
        resources: [clustermetricchecks/status, metricchecks/status, placementclasses/status]
      - apiGroups: [placement.windlass.dev]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [clusterplacementlogs, placementlogs]
  matchConditions: []
  validations:
    - expression: "false"
      reason: Forbidden
      messageExpression: >-
        request.userInfo.username + ' may not ' + request.operation + ' ' + request.resource.resource +
        (has(request.subResource) && request.subResource != '' ? '/' + request.subResource : '') +
        ': only the hub does (docs/operations/security.md, guard rails)'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: windlass-fleet-objects
spec:
  policyName: windlass-fleet-objects
  validationActions: [Deny]
