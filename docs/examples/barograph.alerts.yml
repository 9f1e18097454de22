# Alerts on Barograph itself. Each node stores its own metrics under the job barograph, including the problems of the
# whole cluster. docs/operating.md explains the IDs, and which failures need BarographWatchdog or an outside scraper.
groups:
  - name: barograph.problems.alerts
    interval: 10s
    rules:
      - alert: BarographCriticalProblem
        expr: max by (id, node) (barograph_problems{severity="critical"}) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: 'Critical problem {{ $labels.id }} on {{ or $labels.node "the cluster" }}'
          description: The Problems page of any node, or barograph cluster status, says what to do.
      - alert: BarographWarning
        expr: max by (id, node) (barograph_problems{severity="warning"}) > 0 unless on (id, node) barograph_problems{severity="critical"}
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: 'Problem {{ $labels.id }} on {{ or $labels.node "the cluster" }}'
          description: The Problems page of any node, or barograph cluster status, says what to do.
      - alert: BarographNodeDown
        # The other nodes report a node that is down. Only an outside scraper sets up to 0.
        expr: max by (node) (barograph_problems{id=~"node-dead|node-stopped", severity!="info"}) > 0 or 1 - up{job="barograph"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ or $labels.node $labels.instance }} is down'
      - alert: BarographWatchdog
        # Route it to a dead man's switch: a service that pages you when this alert stops arriving.
        expr: vector(1) > 0
        labels: {severity: none}
        annotations:
          summary: Barograph evaluates rules and delivers alerts. This alert always fires.
  - name: barograph.alerts
    rules:
      - alert: BarographNotReady
        expr: barograph_node_ready == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has not been ready for 15 minutes'
      - alert: BarographDiskFull
        expr: barograph_storage_full == 1 or barograph_wal_full == 1
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} refuses writes, since its disk is full'
      - alert: BarographDiskFillsUp
        expr: predict_linear(barograph_storage_free_bytes[6h], 24 * 3600) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within a day'
      - alert: BarographLogFailed
        expr: barograph_wal_failed == 1
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} takes no writes until it is restarted, since a sync of its log failed'
      - alert: BarographDamaged
        expr: increase(barograph_storage_corruptions_total[1h]) > 0 or increase(barograph_block_corruptions_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} reads what it can not have written'
      - alert: BarographBackgroundFails
        expr: increase(barograph_storage_background_failures_total[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.what }} fails on {{ $labels.instance }}'
      - alert: BarographSamplesRejected
        expr: sum by (instance, reason) (rate(barograph_ingest_rejected_samples_total[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses {{ $value | humanize }} samples a second: {{ $labels.reason }}'
      - alert: BarographQueriesRefused
        expr: sum by (instance, limit) (rate(barograph_querier_limit_hits_total[5m])) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Queries of {{ $labels.instance }} reach {{ $labels.limit }}'
      - alert: BarographConfigurationRefused
        expr: barograph_config_last_reload_successful == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} runs with an old configuration, since it could not load the new one'
  - name: barograph.cluster.alerts
    rules:
      - alert: BarographShardsUnreadable
        expr: max(barograph_cluster_unreadable_shards) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} shards have too few replicas that live: queries fail'
      - alert: BarographShardsUnwritable
        expr: max(barograph_cluster_unwritable_shards) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} shards have too few replicas that live: writes fail'
      - alert: BarographShardsThin
        expr: max(barograph_cluster_thin_shards) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} shards have been short of replicas for half an hour'
      - alert: BarographNoLeader
        expr: sum(barograph_consensus_leading) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Nobody leads: nothing can be agreed upon, rules stand still'
      - alert: BarographGivenUp
        expr: increase(barograph_outbox_given_up_bytes_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has given up keeping samples for a node that is away'
      - alert: BarographCopyBehind
        # The lag of a copy without samples is NaN, which differs from itself.
        expr: barograph_follow_lag_seconds > 300 or barograph_follow_lag_seconds != barograph_follow_lag_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} belongs to the copy of a region that is more than 5 minutes behind it'
  - name: barograph.rules.alerts
    rules:
      - alert: BarographRulesFail
        expr: sum by (rule_group) (increase(barograph_rule_evaluation_failures_total[5m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Rules of {{ $labels.rule_group }} can not be evaluated'
      - alert: BarographRulesSlow
        expr: sum by (rule_group) (increase(barograph_rule_group_iterations_missed_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The group {{ $labels.rule_group }} passes over timestamps, since it takes longer than its interval'
      - alert: BarographNotificationsDropped
        expr: sum by (alertmanager) (increase(barograph_notifications_dropped_total[5m])) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Alerts for {{ $labels.alertmanager }} are lost'
