# Each alert needs a section in docs/operations/monitoring.md and two cases in rules-test.yaml.
# Expressions drop the Pod's labels, so that a new leader doesn't restart an alert.
# No alert has the severity info, because kube-prometheus mutes such alerts.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: windlass-hub
  namespace: fleet-system
  labels: {app.kubernetes.io/name: windlass-hub}
spec:
  groups:
    - name: windlass.rules
      rules:
        - record: cluster:windlass_member_healthy:max
          expr: max by (cluster) (windlass_member_healthy)
        # The dashboard reads the label member, because Thanos replaces cluster with an external label of that name.
        - record: member:windlass_member_healthy:max
          expr: max by (member) (label_replace(windlass_member_healthy, "member", "$1", "cluster", "(.*)"))
        - record: member:windlass_cluster_failed_placements:max
          expr: max by (member) (label_replace(windlass_cluster_failed_placements, "member", "$1", "cluster", "(.*)"))
        - record: member:windlass_cluster_lagging_placements:max
          expr: max by (member) (label_replace(windlass_cluster_lagging_placements, "member", "$1", "cluster", "(.*)"))
        - record: placement_member_condition:windlass_failing:max
          expr: max by (placement, member, condition) (label_replace(windlass_failing, "member", "$1", "cluster", "(.*)"))
        - record: placement_index:windlass_placement_clusters_by_index:max
          expr: max by (placement, index) (windlass_placement_clusters_by_index)
        - record: actor:windlass_reconciles:rate5m
          expr: sum by (actor) (rate(windlass_reconcile_duration_seconds_count[5m]))
        - record: actor:windlass_reconcile_errors:rate5m
          expr: sum by (actor) (rate(windlass_reconcile_errors_total[5m]))
        - record: actor:windlass_reconcile_duration_seconds:p99
          expr: histogram_quantile(0.99, sum by (actor, le) (rate(windlass_reconcile_duration_seconds_bucket[5m])))
    - name: windlass.alerts
      rules:
        - alert: WindlassNoLeader
          expr: (sum(windlass_leader{job="fleet-system/windlass-hub"}) or vector(0)) < 1
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: No hub is the leader, so nothing is rolled out and statuses are stale.
            runbook_url: docs/operations/monitoring.md#windlassnoleader
        - alert: WindlassQueueBacklog
          expr: max by (queue) (windlass_queue_depth) > 100
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: The hub is not keeping up with its queue of {{ $labels.queue }}.
            runbook_url: docs/operations/monitoring.md#windlassqueuebacklog
        - alert: WindlassReconcileErrors
          expr: actor:windlass_reconcile_errors:rate5m / actor:windlass_reconciles:rate5m > 0.25
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: More than a quarter of the {{ $labels.actor }} reconciliations fail.
            runbook_url: docs/operations/monitoring.md#windlassreconcileerrors
        - alert: WindlassEtcdFilling
          expr: max(windlass_expected_bytes / windlass_etcd_quota_bytes) > 0.5
          labels: {severity: warning}
          annotations:
            summary: The hub's objects need {{ $value | humanizePercentage }} of etcd's quota.
            runbook_url: docs/operations/monitoring.md#windlassetcdfilling
        - alert: WindlassClusterUnhealthy
          expr: cluster:windlass_member_healthy:max == 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Cluster {{ $labels.cluster }} does not answer.
            runbook_url: docs/operations/monitoring.md#windlassclusterunhealthy
        - alert: WindlassFailoverBrakeEngaged
          expr: max(windlass_failover_brake_engaged) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Most clusters are unhealthy, so the hub may be cut off. It fails nothing over.
            runbook_url: docs/operations/monitoring.md#windlassfailoverbrakeengaged
        - alert: WindlassClusterClaimedByAnotherHub
          expr: max by (cluster) (windlass_member_claimed) == 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Another hub manages cluster {{ $labels.cluster }}.
            runbook_url: docs/operations/monitoring.md#windlassclusterclaimedbyanotherhub
        - alert: WindlassClusterTokenNotRenewed
          expr: time() - max by (cluster) (windlass_member_token_renewal_timestamp_seconds) > 0
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: The token for cluster {{ $labels.cluster }} is overdue for renewal.
            runbook_url: docs/operations/monitoring.md#windlassclustertokennotrenewed
        - alert: WindlassCredentialProviderFailing
          expr: sum by (provider) (increase(windlass_credential_provider_runs_total{result="failed"}[5m])) > 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: The program of credential provider {{ $labels.provider }} keeps failing.
            runbook_url: docs/operations/monitoring.md#windlasscredentialproviderfailing
        - alert: WindlassClusterTokenExpiring
          expr: max by (cluster) (windlass_member_token_expiry_timestamp_seconds) - time() < 14400
          for: 15m
          labels: {severity: critical}
          annotations:
            summary: The token for cluster {{ $labels.cluster }} expires in less than 4 hours.
            runbook_url: docs/operations/monitoring.md#windlassclustertokenexpiring
        - alert: WindlassClusterLagging
          expr: max by (cluster) (windlass_cluster_lagging_placements) > 0
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: Cluster {{ $labels.cluster }} has been behind for an hour.
            runbook_url: docs/operations/monitoring.md#windlassclusterlagging
        - alert: WindlassPlacementFailing
          expr: count by (placement) (windlass_failing) > 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Placement {{ $labels.placement }} fails on at least one cluster.
            runbook_url: docs/operations/monitoring.md#windlassplacementfailing
        - alert: WindlassPlacementNotScheduled
          expr: max by (placement) (windlass_placement_scheduled) == 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Placement {{ $labels.placement }} has too few clusters, or invalid selectors.
            runbook_url: docs/operations/monitoring.md#windlassplacementnotscheduled
        # During a rename, the next placement takes the data back within minutes.
        - alert: WindlassDataRetained
          expr: max by (placement, cluster) (windlass_placement_retained_objects) > 0
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: Placement {{ $labels.placement }} has left data on cluster {{ $labels.cluster }}.
            runbook_url: docs/operations/monitoring.md#windlassdataretained
        - alert: WindlassUpdateRunFailing
          expr: max by (placement, run) (windlass_update_run_state{state=~"stuck|failed"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Update run {{ $labels.run }} is stuck or has failed.
            runbook_url: docs/operations/monitoring.md#windlassupdaterunfailing
        - alert: WindlassUpdateRunWaiting
          expr: >-
            (time() - max by (placement, run) (windlass_update_run_waiting_since_timestamp_seconds)
            unless on (placement) windlass_placement_held{reason=~"WindowClosed|Paused"}) > 86400
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Update run {{ $labels.run }} has been waiting for more than a day.
            runbook_url: docs/operations/monitoring.md#windlassupdaterunwaiting
        - alert: WindlassEvictionWaiting
          expr: max((time() - windlass_eviction_oldest_waiting_timestamp_seconds) * sgn(windlass_eviction_oldest_waiting_timestamp_seconds)) > 3600
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: An eviction has been waiting for more than an hour.
            runbook_url: docs/operations/monitoring.md#windlassevictionwaiting
        - alert: WindlassAddonRepositoryNotReady
          expr: max by (repository) (windlass_addon_repository_ready) == 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: The hub can't use chart repository {{ $labels.repository }}.
            runbook_url: docs/operations/monitoring.md#windlassaddonrepositorynotready
        - alert: WindlassAddonNotReady
          expr: >-
            max by (addon) (windlass_addon_ready unless on (addon)
            (windlass_addon_placement_info and on (placement) windlass_placement_held{reason=~"WindowClosed|Paused|ClusterPaused"})) == 0
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: Addon {{ $labels.addon }} is not ready.
            runbook_url: docs/operations/monitoring.md#windlassaddonnotready
        - alert: WindlassGateMisconfigured
          expr: >-
            max by (placement, reason) (windlass_placement_held{
            reason=~"Class.+|RunNotStarted|DependencyNotFound|DependencyNotAllowed|DependencyCycle|DependencyFailed"}) == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Placement {{ $labels.placement }} can't roll out ({{ $labels.reason }}).
            runbook_url: docs/operations/monitoring.md#windlassgatemisconfigured
        - alert: WindlassDependencyNotReady
          expr: max by (placement) (windlass_placement_held{reason="DependencyNotReady"}) == 1
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: Placement {{ $labels.placement }} has been waiting for a dependency for an hour.
            runbook_url: docs/operations/monitoring.md#windlassdependencynotready
        # The other alerts about what a pause holds back leave a paused placement out.
        - alert: WindlassPlacementPaused
          expr: max by (placement) (windlass_placement_held{reason="Paused"}) == 1
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: Placement {{ $labels.placement }} has been paused for an hour, so it rolls out no change.
            runbook_url: docs/operations/monitoring.md#windlassplacementpaused
        - alert: WindlassVersionNotRolledOut
          expr: >-
            max by (placement) (windlass_placement_held{reason="VersionNotRolledOut"}
            unless on (placement) windlass_placement_held{reason="Paused"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The latest version of placement {{ $labels.placement }} was not rolled out.
            runbook_url: docs/operations/monitoring.md#windlassversionnotrolledout
        - alert: WindlassCheckInconclusive
          expr: >-
            sum by (class, check) (rate(windlass_check_measurements_total{outcome=~"error|no_data"}[10m]))
            / sum by (class, check) (rate(windlass_check_measurements_total[10m])) > 0.5
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Check {{ $labels.check }} of class {{ $labels.class }} gets errors or no data.
            runbook_url: docs/operations/monitoring.md#windlasscheckinconclusive
        # A counter that is new counts with its whole value, because increase() misses its first step.
        - alert: WindlassNotificationsLost
          expr: >-
            sum by (class, receiver) (
            (windlass_notifications_total{result=~"failed|dropped"} unless windlass_notifications_total offset 30m)
            or increase(windlass_notifications_total{result=~"failed|dropped"}[30m])) > 0
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: Receiver {{ $labels.receiver }} of class {{ $labels.class }} has missed notifications.
            runbook_url: docs/operations/monitoring.md#windlassnotificationslost
