# Cases for `promtool test rules`; monitoring.py runs them. Series have one sample a minute.
#
# In each case, the cluster `a` has the fault. The cluster `b` is just short of the condition, or would hide the fault
# of `a` if the rule mixed clusters. Each case also checks that the alert does not fire too early.

rule_files:
  - ../../deploy/monitoring/alerts.yaml

tests:
  - name: TroupeClusterDown
    interval: 1m
    input_series:
      - { series: 'up{troupe_cluster="a", instance="1"}', values: 1 0x9 1x5 }
      - { series: 'troupe_serving{troupe_cluster="a", instance="1"}', values: 1 stale _x9 1x5 }
      - { series: 'up{troupe_cluster="b", instance="1"}', values: 0x15 }
      - { series: 'up{troupe_cluster="b", instance="2"}', values: 1x15 }
      - { series: 'troupe_serving{troupe_cluster="b", instance="2"}', values: 1x15 }
      - { series: 'up{job="other", instance="1"}', values: 0x15 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeClusterDown", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeClusterDown", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="critical"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeClusterDown", alertstate="firing"})
        eval_time: 12m
        exp_samples: []

  # The targets of `a` disappear, and the only running node of `c` waits for a quorum.
  - name: TroupeClusterDown
    interval: 1m
    input_series:
      - { series: 'up{troupe_cluster="a", instance="1"}', values: 1 stale }
      - { series: 'troupe_serving{troupe_cluster="a", instance="1"}', values: 1 stale }
      - { series: 'up{troupe_cluster="c", instance="1"}', values: 1x70 }
      - { series: 'troupe_serving{troupe_cluster="c", instance="1"}', values: 0x70 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeClusterDown", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{troupe_cluster="c", severity="critical"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeClusterDown", alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="critical"}', value: 1 }
          - { labels: '{troupe_cluster="c", severity="critical"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeClusterDown", alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - { labels: '{troupe_cluster="c", severity="critical"}', value: 1 }

  - name: TroupeNodeDown
    interval: 1m
    input_series:
      - { series: 'up{troupe_cluster="a", instance="1"}', values: 0x5 1x5 }
      - { series: 'up{troupe_cluster="b", instance="1"}', values: 1 0 0 1x8 }
      - { series: 'up{job="other", instance="1"}', values: 0x10 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeDown", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeDown", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeDown", alertstate="firing"})
        eval_time: 7m
        exp_samples: []

  - name: TroupeNodeSilent
    interval: 1m
    input_series:
      - { series: 'troupe_nodes_silent{troupe_cluster="a", instance="1"}', values: 1x5 0x5 }
      - { series: 'troupe_nodes_silent{troupe_cluster="a", instance="2"}', values: 0x10 }
      - { series: 'troupe_nodes_silent{troupe_cluster="b", instance="1"}', values: 0 1 1 0x8 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeSilent", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeSilent", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeSilent", alertstate="firing"})
        eval_time: 7m
        exp_samples: []

  - name: TroupeNodeNotReady
    interval: 1m
    input_series:
      - { series: 'troupe_ready{troupe_cluster="a", instance="1"}', values: 0x7 1x3 }
      - { series: 'troupe_ready{troupe_cluster="b", instance="1"}', values: 0x3 1x7 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeNotReady", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeNotReady", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeNotReady", alertstate="firing"})
        eval_time: 9m
        exp_samples: []

  - name: TroupeNodeStalled
    interval: 1m
    input_series:
      - { series: 'troupe_node_stalled{troupe_cluster="a", instance="1"}', values: 0 1x3 0x3 }
      - { series: 'troupe_node_stalled{troupe_cluster="b", instance="1"}', values: 0 0 1 0x5 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeStalled", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="critical"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeStalled", alertstate="firing"})
        eval_time: 6m
        exp_samples: []

  - name: TroupeNodeRestarting
    interval: 1m
    input_series:
      - { series: 'process_cpu_seconds_total{troupe_cluster="a", instance="1"}', values: 9 1 9 1 9 1+1x40 }
      - { series: 'process_cpu_seconds_total{troupe_cluster="b", instance="1"}', values: 9 1 9 1+1x40 }
      - { series: 'process_cpu_seconds_total{job="other", instance="1"}', values: 9 1 9 1 9 1+1x40 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeRestarting", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeRestarting", alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeRestarting", alertstate="firing"})
        eval_time: 40m
        exp_samples: []

  - name: TroupeNodeProblem
    interval: 1m
    input_series:
      - { series: 'troupe_problems{troupe_cluster="a", instance="1"}', values: 1x10 }
      - { series: 'troupe_disk_full{troupe_cluster="a", instance="1"}', values: 0x10 }
      - { series: 'troupe_problems{troupe_cluster="a", instance="2"}', values: 2x10 }
      - { series: 'troupe_disk_full{troupe_cluster="a", instance="2"}', values: 1x10 }
      - { series: 'troupe_problems{troupe_cluster="b", instance="1"}', values: 1x10 }
      - { series: 'troupe_disk_full{troupe_cluster="b", instance="1"}', values: 1x10 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeProblem", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeNodeProblem", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }
          - { labels: '{troupe_cluster="a", instance="2", severity="warning"}', value: 1 }

  - name: TroupeSubscriptionGap
    interval: 1m
    input_series:
      - { series: 'troupe_subscription_gaps{troupe_cluster="a", instance="1"}', values: 0 0 1 1 }
      - { series: 'troupe_subscription_gaps{troupe_cluster="a", instance="2"}', values: 0 0 1 1 }
      - { series: 'troupe_subscription_gaps{troupe_cluster="b", instance="1"}', values: 0x3 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeSubscriptionGap", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeSubscriptionGap", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="warning"}', value: 1 }

  - name: TroupeTelemetryDropped
    interval: 1m
    input_series:
      - { series: 'troupe_spans_dropped_total{troupe_cluster="a", instance="1"}', values: 0 0 5 5 5 }
      - { series: 'troupe_log_records_dropped_total{troupe_cluster="a", instance="2"}', values: 0 0 1 1 1 }
      - { series: 'troupe_spans_dropped_total{troupe_cluster="b", instance="1"}', values: 7x4 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeTelemetryDropped", alertstate="firing"})
        eval_time: 1m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeTelemetryDropped", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }
          - { labels: '{troupe_cluster="a", instance="2", severity="warning"}', value: 1 }

  - name: TroupeDescriptorsLow
    interval: 1m
    input_series:
      - { series: 'process_open_fds{troupe_cluster="a", instance="1"}', values: 810x10 }
      - { series: 'process_max_fds{troupe_cluster="a", instance="1"}', values: 1000x10 }
      - { series: 'process_open_fds{troupe_cluster="b", instance="1"}', values: 1590x10 }
      - { series: 'process_max_fds{troupe_cluster="b", instance="1"}', values: 2000x10 }
      - { series: 'process_open_fds{job="other", instance="1"}', values: 999x10 }
      - { series: 'process_max_fds{job="other", instance="1"}', values: 1000x10 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDescriptorsLow", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDescriptorsLow", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }

  - name: TroupeCertificateExpiring
    interval: 1m
    input_series:
      - { series: 'troupe_certificate_seconds_left{troupe_cluster="a", instance="1"}', values: 1200000-60x20 7776000x5 }
      - { series: 'troupe_certificate_seconds_left{troupe_cluster="b", instance="1"}', values: 1220000-60x25 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeCertificateExpiring", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeCertificateExpiring", alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeCertificateExpiring", alertstate="firing"})
        eval_time: 22m
        exp_samples: []

  # One node of `b` is partitioned from the rest.
  - name: TroupeShardsLeaderless
    interval: 1m
    input_series:
      - { series: 'troupe_shards_leaderless{troupe_cluster="a", instance="1"}', values: 2x3 0x3 }
      - { series: 'troupe_shards_leaderless{troupe_cluster="a", instance="2"}', values: 16x3 0x3 }
      - { series: 'troupe_shards_leaderless{troupe_cluster="b", instance="1"}', values: 16x6 }
      - { series: 'troupe_shards_leaderless{troupe_cluster="b", instance="2"}', values: 0x6 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeShardsLeaderless", alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeShardsLeaderless", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="critical"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeShardsLeaderless", alertstate="firing"})
        eval_time: 5m
        exp_samples: []

  - name: TroupeShardsUnderReplicated
    interval: 1m
    input_series:
      - { series: 'troupe_shards_under_replicated{troupe_cluster="a", instance="1"}', values: 4x20 }
      - { series: 'troupe_shards_under_replicated{troupe_cluster="a", instance="2"}', values: 0x20 }
      - { series: 'troupe_shards_under_replicated{troupe_cluster="b", instance="1"}', values: 4x12 0x8 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeShardsUnderReplicated", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeShardsUnderReplicated", alertstate="firing"})
        eval_time: 16m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="warning"}', value: 1 }

  - name: TroupeReplicaLagging
    interval: 1m
    input_series:
      - { series: 'troupe_replica_lag_entries{troupe_cluster="a", instance="1"}', values: 1001+500x15 }
      - { series: 'troupe_replica_lag_entries{troupe_cluster="b", instance="1"}', values: 1000x15 }
      - { series: 'troupe_replica_lag_entries{troupe_cluster="b", instance="2"}', values: 9000-1000x9 0x5 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeReplicaLagging", alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeReplicaLagging", alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }

  # The second node of `b` leads no shard, so its quantile is not a number.
  - name: TroupeCommitsSlow
    interval: 1m
    input_series:
      - { series: 'troupe_commit_duration_seconds_bucket{troupe_cluster="a", instance="1", le="0.5"}', values: 0+97x20 }
      - series: 'troupe_commit_duration_seconds_bucket{troupe_cluster="a", instance="1", le="1.0"}'
        values: 0+100x20
      - series: 'troupe_commit_duration_seconds_bucket{troupe_cluster="a", instance="1", le="+Inf"}'
        values: 0+100x20
      - series: 'troupe_commit_duration_seconds_bucket{troupe_cluster="b", instance="1", le="0.5"}'
        values: 0+9950x20
      - series: 'troupe_commit_duration_seconds_bucket{troupe_cluster="b", instance="1", le="1.0"}'
        values: 0+10000x20
      - series: 'troupe_commit_duration_seconds_bucket{troupe_cluster="b", instance="1", le="+Inf"}'
        values: 0+10000x20
      - { series: 'troupe_commit_duration_seconds_bucket{troupe_cluster="b", instance="2", le="0.5"}', values: 5x20 }
      - { series: 'troupe_commit_duration_seconds_bucket{troupe_cluster="b", instance="2", le="1.0"}', values: 5x20 }
      - { series: 'troupe_commit_duration_seconds_bucket{troupe_cluster="b", instance="2", le="+Inf"}', values: 5x20 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeCommitsSlow", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeCommitsSlow", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }

  - name: TroupeDiskFull
    interval: 1m
    input_series:
      - { series: 'troupe_disk_full{troupe_cluster="a", instance="1"}', values: 1x3 0x3 }
      - { series: 'troupe_disk_full{troupe_cluster="b", instance="1"}', values: 0x6 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDiskFull", alertstate="firing"})
        eval_time: 0m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDiskFull", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="critical"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDiskFull", alertstate="firing"})
        eval_time: 5m
        exp_samples: []

  - name: TroupeDiskSpaceLow
    interval: 1m
    input_series:
      - { series: 'troupe_disk_free_bytes{troupe_cluster="a", instance="1"}', values: 140x10 }
      - { series: 'troupe_disk_bytes{troupe_cluster="a", instance="1"}', values: 1000x10 }
      - { series: 'troupe_disk_free_bytes{troupe_cluster="b", instance="1"}', values: 16x10 }
      - { series: 'troupe_disk_bytes{troupe_cluster="b", instance="1"}', values: 100x10 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDiskSpaceLow", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDiskSpaceLow", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }

  # The first disk of `b` lasts longer than a day, and the second is still mostly empty.
  - name: TroupeDiskFillingUp
    interval: 1m
    input_series:
      - { series: 'troupe_disk_free_bytes{troupe_cluster="a", instance="1"}', values: 3900-3x90 }
      - { series: 'troupe_disk_bytes{troupe_cluster="a", instance="1"}', values: 10000x90 }
      - { series: 'troupe_disk_free_bytes{troupe_cluster="b", instance="1"}', values: 3900-2x90 }
      - { series: 'troupe_disk_bytes{troupe_cluster="b", instance="1"}', values: 10000x90 }
      - { series: 'troupe_disk_free_bytes{troupe_cluster="b", instance="2"}', values: 9000-30x90 }
      - { series: 'troupe_disk_bytes{troupe_cluster="b", instance="2"}', values: 10000x90 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDiskFillingUp", alertstate="firing"})
        eval_time: 60m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDiskFillingUp", alertstate="firing"})
        eval_time: 62m
        exp_samples:
          - { labels: '{troupe_cluster="a", instance="1", severity="warning"}', value: 1 }

  # One node of `a` has restarted and knows no backup. The backup of `b` takes 20 minutes.
  - name: TroupeBackupLate
    interval: 1m
    input_series:
      - { series: 'troupe_backups_missed{troupe_cluster="a", instance="1"}', values: 1x35 0x5 }
      - { series: 'troupe_backups_missed{troupe_cluster="a", instance="2"}', values: 0x40 }
      - { series: 'troupe_backups_missed{troupe_cluster="b", instance="1"}', values: 0x5 1x20 0x15 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeBackupLate", alertstate="firing"})
        eval_time: 29m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeBackupLate", alertstate="firing"})
        eval_time: 31m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeBackupLate", alertstate="firing"})
        eval_time: 37m
        exp_samples: []

  - name: TroupeBackupErrors
    interval: 1m
    input_series:
      - { series: 'troupe_backup_failures_total{troupe_cluster="a", instance="1"}', values: 0+1x35 35x10 }
      - { series: 'troupe_backup_failures_total{troupe_cluster="a", instance="2"}', values: 0x45 }
      - { series: 'troupe_backup_failures_total{troupe_cluster="b", instance="1"}', values: 0+1x10 10x35 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeBackupErrors", alertstate="firing"})
        eval_time: 30m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeBackupErrors", alertstate="firing"})
        eval_time: 32m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeBackupErrors", alertstate="firing"})
        eval_time: 42m
        exp_samples: []

  - name: TroupeBackupsMissed
    interval: 1m
    input_series:
      - { series: 'troupe_backups_missed{troupe_cluster="a", instance="1"}', values: 3x7 0x3 }
      - { series: 'troupe_backups_missed{troupe_cluster="a", instance="2"}', values: 0x10 }
      - { series: 'troupe_backups_missed{troupe_cluster="b", instance="1"}', values: 2x10 }
      - { series: 'troupe_backups_missed{troupe_cluster="b", instance="2"}', values: 2x10 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeBackupsMissed", alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeBackupsMissed", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="critical"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeBackupsMissed", alertstate="firing"})
        eval_time: 9m
        exp_samples: []

  - name: TroupeHttpErrors
    interval: 1m
    input_series:
      - { series: 'troupe_http_responses_total{troupe_cluster="a", instance="1", status="200"}', values: 0+94x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="a", instance="1", status="500"}', values: 0+3x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="a", instance="2", status="503"}', values: 0+3x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="b", instance="1", status="200"}', values: 0+9000x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="b", instance="1", status="429"}', values: 0+600x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="b", instance="1", status="503"}', values: 0+400x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="idle", instance="1", status="503"}', values: 7x20 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeHttpErrors", alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeHttpErrors", alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="critical"}', value: 1 }

  - name: TroupeRequestsRejected
    interval: 1m
    input_series:
      - { series: 'troupe_http_responses_total{troupe_cluster="a", instance="1", status="200"}', values: 0+94x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="a", instance="2", status="429"}', values: 0+6x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="b", instance="1", status="200"}', values: 0+9000x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="b", instance="1", status="429"}', values: 0+400x20 }
      - { series: 'troupe_http_responses_total{troupe_cluster="b", instance="1", status="503"}', values: 0+600x20 }
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeRequestsRejected", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeRequestsRejected", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{troupe_cluster="a", severity="warning"}', value: 1 }

  - name: TroupeWorkerFailing
    interval: 1m
    input_series:
      - series: 'troupe_worker_turns_total{troupe_cluster="a", instance="1", namespace="n", worker="W"}'
        values: 0+100x20
      - series: 'troupe_worker_failures_total{troupe_cluster="a", instance="1", namespace="n", worker="W"}'
        values: 0+6x20
      - series: 'troupe_worker_turns_total{troupe_cluster="a", instance="1", namespace="n", worker="V"}'
        values: 0+9000x20
      - series: 'troupe_worker_failures_total{troupe_cluster="a", instance="1", namespace="n", worker="V"}'
        values: 0x20
      - series: 'troupe_worker_turns_total{troupe_cluster="b", instance="1", namespace="n", worker="W"}'
        values: 0+9000x20
      - series: 'troupe_worker_failures_total{troupe_cluster="b", instance="1", namespace="n", worker="W"}'
        values: 0+400x20
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeWorkerFailing", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeWorkerFailing", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{troupe_cluster="a", namespace="n", worker="W", severity="warning"}', value: 1 }

  - name: TroupeWorkerBacklog
    interval: 1m
    input_series:
      - series: 'troupe_worker_mailbox_messages{troupe_cluster="a", instance="1", namespace="n", worker="W"}'
        values: 600x12 stale
      - series: 'troupe_worker_mailbox_messages{troupe_cluster="a", instance="2", namespace="n", worker="W"}'
        values: 600x15
      - series: 'troupe_worker_mailbox_messages{troupe_cluster="b", instance="1", namespace="n", worker="W"}'
        values: 1000x15
      - series: 'troupe_worker_mailbox_messages{troupe_cluster="b", instance="1", namespace="n", worker="V"}'
        values: 1000x15
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeWorkerBacklog", alertstate="firing"})
        eval_time: 9m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeWorkerBacklog", alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - { labels: '{troupe_cluster="a", namespace="n", worker="W", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeWorkerBacklog", alertstate="firing"})
        eval_time: 14m
        exp_samples: []

  - name: TroupeServiceCallsFailing
    interval: 1m
    input_series:
      - series: 'troupe_worker_service_errors_total{troupe_cluster="a", instance="1", namespace="n", worker="W"}'
        values: 0+4x30
      - series: 'troupe_worker_service_errors_total{troupe_cluster="a", instance="2", namespace="n", worker="W"}'
        values: 0+4x30
      - series: 'troupe_worker_service_errors_total{troupe_cluster="b", instance="1", namespace="n", worker="W"}'
        values: 0+5x30
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeServiceCallsFailing", alertstate="firing"})
        eval_time: 15m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeServiceCallsFailing", alertstate="firing"})
        eval_time: 21m
        exp_samples:
          - { labels: '{troupe_cluster="a", namespace="n", worker="W", severity="warning"}', value: 1 }

  # The node of `b` restarts, which resets its counter.
  - name: TroupeDeadLetters
    interval: 1m
    input_series:
      - series: 'troupe_worker_dead_letters_total{troupe_cluster="a", instance="1", namespace="n", worker="W"}'
        values: 0 0 1x25
      - series: 'troupe_worker_dead_letters_total{troupe_cluster="b", instance="1", namespace="n", worker="W"}'
        values: 5 5 5 0x25
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDeadLetters", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDeadLetters", alertstate="firing"})
        eval_time: 4m
        exp_samples:
          - { labels: '{troupe_cluster="a", namespace="n", worker="W", severity="info"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDeadLetters", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  # The series of `a` starts at 1. The node of `b` restarts and has a dead letter between two scrapes. In `c`, an old
  # count outlasts two failed scrapes.
  - name: TroupeDeadLetters
    interval: 1m
    input_series:
      - series: 'troupe_worker_dead_letters_total{troupe_cluster="a", instance="1", namespace="n", worker="W"}'
        values: _ _ _ 1x25
      - series: 'up{troupe_cluster="a", instance="1"}'
        values: 1x28
      - series: 'troupe_worker_dead_letters_total{troupe_cluster="b", instance="1", namespace="n", worker="W"}'
        values: 1x28
      - series: 'up{troupe_cluster="b", instance="1"}'
        values: 1x28
      - series: 'process_cpu_seconds_total{troupe_cluster="b", instance="1"}'
        values: 90 91 92 1+1x25
      - series: 'troupe_worker_dead_letters_total{troupe_cluster="c", instance="1", namespace="n", worker="W"}'
        values: 4 4 stale _ 4x24
      - series: 'up{troupe_cluster="c", instance="1"}'
        values: 1 1 0 0 1x24
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDeadLetters", alertstate="firing"})
        eval_time: 2m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDeadLetters", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{troupe_cluster="a", namespace="n", worker="W", severity="info"}', value: 1 }
          - { labels: '{troupe_cluster="b", namespace="n", worker="W", severity="info"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDeadLetters", alertstate="firing"})
        eval_time: 20m
        exp_samples: []

  - name: TroupeServiceStalled
    interval: 1m
    input_series:
      - series: 'troupe_service_queue_age_seconds{troupe_cluster="a", instance="1", namespace="n", service="S"}'
        values: 0+60x14 stale
      - series: 'troupe_service_queue_age_seconds{troupe_cluster="b", instance="1", namespace="n", service="S"}'
        values: 20x20
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeServiceStalled", alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeServiceStalled", alertstate="firing"})
        eval_time: 12m
        exp_samples:
          - { labels: '{troupe_cluster="a", namespace="n", service="S", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeServiceStalled", alertstate="firing"})
        eval_time: 16m
        exp_samples: []

  - name: TroupeRunsSuspended
    interval: 1m
    input_series:
      - series: 'troupe_instances{troupe_cluster="a", namespace="n", worker="W", status="suspended"}'
        values: _ 1x4 stale
      - series: 'troupe_instances{troupe_cluster="b", namespace="n", worker="W", status="waiting"}'
        values: 5x10
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeRunsSuspended", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{troupe_cluster="a", namespace="n", worker="W", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeRunsSuspended", alertstate="firing"})
        eval_time: 8m
        exp_samples: []

  - name: TroupeDeadlock
    interval: 1m
    input_series:
      - series: 'troupe_waiting_instances{troupe_cluster="a", namespace="n", worker="W", state="deadlocked"}'
        values: _ 1x4 stale
      - series: 'troupe_waiting_instances{troupe_cluster="b", namespace="n", worker="W", state="idle"}'
        values: 5x10
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDeadlock", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{troupe_cluster="a", namespace="n", worker="W", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeDeadlock", alertstate="firing"})
        eval_time: 8m
        exp_samples: []

  - name: TroupeUnresolvedEffects
    interval: 1m
    input_series:
      - series: 'troupe_unresolved_effects{troupe_cluster="a", namespace="n", worker="W", kind="undo-failed"}'
        values: _ 1x4 stale
      - series: 'troupe_unresolved_effects{troupe_cluster="b", namespace="n", worker="W", kind="open-call"}'
        values: 5x10
    promql_expr_test:
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeUnresolvedEffects", alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{troupe_cluster="a", namespace="n", worker="W", severity="warning"}', value: 1 }
      - expr: sum without (alertname, alertstate) (ALERTS{alertname="TroupeUnresolvedEffects", alertstate="firing"})
        eval_time: 8m
        exp_samples: []
