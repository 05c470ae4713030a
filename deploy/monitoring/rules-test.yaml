# The suite "chart" runs these cases with promtool, on the rules that the chart renders.
rule_files: [rules.yml]
evaluation_interval: 1m
group_eval_order: [windlass.rules, windlass.alerts]
tests:
  - interval: 1m
    input_series:
      - {series: 'windlass_leader{job="fleet-system/windlass-hub"}', values: '1 stale'}
      - {series: 'windlass_leader{job="operator"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassNoLeader
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No hub is the leader, so nothing is rolled out and statuses are stale.
              runbook_url: docs/operations/monitoring.md#windlassnoleader
  - interval: 1m
    input_series:
      - {series: 'windlass_leader{job="fleet-system/windlass-hub"}', values: '1x120'}
    alert_rule_test: [{alertname: WindlassNoLeader, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_queue_depth{queue="bindings"}', values: '101x120'}
    alert_rule_test:
      - alertname: WindlassQueueBacklog
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, queue: bindings}
            exp_annotations:
              summary: The hub is not keeping up with its queue of bindings.
              runbook_url: docs/operations/monitoring.md#windlassqueuebacklog
  - interval: 1m
    input_series:
      - {series: 'windlass_queue_depth{queue="bindings"}', values: '500x5 3x115'}
    alert_rule_test: [{alertname: WindlassQueueBacklog, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_reconcile_errors_total{actor="binding"}', values: '0+3x120'}
      - {series: 'windlass_reconcile_duration_seconds_count{actor="binding"}', values: '0+10x120'}
    alert_rule_test:
      - alertname: WindlassReconcileErrors
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, actor: binding}
            exp_annotations:
              summary: More than a quarter of the binding reconciliations fail.
              runbook_url: docs/operations/monitoring.md#windlassreconcileerrors
  - interval: 1m
    input_series:
      - {series: 'windlass_reconcile_errors_total{actor="binding"}', values: '0+2x120'}
      - {series: 'windlass_reconcile_duration_seconds_count{actor="binding"}', values: '0+10x120'}
    alert_rule_test: [{alertname: WindlassReconcileErrors, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_member_healthy{cluster="east"}', values: '0x120'}
    alert_rule_test:
      - alertname: WindlassClusterUnhealthy
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, cluster: east}
            exp_annotations:
              summary: Cluster east does not answer.
              runbook_url: docs/operations/monitoring.md#windlassclusterunhealthy
  - interval: 1m
    input_series:
      - {series: 'windlass_member_healthy{cluster="east"}', values: '1x116 0x3'}
    alert_rule_test: [{alertname: WindlassClusterUnhealthy, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_failover_brake_engaged{pod="leader"}', values: '1x120'}
      - {series: 'windlass_failover_brake_engaged{pod="standby"}', values: '0x120'}
    alert_rule_test:
      - alertname: WindlassFailoverBrakeEngaged
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: Most clusters are unhealthy, so the hub may be cut off. It fails nothing over.
              runbook_url: docs/operations/monitoring.md#windlassfailoverbrakeengaged
  - interval: 1m
    input_series:
      - {series: 'windlass_failover_brake_engaged{pod="leader"}', values: '0x116 1x3'}
    alert_rule_test: [{alertname: WindlassFailoverBrakeEngaged, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_member_claimed{cluster="east"}', values: '0x120'}
    alert_rule_test:
      - alertname: WindlassClusterClaimedByAnotherHub
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, cluster: east}
            exp_annotations:
              summary: Another hub manages cluster east.
              runbook_url: docs/operations/monitoring.md#windlassclusterclaimedbyanotherhub
  - interval: 1m
    input_series:
      - {series: 'windlass_member_claimed{cluster="east"}', values: '1x120'}
    alert_rule_test: [{alertname: WindlassClusterClaimedByAnotherHub, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_member_token_expiry_timestamp_seconds{cluster="east"}', values: '18000x120'}
    alert_rule_test:
      - alertname: WindlassClusterTokenExpiring
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: critical, cluster: east}
            exp_annotations:
              summary: The token for cluster east expires in less than 4 hours.
              runbook_url: docs/operations/monitoring.md#windlassclustertokenexpiring
  - interval: 1m
    input_series:
      - {series: 'windlass_member_token_expiry_timestamp_seconds{cluster="east"}', values: '43200x120'}
    alert_rule_test: [{alertname: WindlassClusterTokenExpiring, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_member_token_renewal_timestamp_seconds{cluster="east"}', values: '3600x120'}
    alert_rule_test:
      - alertname: WindlassClusterTokenNotRenewed
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, cluster: east}
            exp_annotations:
              summary: The token for cluster east is overdue for renewal.
              runbook_url: docs/operations/monitoring.md#windlassclustertokennotrenewed
  - interval: 1m
    input_series:
      - {series: 'windlass_member_token_renewal_timestamp_seconds{cluster="west"}', values: '3600x61 25200x59'}
    alert_rule_test: [{alertname: WindlassClusterTokenNotRenewed, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_credential_provider_runs_total{provider="aws",result="failed"}', values: '0+1x120'}
    alert_rule_test:
      - alertname: WindlassCredentialProviderFailing
        eval_time: 53m
        exp_alerts:
          - exp_labels: {severity: warning, provider: aws}
            exp_annotations:
              summary: The program of credential provider aws keeps failing.
              runbook_url: docs/operations/monitoring.md#windlasscredentialproviderfailing
  - interval: 1m
    input_series:
      - {series: 'windlass_credential_provider_runs_total{provider="gcp",result="failed"}', values: '0x50 1x70'}
    alert_rule_test: [{alertname: WindlassCredentialProviderFailing, eval_time: 53m, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_etcd_quota_bytes{pod="a"}', values: '1000x120'}
      - {series: 'windlass_expected_bytes{pod="a"}', values: '100x9 600x110'}
    alert_rule_test:
      - alertname: WindlassEtcdFilling
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: The hub's objects need 60% of etcd's quota.
              runbook_url: docs/operations/monitoring.md#windlassetcdfilling
  # The values of two hubs don't add up.
  - interval: 1m
    input_series:
      - {series: 'windlass_etcd_quota_bytes{pod="a"}', values: '1000x120'}
      - {series: 'windlass_expected_bytes{pod="a"}', values: '400x120'}
      - {series: 'windlass_etcd_quota_bytes{pod="b"}', values: '1000x120'}
      - {series: 'windlass_expected_bytes{pod="b"}', values: '400x120'}
    alert_rule_test: [{alertname: WindlassEtcdFilling, eval_time: 10m, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_cluster_lagging_placements{cluster="east"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassClusterLagging
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, cluster: east}
            exp_annotations:
              summary: Cluster east has been behind for an hour.
              runbook_url: docs/operations/monitoring.md#windlassclusterlagging
  - interval: 1m
    input_series:
      - {series: 'windlass_cluster_lagging_placements{cluster="east"}', values: '0x90 1x29'}
    alert_rule_test: [{alertname: WindlassClusterLagging, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_failing{placement="web", cluster="east"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassPlacementFailing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web}
            exp_annotations:
              summary: Placement web fails on at least one cluster.
              runbook_url: docs/operations/monitoring.md#windlassplacementfailing
  - interval: 1m
    input_series:
      - {series: 'windlass_failing{placement="web", cluster="east"}', values: '1x60 stale'}
    alert_rule_test: [{alertname: WindlassPlacementFailing, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_placement_scheduled{placement="web"}', values: '0x120'}
    alert_rule_test:
      - alertname: WindlassPlacementNotScheduled
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web}
            exp_annotations:
              summary: Placement web has too few clusters, or invalid selectors.
              runbook_url: docs/operations/monitoring.md#windlassplacementnotscheduled
  - interval: 1m
    input_series:
      - {series: 'windlass_placement_scheduled{placement="web"}', values: '1x120'}
    alert_rule_test: [{alertname: WindlassPlacementNotScheduled, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_update_run_state{placement="web", run="web-1", state="stuck"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassUpdateRunFailing
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web, run: web-1}
            exp_annotations:
              summary: Update run web-1 is stuck or has failed.
              runbook_url: docs/operations/monitoring.md#windlassupdaterunfailing
  - interval: 1m
    input_series:
      - {series: 'windlass_update_run_state{placement="web", run="web-1", state="running"}', values: '1x120'}
    alert_rule_test: [{alertname: WindlassUpdateRunFailing, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_update_run_waiting_since_timestamp_seconds{placement="web", run="web-1"}', values: '-86400x120'}
    alert_rule_test:
      - alertname: WindlassUpdateRunWaiting
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web, run: web-1}
            exp_annotations:
              summary: Update run web-1 has been waiting for more than a day.
              runbook_url: docs/operations/monitoring.md#windlassupdaterunwaiting
  - interval: 1m
    input_series:
      - {series: 'windlass_update_run_waiting_since_timestamp_seconds{placement="web", run="web-1"}', values: '0x120'}
    alert_rule_test: [{alertname: WindlassUpdateRunWaiting, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_eviction_oldest_waiting_timestamp_seconds', values: '60x120'}
    alert_rule_test:
      - alertname: WindlassEvictionWaiting
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: An eviction has been waiting for more than an hour.
              runbook_url: docs/operations/monitoring.md#windlassevictionwaiting
  - interval: 1m
    input_series:
      - {series: 'windlass_eviction_oldest_waiting_timestamp_seconds', values: '0x120'}
    alert_rule_test: [{alertname: WindlassEvictionWaiting, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_addon_repository_ready{repository="charts"}', values: '0x120'}
    alert_rule_test:
      - alertname: WindlassAddonRepositoryNotReady
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, repository: charts}
            exp_annotations:
              summary: The hub can't use chart repository charts.
              runbook_url: docs/operations/monitoring.md#windlassaddonrepositorynotready
  - interval: 1m
    input_series:
      - {series: 'windlass_addon_repository_ready{repository="charts"}', values: '1x120'}
    alert_rule_test: [{alertname: WindlassAddonRepositoryNotReady, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_addon_ready{addon="dns"}', values: '0x120'}
    alert_rule_test:
      - alertname: WindlassAddonNotReady
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, addon: dns}
            exp_annotations:
              summary: Addon dns is not ready.
              runbook_url: docs/operations/monitoring.md#windlassaddonnotready
  - interval: 1m
    input_series:
      - {series: 'windlass_addon_ready{addon="dns"}', values: '1x100 0x19'}
    alert_rule_test: [{alertname: WindlassAddonNotReady, eval_time: 2h, exp_alerts: []}]

  # A closed window silences these two alerts, but only for its own placement.
  - interval: 1m
    input_series:
      - {series: 'windlass_update_run_waiting_since_timestamp_seconds{placement="web", run="web-1"}', values: '-86400x120'}
      - {series: 'windlass_placement_held{placement="web", reason="WindowClosed"}', values: '1x120'}
    alert_rule_test: [{alertname: WindlassUpdateRunWaiting, eval_time: 2h, exp_alerts: []}]
  - interval: 1m
    input_series:
      - {series: 'windlass_update_run_waiting_since_timestamp_seconds{placement="web", run="web-1"}', values: '-86400x120'}
      - {series: 'windlass_placement_held{placement="other", reason="WindowClosed"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassUpdateRunWaiting
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web, run: web-1}
            exp_annotations:
              summary: Update run web-1 has been waiting for more than a day.
              runbook_url: docs/operations/monitoring.md#windlassupdaterunwaiting
  - interval: 1m
    input_series:
      - {series: 'windlass_addon_ready{addon="dns"}', values: '0x120'}
      - {series: 'windlass_addon_placement_info{addon="dns", placement="addon-dns"}', values: '1x120'}
      - {series: 'windlass_placement_held{placement="addon-dns", reason="WindowClosed"}', values: '1x120'}
    alert_rule_test: [{alertname: WindlassAddonNotReady, eval_time: 2h, exp_alerts: []}]
  - interval: 1m
    input_series:
      - {series: 'windlass_addon_ready{addon="dns"}', values: '0x120'}
      - {series: 'windlass_addon_placement_info{addon="dns", placement="addon-dns"}', values: '1x120'}
      - {series: 'windlass_placement_held{placement="web", reason="WindowClosed"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassAddonNotReady
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, addon: dns}
            exp_annotations:
              summary: Addon dns is not ready.
              runbook_url: docs/operations/monitoring.md#windlassaddonnotready

  - interval: 1m
    input_series:
      - {series: 'windlass_placement_held{placement="web", reason="ClassNotFound"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassGateMisconfigured
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web, reason: ClassNotFound}
            exp_annotations:
              summary: Placement web can't roll out (ClassNotFound).
              runbook_url: docs/operations/monitoring.md#windlassgatemisconfigured
  - interval: 1m
    input_series:
      - {series: 'windlass_placement_held{placement="web", reason="DependencyCycle"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassGateMisconfigured
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web, reason: DependencyCycle}
            exp_annotations:
              summary: Placement web can't roll out (DependencyCycle).
              runbook_url: docs/operations/monitoring.md#windlassgatemisconfigured
  - interval: 1m
    input_series:
      - {series: 'windlass_placement_held{placement="web", reason="WindowClosed"}', values: '1x120'}
      - {series: 'windlass_placement_held{placement="web", reason="DependencyNotReady"}', values: '1x120'}
      - {series: 'windlass_placement_held{placement="web", reason="ClassNotFound"}', values: '_x110 1x9'}
    alert_rule_test: [{alertname: WindlassGateMisconfigured, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_placement_held{placement="web", reason="DependencyNotReady"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassDependencyNotReady
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web}
            exp_annotations:
              summary: Placement web has been waiting for a dependency for an hour.
              runbook_url: docs/operations/monitoring.md#windlassdependencynotready
  - interval: 1m
    input_series:
      - {series: 'windlass_placement_held{placement="web", reason="DependencyNotReady"}', values: '_x90 1x29'}
    alert_rule_test: [{alertname: WindlassDependencyNotReady, eval_time: 2h, exp_alerts: []}]

  # One pause is one alert, whatever it holds back.
  - interval: 1m
    input_series:
      - {series: 'windlass_placement_held{placement="web", reason="Paused"}', values: '1x1560'}
      - {series: 'windlass_placement_held{placement="web", reason="VersionNotRolledOut"}', values: '1x1560'}
      - {series: 'windlass_update_run_waiting_since_timestamp_seconds{placement="web", run="web-1"}', values: '1x1560'}
      - {series: 'windlass_addon_ready{addon="dns"}', values: '0x1560'}
      - {series: 'windlass_addon_placement_info{addon="dns", placement="web"}', values: '1x1560'}
    alert_rule_test:
      - alertname: WindlassPlacementPaused
        eval_time: 26h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web}
            exp_annotations:
              summary: Placement web has been paused for an hour, so it rolls out no change.
              runbook_url: docs/operations/monitoring.md#windlassplacementpaused
      - {alertname: WindlassVersionNotRolledOut, eval_time: 26h, exp_alerts: []}
      - {alertname: WindlassUpdateRunWaiting, eval_time: 26h, exp_alerts: []}
      - {alertname: WindlassAddonNotReady, eval_time: 26h, exp_alerts: []}
  - interval: 1m
    input_series:
      - {series: 'windlass_placement_held{placement="web", reason="Paused"}', values: '_x90 1x29'}
    alert_rule_test: [{alertname: WindlassPlacementPaused, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_placement_held{placement="web", reason="VersionNotRolledOut"}', values: '1x120'}
      - {series: 'windlass_placement_held{placement="shop", reason="Paused"}', values: '1x120'}
    alert_rule_test:
      - alertname: WindlassVersionNotRolledOut
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: web}
            exp_annotations:
              summary: The latest version of placement web was not rolled out.
              runbook_url: docs/operations/monitoring.md#windlassversionnotrolledout
  - interval: 1m
    input_series:
      - {series: 'windlass_placement_held{placement="web", reason="VersionNotRolledOut"}', values: '1x100 stale'}
      - {series: 'windlass_placement_held{placement="web", reason="WindowClosed"}', values: '1x120'}
    alert_rule_test: [{alertname: WindlassVersionNotRolledOut, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_check_measurements_total{class="production", check="errors", outcome="error"}', values: '0+1x120'}
      - {series: 'windlass_check_measurements_total{class="production", check="errors", outcome="pass"}', values: '5x120'}
    alert_rule_test:
      - alertname: WindlassCheckInconclusive
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, class: production, check: errors}
            exp_annotations:
              summary: Check errors of class production gets errors or no data.
              runbook_url: docs/operations/monitoring.md#windlasscheckinconclusive
  - interval: 1m
    input_series:
      - {series: 'windlass_check_measurements_total{class="production", check="errors", outcome="no_data"}', values: '0+1x120'}
    alert_rule_test:
      - alertname: WindlassCheckInconclusive
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, class: production, check: errors}
            exp_annotations:
              summary: Check errors of class production gets errors or no data.
              runbook_url: docs/operations/monitoring.md#windlasscheckinconclusive
  - interval: 1m
    input_series:
      - {series: 'windlass_check_measurements_total{class="production", check="errors", outcome="error"}', values: '0+1x120'}
      - {series: 'windlass_check_measurements_total{class="production", check="errors", outcome="pass"}', values: '0+9x120'}
    alert_rule_test: [{alertname: WindlassCheckInconclusive, eval_time: 2h, exp_alerts: []}]
  - interval: 1m
    input_series:
      - {series: 'windlass_check_measurements_total{class="production", check="errors", outcome="error"}', values: '5x120'}
      - {series: 'windlass_check_measurements_total{class="production", check="errors", outcome="fail"}', values: '0+1x120'}
    alert_rule_test: [{alertname: WindlassCheckInconclusive, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_notifications_total{class="production", receiver="chat", result="dropped"}', values: '3x110 4x9'}
    alert_rule_test:
      - alertname: WindlassNotificationsLost
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, class: production, receiver: chat}
            exp_annotations:
              summary: Receiver chat of class production has missed notifications.
              runbook_url: docs/operations/monitoring.md#windlassnotificationslost
  - interval: 1m
    input_series:
      - {series: 'windlass_notifications_total{class="production", receiver="chat", result="failed"}', values: '_x110 1x9'}
    alert_rule_test:
      - alertname: WindlassNotificationsLost
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, class: production, receiver: chat}
            exp_annotations:
              summary: Receiver chat of class production has missed notifications.
              runbook_url: docs/operations/monitoring.md#windlassnotificationslost
  - interval: 1m
    input_series:
      - {series: 'windlass_notifications_total{class="production", receiver="chat", result="failed"}', values: '3x120'}
      - {series: 'windlass_notifications_total{class="production", receiver="chat", result="dropped"}', values: '_x110 0x9'}
      - {series: 'windlass_notifications_total{class="production", receiver="chat", result="sent"}', values: '0+1x120'}
    alert_rule_test: [{alertname: WindlassNotificationsLost, eval_time: 2h, exp_alerts: []}]

  - interval: 1m
    input_series:
      - {series: 'windlass_placement_retained_objects{placement="shop", cluster="east"}', values: '2x120'}
      - {series: 'windlass_placement_retained_objects{placement="shop", cluster="west"}', values: '_x100 1x20'}
    alert_rule_test:
      - alertname: WindlassDataRetained
        eval_time: 2h
        exp_alerts:
          - exp_labels: {severity: warning, placement: shop, cluster: east}
            exp_annotations:
              summary: Placement shop has left data on cluster east.
              runbook_url: docs/operations/monitoring.md#windlassdataretained
  - interval: 1m
    input_series:
      - {series: 'windlass_placement_retained_objects{placement="shop", cluster="east"}', values: '1x115 stale'}
    alert_rule_test: [{alertname: WindlassDataRetained, eval_time: 2h, exp_alerts: []}]
