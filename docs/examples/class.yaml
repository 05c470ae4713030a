# A class with every kind of gate. The strategy is in staged.yaml. The Secrets belong in the namespace fleet-system.
apiVersion: placement.windlass.dev/v1alpha1
kind: PlacementClass
metadata:
  name: production
spec:
  allowedNamespaces: [shop, team-*]
  autoRun:
    strategyName: careful
    onNewVersion: Replace
  checks:
    - name: errors
      stages: [canary]
      prometheus:
        url: https://prometheus.example.com
        secretRef: {name: prometheus}
      query: job:error_ratio:5m{cluster="${MEMBER-CLUSTER-NAME}", app="${PLACEMENT-NAME}"}
      max: "0.01"
      initialDelay: 5m # the range of the recording rule, which the query doesn't show
      interval: 1m
      passes: 3
      maxFailures: 1
  windows:
    - {kind: Allow, days: [Mon, Tue, Wed, Thu], from: "09:00", duration: 8h, timeZone: Europe/London}
    - {kind: Deny, start: "2027-12-20", end: "2028-01-04", timeZone: Europe/London}
  healthRules:
    - group: batch
      kind: Job
      failed: has(status.conditions) && status.conditions.exists(c, c.type == 'Failed' && c.status == 'True')
      failedIsFinal: true
      current: has(status.conditions) && status.conditions.exists(c, c.type == 'Complete' && c.status == 'True')
  notifications:
    - events: [ApprovalNeeded, RunFailed]
      format: Slack
      secretRef: {name: chat}
