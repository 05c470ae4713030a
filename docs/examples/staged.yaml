apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata:
  name: web
spec:
  resourceSelectors:
    - {group: "", version: v1, kind: Namespace, name: web}
  policy:
    placementType: PickAll
  strategy:
    type: External # for runs that you start yourself; a class with autoRun needs no strategy
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata:
  name: careful
spec:
  stages:
    - name: canary
      labelSelector:
        matchLabels: {stage: canary}
      afterStageTasks:
        - {type: TimedWait, waitTime: 3s} # in production, use a value such as 1h or 1h30m
    - name: prod
      labelSelector:
        matchLabels: {stage: prod}
      maxConcurrency: 25%
      beforeStageTasks:
        - {type: Approval}
      failureThreshold:
        maxFailures: 10%
        unavailableAfter: 5m
