# Generated from deploy/monitoring by hack/chart. Do not edit.
apiVersion: v1
data:
  windlass.json: |
    {
      "uid": "windlass",
      "title": "Windlass",
      "tags": ["windlass"],
      "schemaVersion": 39,
      "refresh": "30s",
      "time": {"from": "now-3h", "to": "now"},
      "templating": {
        "list": [
          {"name": "datasource", "label": "Data source", "type": "datasource", "query": "prometheus"},
          {
            "name": "placement",
            "label": "Placement",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(windlass_placement_scheduled, placement)",
            "refresh": 2,
            "multi": true,
            "includeAll": true,
            "allValue": ".*",
            "current": {"text": "All", "value": "$__all"}
          },
          {
            "name": "cluster",
            "label": "Cluster",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(member:windlass_member_healthy:max, member)",
            "refresh": 2,
            "multi": true,
            "includeAll": true,
            "allValue": ".*",
            "current": {"text": "All", "value": "$__all"}
          }
        ]
      },
      "panels": [
        {"id": 1, "type": "row", "title": "Fleet", "gridPos": {"x": 0, "y": 0, "w": 24, "h": 1}},
        {
          "id": 2,
          "type": "stat",
          "title": "Healthy clusters",
          "gridPos": {"x": 0, "y": 1, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {"refId": "A", "expr": "sum(member:windlass_member_healthy:max{member=~\"$cluster\"})", "instant": true}
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "decimals": 0,
              "min": 0,
              "thresholds": {"mode": "absolute", "steps": [{"color": "text", "value": null}]}
            },
            "overrides": []
          }
        },
        {
          "id": 3,
          "type": "stat",
          "title": "Unhealthy clusters",
          "gridPos": {"x": 6, "y": 1, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {"refId": "A", "expr": "sum(1 - member:windlass_member_healthy:max{member=~\"$cluster\"})", "instant": true}
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "decimals": 0,
              "min": 0,
              "thresholds": {
                "mode": "absolute",
                "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]
              }
            },
            "overrides": []
          }
        },
        {
          "id": 4,
          "type": "stat",
          "title": "Clusters with failures",
          "gridPos": {"x": 12, "y": 1, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(max by (member) (member:windlass_cluster_failed_placements:max{member=~\"$cluster\"}) > bool 0)",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "decimals": 0,
              "min": 0,
              "thresholds": {
                "mode": "absolute",
                "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]
              }
            },
            "overrides": []
          }
        },
        {
          "id": 5,
          "type": "stat",
          "title": "Clusters that lag",
          "gridPos": {"x": 18, "y": 1, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(max by (member) (member:windlass_cluster_lagging_placements:max{member=~\"$cluster\"}) > bool 0)",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "decimals": 0,
              "min": 0,
              "thresholds": {"mode": "absolute", "steps": [{"color": "text", "value": null}]}
            },
            "overrides": []
          }
        },
        {
          "id": 6,
          "type": "table",
          "title": "Clusters that do not answer",
          "gridPos": {"x": 0, "y": 5, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "member:windlass_member_healthy:max{member=~\"$cluster\"} == 0",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {"defaults": {"noValue": "None"}, "overrides": []},
          "transformations": [
            {"id": "organize", "options": {"excludeByName": {"Time": true, "Value": true, "__name__": true}}}
          ]
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Failed placements (top 10 clusters)",
          "gridPos": {"x": 8, "y": 5, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "topk(10, max by (member) (member:windlass_cluster_failed_placements:max{member=~\"$cluster\"}))",
              "legendFormat": "{{member}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0}, "overrides": []}
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Lagging placements (top 10 clusters)",
          "gridPos": {"x": 16, "y": 5, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "topk(10, max by (member) (member:windlass_cluster_lagging_placements:max{member=~\"$cluster\"}))",
              "legendFormat": "{{member}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0}, "overrides": []}
        },
        {"id": 9, "type": "row", "title": "Placements", "gridPos": {"x": 0, "y": 13, "w": 24, "h": 1}},
        {
          "id": 10,
          "type": "stat",
          "title": "Placements",
          "gridPos": {"x": 0, "y": 14, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "count(max by (placement) (windlass_placement_scheduled{placement=~\"$placement\"}))",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "decimals": 0,
              "min": 0,
              "thresholds": {"mode": "absolute", "steps": [{"color": "text", "value": null}]}
            },
            "overrides": []
          }
        },
        {
          "id": 11,
          "type": "stat",
          "title": "Not scheduled",
          "gridPos": {"x": 6, "y": 14, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(1 - max by (placement) (windlass_placement_scheduled{placement=~\"$placement\"}))",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "decimals": 0,
              "min": 0,
              "thresholds": {
                "mode": "absolute",
                "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]
              }
            },
            "overrides": []
          }
        },
        {
          "id": 12,
          "type": "stat",
          "title": "Addons not ready",
          "gridPos": {"x": 12, "y": 14, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "sum(1 - max by (addon) (windlass_addon_ready))", "instant": true}],
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "decimals": 0,
              "min": 0,
              "thresholds": {
                "mode": "absolute",
                "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]
              }
            },
            "overrides": []
          }
        },
        {
          "id": 13,
          "type": "stat",
          "title": "Rollout time (p90, 1 hour)",
          "gridPos": {"x": 18, "y": 14, "w": 6, "h": 4},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.9, sum by (le) (rate(windlass_rollout_duration_seconds_bucket[1h])))",
              "instant": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "thresholds": {"mode": "absolute", "steps": [{"color": "text", "value": null}]}
            },
            "overrides": []
          }
        },
        {
          "id": 14,
          "type": "table",
          "title": "What fails where",
          "gridPos": {"x": 0, "y": 18, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (placement, member, condition) (placement_member_condition:windlass_failing:max{placement=~\"$placement\", member=~\"$cluster\"})",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {"defaults": {"noValue": "None"}, "overrides": []},
          "transformations": [
            {"id": "organize", "options": {"excludeByName": {"Time": true, "Value": true, "__name__": true}}}
          ]
        },
        {
          "id": 15,
          "type": "timeseries",
          "title": "Clusters by version (top 20)",
          "gridPos": {"x": 6, "y": 18, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "topk(20, placement_index:windlass_placement_clusters_by_index:max{placement=~\"$placement\"})",
              "legendFormat": "{{placement}} version {{index}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0}, "overrides": []}
        },
        {
          "id": 16,
          "type": "timeseries",
          "title": "Clusters by availability",
          "gridPos": {"x": 12, "y": 18, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (status) (windlass_placement_clusters{condition=\"Available\", placement=~\"$placement\"})",
              "legendFormat": "Available={{status}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0}, "overrides": []}
        },
        {
          "id": 34,
          "type": "timeseries",
          "title": "Left data (top 10 placements)",
          "gridPos": {"x": 18, "y": 18, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "topk(10, sum by (placement) (windlass_placement_retained_objects))",
              "legendFormat": "{{placement}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0}, "overrides": []}
        },
        {"id": 17, "type": "row", "title": "Update runs", "gridPos": {"x": 0, "y": 26, "w": 24, "h": 1}},
        {
          "id": 18,
          "type": "table",
          "title": "Runs",
          "gridPos": {"x": 0, "y": 27, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (placement, run, state) (windlass_update_run_state{placement=~\"$placement\"})",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {"defaults": {"noValue": "None"}, "overrides": []},
          "transformations": [
            {"id": "organize", "options": {"excludeByName": {"Time": true, "Value": true, "__name__": true}}}
          ]
        },
        {
          "id": 19,
          "type": "timeseries",
          "title": "Clusters by outcome",
          "gridPos": {"x": 8, "y": 27, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (outcome) (windlass_update_run_clusters{placement=~\"$placement\"})",
              "legendFormat": "{{outcome}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0}, "overrides": []}
        },
        {
          "id": 20,
          "type": "timeseries",
          "title": "Time spent waiting",
          "gridPos": {"x": 16, "y": 27, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "time() - max by (placement, run) (windlass_update_run_waiting_since_timestamp_seconds{placement=~\"$placement\"})",
              "legendFormat": "{{run}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []}
        },
        {"id": 30, "type": "row", "title": "Gates", "gridPos": {"x": 0, "y": 35, "w": 24, "h": 1}},
        {
          "id": 31,
          "type": "table",
          "title": "Placements that are held back",
          "gridPos": {"x": 0, "y": 36, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "max by (placement, reason) (windlass_placement_held{placement=~\"$placement\"})",
              "instant": true,
              "format": "table"
            }
          ],
          "fieldConfig": {"defaults": {"noValue": "None"}, "overrides": []},
          "transformations": [
            {"id": "organize", "options": {"excludeByName": {"Time": true, "Value": true, "__name__": true}}}
          ]
        },
        {
          "id": 32,
          "type": "timeseries",
          "title": "Measurements (10 minutes)",
          "gridPos": {"x": 8, "y": 36, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (class, check, outcome) (increase(windlass_check_measurements_total[10m]))",
              "legendFormat": "{{class}}/{{check}}: {{outcome}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0, "noValue": "None"}, "overrides": []}
        },
        {
          "id": 33,
          "type": "timeseries",
          "title": "Notifications (10 minutes)",
          "gridPos": {"x": 16, "y": 36, "w": 8, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (class, receiver, result) (increase(windlass_notifications_total[10m]))",
              "legendFormat": "{{class}}/{{receiver}}: {{result}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0, "noValue": "None"}, "overrides": []}
        },
        {"id": 21, "type": "row", "title": "Hub", "gridPos": {"x": 0, "y": 44, "w": 24, "h": 1}},
        {
          "id": 22,
          "type": "timeseries",
          "title": "Leader",
          "gridPos": {"x": 0, "y": 45, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {"refId": "A", "expr": "windlass_leader{job=\"fleet-system/windlass-hub\"}", "legendFormat": "{{pod}}"}
          ],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0}, "overrides": []}
        },
        {
          "id": 23,
          "type": "timeseries",
          "title": "Queue depth",
          "gridPos": {"x": 6, "y": 45, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "max by (queue) (windlass_queue_depth)", "legendFormat": "{{queue}}"}],
          "fieldConfig": {"defaults": {"unit": "short", "decimals": 0, "min": 0}, "overrides": []}
        },
        {
          "id": 24,
          "type": "timeseries",
          "title": "CPU (cores)",
          "gridPos": {"x": 12, "y": 45, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "rate(process_cpu_seconds_total{job=\"fleet-system/windlass-hub\"}[$__rate_interval])",
              "legendFormat": "{{pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "none", "min": 0}, "overrides": []}
        },
        {
          "id": 25,
          "type": "timeseries",
          "title": "Memory",
          "gridPos": {"x": 18, "y": 45, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "process_resident_memory_bytes{job=\"fleet-system/windlass-hub\"}",
              "legendFormat": "{{pod}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "bytes", "min": 0}, "overrides": []}
        },
        {
          "id": 26,
          "type": "timeseries",
          "title": "Reconciliations",
          "gridPos": {"x": 0, "y": 53, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "actor:windlass_reconciles:rate5m", "legendFormat": "{{actor}}"}],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}, "overrides": []}
        },
        {
          "id": 27,
          "type": "timeseries",
          "title": "Reconcile errors",
          "gridPos": {"x": 6, "y": 53, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [{"refId": "A", "expr": "actor:windlass_reconcile_errors:rate5m", "legendFormat": "{{actor}}"}],
          "fieldConfig": {"defaults": {"unit": "ops", "min": 0}, "overrides": []}
        },
        {
          "id": 28,
          "type": "timeseries",
          "title": "Reconcile time (p99)",
          "gridPos": {"x": 12, "y": 53, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {"refId": "A", "expr": "actor:windlass_reconcile_duration_seconds:p99", "legendFormat": "{{actor}}"}
          ],
          "fieldConfig": {"defaults": {"unit": "s", "min": 0}, "overrides": []}
        },
        {
          "id": 29,
          "type": "timeseries",
          "title": "API requests by code",
          "gridPos": {"x": 18, "y": 53, "w": 6, "h": 8},
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (code) (rate(windlass_api_requests_total{job=\"fleet-system/windlass-hub\"}[$__rate_interval]))",
              "legendFormat": "{{code}}"
            }
          ],
          "fieldConfig": {"defaults": {"unit": "reqps", "min": 0}, "overrides": []}
        }
      ]
    }
kind: ConfigMap
metadata:
  labels:
    grafana_dashboard: "1"
  name: windlass-dashboard
  namespace: fleet-system
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  labels:
    app.kubernetes.io/name: windlass-hub
  name: windlass-hub
  namespace: fleet-system
spec:
  podMetricsEndpoints:
  - path: /metrics
    port: http
  selector:
    matchLabels:
      app.kubernetes.io/name: windlass-hub
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  labels:
    app.kubernetes.io/name: windlass-hub
  name: windlass-hub
  namespace: fleet-system
spec:
  groups:
  - name: windlass.rules
    rules:
    - expr: max by (cluster) (windlass_member_healthy)
      record: cluster:windlass_member_healthy:max
    - expr: max by (member) (label_replace(windlass_member_healthy, "member", "$1",
        "cluster", "(.*)"))
      record: member:windlass_member_healthy:max
    - expr: max by (member) (label_replace(windlass_cluster_failed_placements, "member",
        "$1", "cluster", "(.*)"))
      record: member:windlass_cluster_failed_placements:max
    - expr: max by (member) (label_replace(windlass_cluster_lagging_placements, "member",
        "$1", "cluster", "(.*)"))
      record: member:windlass_cluster_lagging_placements:max
    - expr: max by (placement, member, condition) (label_replace(windlass_failing,
        "member", "$1", "cluster", "(.*)"))
      record: placement_member_condition:windlass_failing:max
    - expr: max by (placement, index) (windlass_placement_clusters_by_index)
      record: placement_index:windlass_placement_clusters_by_index:max
    - expr: sum by (actor) (rate(windlass_reconcile_duration_seconds_count[5m]))
      record: actor:windlass_reconciles:rate5m
    - expr: sum by (actor) (rate(windlass_reconcile_errors_total[5m]))
      record: actor:windlass_reconcile_errors:rate5m
    - expr: histogram_quantile(0.99, sum by (actor, le) (rate(windlass_reconcile_duration_seconds_bucket[5m])))
      record: actor:windlass_reconcile_duration_seconds:p99
  - name: windlass.alerts
    rules:
    - alert: WindlassNoLeader
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassnoleader
        summary: No hub is the leader, so nothing is rolled out and statuses are stale.
      expr: (sum(windlass_leader{job="fleet-system/windlass-hub"}) or vector(0)) <
        1
      for: 2m
      labels:
        severity: critical
    - alert: WindlassQueueBacklog
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassqueuebacklog
        summary: The hub is not keeping up with its queue of {{ $labels.queue }}.
      expr: max by (queue) (windlass_queue_depth) > 100
      for: 15m
      labels:
        severity: warning
    - alert: WindlassReconcileErrors
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassreconcileerrors
        summary: More than a quarter of the {{ $labels.actor }} reconciliations fail.
      expr: actor:windlass_reconcile_errors:rate5m / actor:windlass_reconciles:rate5m
        > 0.25
      for: 15m
      labels:
        severity: warning
    - alert: WindlassEtcdFilling
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassetcdfilling
        summary: The hub's objects need {{ $value | humanizePercentage }} of etcd's
          quota.
      expr: max(windlass_expected_bytes / windlass_etcd_quota_bytes) > 0.5
      labels:
        severity: warning
    - alert: WindlassClusterUnhealthy
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassclusterunhealthy
        summary: Cluster {{ $labels.cluster }} does not answer.
      expr: cluster:windlass_member_healthy:max == 0
      for: 5m
      labels:
        severity: warning
    - alert: WindlassFailoverBrakeEngaged
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassfailoverbrakeengaged
        summary: Most clusters are unhealthy, so the hub may be cut off. It fails
          nothing over.
      expr: max(windlass_failover_brake_engaged) == 1
      for: 5m
      labels:
        severity: warning
    - alert: WindlassClusterClaimedByAnotherHub
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassclusterclaimedbyanotherhub
        summary: Another hub manages cluster {{ $labels.cluster }}.
      expr: max by (cluster) (windlass_member_claimed) == 0
      for: 5m
      labels:
        severity: warning
    - alert: WindlassClusterTokenNotRenewed
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassclustertokennotrenewed
        summary: The token for cluster {{ $labels.cluster }} is overdue for renewal.
      expr: time() - max by (cluster) (windlass_member_token_renewal_timestamp_seconds)
        > 0
      for: 30m
      labels:
        severity: warning
    - alert: WindlassCredentialProviderFailing
      annotations:
        runbook_url: docs/operations/monitoring.md#windlasscredentialproviderfailing
        summary: The program of credential provider {{ $labels.provider }} keeps failing.
      expr: sum by (provider) (increase(windlass_credential_provider_runs_total{result="failed"}[5m]))
        > 0
      for: 15m
      labels:
        severity: warning
    - alert: WindlassClusterTokenExpiring
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassclustertokenexpiring
        summary: The token for cluster {{ $labels.cluster }} expires in less than
          4 hours.
      expr: max by (cluster) (windlass_member_token_expiry_timestamp_seconds) - time()
        < 14400
      for: 15m
      labels:
        severity: critical
    - alert: WindlassClusterLagging
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassclusterlagging
        summary: Cluster {{ $labels.cluster }} has been behind for an hour.
      expr: max by (cluster) (windlass_cluster_lagging_placements) > 0
      for: 1h
      labels:
        severity: warning
    - alert: WindlassPlacementFailing
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassplacementfailing
        summary: Placement {{ $labels.placement }} fails on at least one cluster.
      expr: count by (placement) (windlass_failing) > 0
      for: 15m
      labels:
        severity: warning
    - alert: WindlassPlacementNotScheduled
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassplacementnotscheduled
        summary: Placement {{ $labels.placement }} has too few clusters, or invalid
          selectors.
      expr: max by (placement) (windlass_placement_scheduled) == 0
      for: 15m
      labels:
        severity: warning
    - alert: WindlassDataRetained
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassdataretained
        summary: Placement {{ $labels.placement }} has left data on cluster {{ $labels.cluster
          }}.
      expr: max by (placement, cluster) (windlass_placement_retained_objects) > 0
      for: 1h
      labels:
        severity: warning
    - alert: WindlassUpdateRunFailing
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassupdaterunfailing
        summary: Update run {{ $labels.run }} is stuck or has failed.
      expr: max by (placement, run) (windlass_update_run_state{state=~"stuck|failed"})
        == 1
      for: 5m
      labels:
        severity: warning
    - alert: WindlassUpdateRunWaiting
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassupdaterunwaiting
        summary: Update run {{ $labels.run }} has been waiting for more than a day.
      expr: (time() - max by (placement, run) (windlass_update_run_waiting_since_timestamp_seconds)
        unless on (placement) windlass_placement_held{reason=~"WindowClosed|Paused"})
        > 86400
      for: 5m
      labels:
        severity: warning
    - alert: WindlassEvictionWaiting
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassevictionwaiting
        summary: An eviction has been waiting for more than an hour.
      expr: max((time() - windlass_eviction_oldest_waiting_timestamp_seconds) * sgn(windlass_eviction_oldest_waiting_timestamp_seconds))
        > 3600
      for: 5m
      labels:
        severity: warning
    - alert: WindlassAddonRepositoryNotReady
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassaddonrepositorynotready
        summary: The hub can't use chart repository {{ $labels.repository }}.
      expr: max by (repository) (windlass_addon_repository_ready) == 0
      for: 15m
      labels:
        severity: warning
    - alert: WindlassAddonNotReady
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassaddonnotready
        summary: Addon {{ $labels.addon }} is not ready.
      expr: max by (addon) (windlass_addon_ready unless on (addon) (windlass_addon_placement_info
        and on (placement) windlass_placement_held{reason=~"WindowClosed|Paused|ClusterPaused"}))
        == 0
      for: 30m
      labels:
        severity: warning
    - alert: WindlassGateMisconfigured
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassgatemisconfigured
        summary: Placement {{ $labels.placement }} can't roll out ({{ $labels.reason
          }}).
      expr: max by (placement, reason) (windlass_placement_held{ reason=~"Class.+|RunNotStarted|DependencyNotFound|DependencyNotAllowed|DependencyCycle|DependencyFailed"})
        == 1
      for: 15m
      labels:
        severity: warning
    - alert: WindlassDependencyNotReady
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassdependencynotready
        summary: Placement {{ $labels.placement }} has been waiting for a dependency
          for an hour.
      expr: max by (placement) (windlass_placement_held{reason="DependencyNotReady"})
        == 1
      for: 1h
      labels:
        severity: warning
    - alert: WindlassPlacementPaused
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassplacementpaused
        summary: Placement {{ $labels.placement }} has been paused for an hour, so
          it rolls out no change.
      expr: max by (placement) (windlass_placement_held{reason="Paused"}) == 1
      for: 1h
      labels:
        severity: warning
    - alert: WindlassVersionNotRolledOut
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassversionnotrolledout
        summary: The latest version of placement {{ $labels.placement }} was not rolled
          out.
      expr: max by (placement) (windlass_placement_held{reason="VersionNotRolledOut"}
        unless on (placement) windlass_placement_held{reason="Paused"}) == 1
      for: 5m
      labels:
        severity: warning
    - alert: WindlassCheckInconclusive
      annotations:
        runbook_url: docs/operations/monitoring.md#windlasscheckinconclusive
        summary: Check {{ $labels.check }} of class {{ $labels.class }} gets errors
          or no data.
      expr: sum by (class, check) (rate(windlass_check_measurements_total{outcome=~"error|no_data"}[10m]))
        / sum by (class, check) (rate(windlass_check_measurements_total[10m])) > 0.5
      for: 15m
      labels:
        severity: warning
    - alert: WindlassNotificationsLost
      annotations:
        runbook_url: docs/operations/monitoring.md#windlassnotificationslost
        summary: Receiver {{ $labels.receiver }} of class {{ $labels.class }} has
          missed notifications.
      expr: sum by (class, receiver) ( (windlass_notifications_total{result=~"failed|dropped"}
        unless windlass_notifications_total offset 30m) or increase(windlass_notifications_total{result=~"failed|dropped"}[30m]))
        > 0
      for: 1m
      labels:
        severity: warning
