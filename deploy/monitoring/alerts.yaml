# Prometheus alert rules for Troupe. docs/operate/monitoring.md describes how to install them.
#
# Every target needs the label `troupe_cluster`, with one value per cluster. One copy of the rules covers all clusters.
# `runbook_url` is relative to the repository; replace its `docs/` with the address of your copy of the manual.

groups:
  - name: troupe-nodes
    rules:
      # The look-back keeps the alert firing for an hour if service discovery drops all of the cluster's targets.
      - alert: TroupeClusterDown
        expr: |
          max by (troupe_cluster) (present_over_time(up{troupe_cluster!=""}[1h]))
            unless max by (troupe_cluster) (troupe_serving) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No node of a Troupe cluster is serving.
          description: >-
            All nodes of {{ $labels.troupe_cluster }} are down, waiting for a quorum, or cannot be scraped.
          runbook_url: docs/operate/troubleshooting.md#troupeclusterdown

      - alert: TroupeNodeDown
        expr: up{troupe_cluster!=""} == 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: A Troupe node cannot be scraped.
          description: >-
            Prometheus cannot scrape {{ $labels.instance }} in {{ $labels.troupe_cluster }}.
          runbook_url: docs/operate/troubleshooting.md#troupenodedown

      - alert: TroupeNodeSilent
        expr: max by (troupe_cluster) (troupe_nodes_silent) > 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: A member of a Troupe cluster sends no heartbeats.
          description: >-
            A node of {{ $labels.troupe_cluster }} receives no heartbeats from {{ $value }} of the members.
          runbook_url: docs/operate/troubleshooting.md#troupenodesilent

      - alert: TroupeNodeNotReady
        expr: troupe_ready == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A Troupe node is not ready.
          description: >-
            {{ $labels.instance }} in {{ $labels.troupe_cluster }} is running, but its readiness probe fails.
          runbook_url: docs/operate/troubleshooting.md#troupenodenotready

      - alert: TroupeNodeStalled
        expr: troupe_node_stalled == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A Troupe node makes no progress.
          description: >-
            {{ $labels.instance }} in {{ $labels.troupe_cluster }} is running, but its disk hangs or its messages are lost.
          runbook_url: docs/operate/troubleshooting.md#troupenodestalled

      - alert: TroupeNodeRestarting
        expr: resets(process_cpu_seconds_total{troupe_cluster!=""}[30m]) >= 3
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A Troupe node restarts repeatedly.
          description: >-
            {{ $labels.instance }} in {{ $labels.troupe_cluster }} has restarted {{ $value }} times in 30 minutes.
          runbook_url: docs/operate/troubleshooting.md#troupenoderestarting

      # A full disk counts as one problem, and has its own alert.
      - alert: TroupeNodeProblem
        expr: troupe_problems - troupe_disk_full > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A Troupe node reports a problem.
          description: >-
            {{ $labels.instance }} in {{ $labels.troupe_cluster }} has a corrupt replica, a failing subscription, an
            expired certificate or an invalid secrets file. Run `troupe doctor`.
          runbook_url: docs/operate/troubleshooting.md#troupenodeproblem

      - alert: TroupeSubscriptionGap
        expr: max by (troupe_cluster) (troupe_subscription_gaps) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A worker may have lost messages of its subject.
          description: >-
            Subjects in {{ $labels.troupe_cluster }} had {{ $value }} gaps within a day. Run `troupe doctor`.
          runbook_url: docs/operate/troubleshooting.md#troupesubscriptiongap

      - alert: TroupeTelemetryDropped
        expr: increase(troupe_spans_dropped_total[15m]) > 0 or increase(troupe_log_records_dropped_total[15m]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A Troupe node has dropped spans or log records.
          description: >-
            {{ $labels.instance }} in {{ $labels.troupe_cluster }} has dropped spans or log records in the last 15 minutes.
          runbook_url: docs/operate/troubleshooting.md#troupetelemetrydropped

      - alert: TroupeDescriptorsLow
        expr: process_open_fds{troupe_cluster!=""} / process_max_fds > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A Troupe node is running out of file descriptors.
          description: >-
            {{ $labels.instance }} in {{ $labels.troupe_cluster }} uses {{ $value | humanizePercentage }} of its file
            descriptors.
          runbook_url: docs/operate/troubleshooting.md#troupedescriptorslow

      - alert: TroupeCertificateExpiring
        expr: troupe_certificate_seconds_left < 14 * 24 * 3600
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The certificate of a Troupe node expires soon.
          description: >-
            The certificate of {{ $labels.instance }} in {{ $labels.troupe_cluster }} expires in
            {{ $value | humanizeDuration }}.
          runbook_url: docs/operate/troubleshooting.md#troupecertificateexpiring

  - name: troupe-replication
    rules:
      # A partitioned node knows no leaders although the others do, so this takes the minimum.
      - alert: TroupeShardsLeaderless
        expr: min by (troupe_cluster) (troupe_shards_leaderless) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Shards of a Troupe cluster accept no requests.
          description: >-
            {{ $value }} of the shards of {{ $labels.troupe_cluster }} have no leader with a quorum.
          runbook_url: docs/operate/troubleshooting.md#troupeshardsleaderless

      # The replicas of a lost node start to move after ten minutes.
      - alert: TroupeShardsUnderReplicated
        expr: max by (troupe_cluster) (troupe_shards_under_replicated) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Shards of a Troupe cluster lack replicas.
          description: >-
            {{ $value }} of the shards of {{ $labels.troupe_cluster }} lack a working replica. Another failure may stop
            them.
          runbook_url: docs/operate/troubleshooting.md#troupeshardsunderreplicated

      - alert: TroupeReplicaLagging
        expr: troupe_replica_lag_entries > 1000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A Troupe replica is not keeping up with its leader.
          description: >-
            A replica on {{ $labels.instance }} in {{ $labels.troupe_cluster }} is {{ $value }} log entries behind.
          runbook_url: docs/operate/troubleshooting.md#troupereplicalagging

      - alert: TroupeCommitsSlow
        expr: |
          histogram_quantile(0.99,
            sum by (troupe_cluster, instance, le) (rate(troupe_commit_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Commits on a Troupe node are slow.
          description: >-
            The 99th percentile of the commit latency on {{ $labels.instance }} in {{ $labels.troupe_cluster }} is
            {{ $value | humanizeDuration }}.
          runbook_url: docs/operate/troubleshooting.md#troupecommitsslow

  - name: troupe-storage
    rules:
      - alert: TroupeDiskFull
        expr: troupe_disk_full == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The disk of a Troupe node is full.
          description: >-
            {{ $labels.instance }} in {{ $labels.troupe_cluster }} rejects new work because its disk is full.
          runbook_url: docs/operate/troubleshooting.md#troupediskfull

      - alert: TroupeDiskSpaceLow
        expr: troupe_disk_free_bytes / troupe_disk_bytes < 0.15
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The disk of a Troupe node is almost full.
          description: >-
            Only {{ $value | humanizePercentage }} of the disk of {{ $labels.instance }} in {{ $labels.troupe_cluster }}
            is free.
          runbook_url: docs/operate/troubleshooting.md#troupediskspacelow

      - alert: TroupeDiskFillingUp
        expr: |
          troupe_disk_free_bytes / troupe_disk_bytes < 0.4
            and predict_linear(troupe_disk_free_bytes[6h], 24 * 3600) < 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The disk of a Troupe node will be full within a day.
          description: >-
            {{ $value | humanizePercentage }} of the disk of {{ $labels.instance }} in {{ $labels.troupe_cluster }} is
            free, and at the rate of the last six hours it will be full within a day.
          runbook_url: docs/operate/troubleshooting.md#troupediskfillingup

      # A backup in progress counts as missed. Raise `for` if your backups take longer than this.
      - alert: TroupeBackupLate
        expr: max by (troupe_cluster) (troupe_backups_missed) >= 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A scheduled Troupe backup is late.
          description: >-
            A backup of {{ $labels.troupe_cluster }} has been due for more than 30 minutes.
          runbook_url: docs/operate/troubleshooting.md#troupebackuplate

      # Backups can be on time while one node cannot reach the bucket, or while old ones cannot be deleted.
      - alert: TroupeBackupErrors
        expr: sum by (troupe_cluster) (rate(troupe_backup_failures_total[5m])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: Troupe cannot list, write or delete backups.
          description: >-
            Nodes of {{ $labels.troupe_cluster }} keep getting errors in scheduled backups. Run `troupe doctor`.
          runbook_url: docs/operate/troubleshooting.md#troupebackuperrors

      - alert: TroupeBackupsMissed
        expr: max by (troupe_cluster) (troupe_backups_missed) >= 3
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Scheduled Troupe backups have stopped.
          description: >-
            {{ $labels.troupe_cluster }} has missed {{ $value }} scheduled backups in a row.
          runbook_url: docs/operate/troubleshooting.md#troupebackupsmissed

  - name: troupe-workload
    rules:
      - alert: TroupeHttpErrors
        expr: |
          sum by (troupe_cluster) (rate(troupe_http_responses_total{status=~"5.."}[5m]))
            / sum by (troupe_cluster) (rate(troupe_http_responses_total[5m])) > 0.05
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Requests to a Troupe cluster are failing.
          description: >-
            {{ $value | humanizePercentage }} of the responses of {{ $labels.troupe_cluster }} are server errors.
          runbook_url: docs/operate/troubleshooting.md#troupehttperrors

      - alert: TroupeRequestsRejected
        expr: |
          sum by (troupe_cluster) (rate(troupe_http_responses_total{status="429"}[5m]))
            / sum by (troupe_cluster) (rate(troupe_http_responses_total[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A Troupe cluster is rejecting requests.
          description: >-
            {{ $labels.troupe_cluster }} rejects {{ $value | humanizePercentage }} of its requests because of overload
            or a quota.
          runbook_url: docs/operate/troubleshooting.md#trouperequestsrejected

      - alert: TroupeWorkerFailing
        expr: |
          sum by (troupe_cluster, namespace, worker) (rate(troupe_worker_failures_total[5m]))
            / sum by (troupe_cluster, namespace, worker) (rate(troupe_worker_turns_total[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A Troupe worker is failing.
          description: >-
            {{ $value | humanizePercentage }} of the turns of {{ $labels.namespace }}/{{ $labels.worker }} in
            {{ $labels.troupe_cluster }} fail.
          runbook_url: docs/operate/troubleshooting.md#troupeworkerfailing

      - alert: TroupeWorkerBacklog
        expr: sum by (troupe_cluster, namespace, worker) (troupe_worker_mailbox_messages) > 1000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A Troupe worker is falling behind.
          description: >-
            {{ $labels.namespace }}/{{ $labels.worker }} in {{ $labels.troupe_cluster }} has {{ $value }} unprocessed
            messages.
          runbook_url: docs/operate/troubleshooting.md#troupeworkerbacklog

      - alert: TroupeServiceCallsFailing
        expr: sum by (troupe_cluster, namespace, worker) (rate(troupe_worker_service_errors_total[5m])) > 0.1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The service calls of a Troupe worker are failing.
          description: >-
            {{ $value | humanize }} service calls of {{ $labels.namespace }}/{{ $labels.worker }} in
            {{ $labels.troupe_cluster }} fail per second.
          runbook_url: docs/operate/troubleshooting.md#troupeservicecallsfailing

      # Requests to a service without a process wait instead of failing, so no error counter shows them.
      - alert: TroupeServiceStalled
        expr: max by (troupe_cluster, namespace, service) (troupe_service_queue_age_seconds) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A Troupe service is not taking its requests.
          description: >-
            A request to {{ $labels.namespace }}/{{ $labels.service }} in {{ $labels.troupe_cluster }} has waited for
            {{ $value | humanizeDuration }}.
          runbook_url: docs/operate/troubleshooting.md#troupeservicestalled

      - alert: TroupeRunsSuspended
        expr: sum by (troupe_cluster, namespace, worker) (troupe_instances{status="suspended"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A bug has suspended runs of a Troupe worker.
          description: >-
            {{ $labels.namespace }}/{{ $labels.worker }} in {{ $labels.troupe_cluster }} has suspended runs, which
            wait for a fix.
          runbook_url: docs/operate/troubleshooting.md#trouperunssuspended

      - alert: TroupeDeadlock
        expr: sum by (troupe_cluster, namespace, worker) (troupe_waiting_instances{state="deadlocked"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Runs of a Troupe worker wait for each other.
          description: >-
            {{ $labels.namespace }}/{{ $labels.worker }} in {{ $labels.troupe_cluster }} has runs in a cycle of calls.
          runbook_url: docs/operate/troubleshooting.md#troupedeadlock

      - alert: TroupeUnresolvedEffects
        expr: sum by (troupe_cluster, namespace, worker) (troupe_unresolved_effects{kind!="open-call"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Side effects of a Troupe worker may need manual cleanup.
          description: >-
            {{ $labels.namespace }}/{{ $labels.worker }} in {{ $labels.troupe_cluster }} has undos that failed or
            did not run.
          runbook_url: docs/operate/troubleshooting.md#troupeunresolvedeffects

      # `increase` misses what was counted before the first scrape of a series, and between a restart and the next
      # scrape. The counter's whole value is recent if the node has restarted, or if some scrapes lacked the series.
      - alert: TroupeDeadLetters
        expr: |
          sum by (troupe_cluster, namespace, worker) (
            increase(troupe_worker_dead_letters_total[15m]) > 0
              or troupe_worker_dead_letters_total > 0
                and on (troupe_cluster, instance) resets(process_cpu_seconds_total{troupe_cluster!=""}[15m]) > 0
              or troupe_worker_dead_letters_total > 0
                and count_over_time(troupe_worker_dead_letters_total[15m]) < on (troupe_cluster, instance) group_left ()
                  max by (troupe_cluster, instance) (sum_over_time(up{troupe_cluster!=""}[15m]))
          )
        for: 1m
        labels:
          severity: info
        annotations:
          summary: Messages to a Troupe worker became dead letters.
          description: >-
            Messages to {{ $labels.namespace }}/{{ $labels.worker }} in {{ $labels.troupe_cluster }} became dead letters
            in the last 15 minutes.
          runbook_url: docs/operate/troubleshooting.md#troupedeadletters
