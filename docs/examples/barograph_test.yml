rule_files: [barograph.alerts.yml]
evaluation_interval: 1m
tests:
  - name: a standalone node
    interval: 1m
    input_series:
      - {series: 'up{job="barograph", instance="a"}', values: '1x10 0x100'}
      - {series: 'up{job="barograph", instance="b"}', values: '1x100'}
      - {series: 'barograph_node_ready{instance="b"}', values: '0x100'}
      - {series: 'barograph_storage_full{instance="b"}', values: '0x10 1x100'}
      - {series: 'barograph_wal_failed{instance="b"}', values: '0x20 1x100'}
      - {series: 'barograph_storage_free_bytes{instance="b"}', values: '100000-100x100'}
      - {series: 'barograph_storage_corruptions_total{instance="b"}', values: '0x30 1x100'}
      - {series: 'barograph_storage_background_failures_total{instance="b", what="flush"}', values: '0+1x100'}
      - {series: 'barograph_ingest_rejected_samples_total{instance="b", reason="too-old"}', values: '0+60x100'}
      - {series: 'barograph_querier_limit_hits_total{instance="b", limit="max_samples"}', values: '0+60x100'}
      - {series: 'barograph_config_last_reload_successful{instance="b"}', values: '0x100'}
    alert_rule_test:
      - {eval_time: 10m, alertname: BarographNodeDown}
      - eval_time: 13m
        alertname: BarographNodeDown
        exp_alerts:
          - exp_labels: {job: barograph, instance: a, severity: critical}
            exp_annotations: {summary: a is down}
      - eval_time: 20m
        alertname: BarographNotReady
        exp_alerts: [{exp_labels: {instance: b, severity: warning}, exp_annotations: {summary: b has not been ready for 15 minutes}}]
      - {eval_time: 9m, alertname: BarographDiskFull}
      - eval_time: 11m
        alertname: BarographDiskFull
        exp_alerts: [{exp_labels: {instance: b, severity: critical}, exp_annotations: {summary: 'b is rejecting writes because its disk is full'}}]
      - eval_time: 90m
        alertname: BarographDiskFillsUp
        exp_alerts: [{exp_labels: {instance: b, severity: warning}, exp_annotations: {summary: The disk of b is predicted to fill up within a day}}]
      - {eval_time: 20m, alertname: BarographLogFailed}
      - eval_time: 21m
        alertname: BarographLogFailed
        exp_alerts:
          - exp_labels: {instance: b, severity: critical}
            exp_annotations: {summary: 'b failed to sync its write-ahead log and rejects writes until it is restarted'}
      - eval_time: 32m
        alertname: BarographDamaged
        exp_alerts: [{exp_labels: {instance: b, severity: critical}, exp_annotations: {summary: b has found corrupt data on its disk}}]
      - eval_time: 20m
        alertname: BarographBackgroundFails
        exp_alerts: [{exp_labels: {instance: b, what: flush, severity: warning}, exp_annotations: {summary: The background task flush keeps failing on b}}]
      - eval_time: 30m
        alertname: BarographSamplesRejected
        exp_alerts:
          - exp_labels: {instance: b, reason: too-old, severity: warning}
            exp_annotations: {summary: 'b is rejecting 1 samples per second: too-old'}
      - eval_time: 30m
        alertname: BarographQueriesRefused
        exp_alerts: [{exp_labels: {instance: b, limit: max_samples, severity: warning}, exp_annotations: {summary: Queries on b are hitting the max_samples limit}}]
      - eval_time: 5m
        alertname: BarographConfigurationRefused
        exp_alerts:
          - exp_labels: {instance: b, severity: warning}
            exp_annotations: {summary: 'b failed to reload its configuration and is still using the previous one'}
  - name: problems
    interval: 1m
    input_series:
      - {series: 'barograph_problems{instance="a", id="node-dead", node="c", severity="critical"}', values: '_x5 1x14 stale'}
      - {series: 'barograph_problems{instance="b", id="node-dead", node="c", severity="critical"}', values: '_x5 1x15 stale'}
      - {series: 'barograph_problems{instance="a", id="node-dead", node="c", severity="warning"}', values: '_x20 1x40'}
      - {series: 'barograph_problems{instance="a", id="node-stopped", node="drained", severity="info"}', values: '1x60'}
      - {series: 'barograph_problems{instance="a", id="voters-no-leader", severity="critical"}', values: '_x40 1x10'}
      - {series: 'barograph_problems{instance="a", id="secondary-down", severity="critical"}', values: '_x40 1x10'}
      - {series: 'barograph_node_ready{instance="a"}', values: '1x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: BarographCriticalProblem}
      - eval_time: 7m
        alertname: BarographCriticalProblem
        exp_alerts:
          - exp_labels: {id: node-dead, node: c, severity: critical}
            exp_annotations:
              summary: Critical problem node-dead on c
              description: &advice For details and advice, open the Problems page on any node or run barograph cluster status.
      - eval_time: 45m
        alertname: BarographCriticalProblem
        exp_alerts:
          - exp_labels: {id: voters-no-leader, severity: critical}
            exp_annotations: {summary: Critical problem voters-no-leader on the cluster, description: *advice}
      - {eval_time: 20m, alertname: BarographWarning}
      - eval_time: 60m
        alertname: BarographWarning
        exp_alerts:
          - exp_labels: {id: node-dead, node: c, severity: warning}
            exp_annotations: {summary: Problem node-dead on c, description: *advice}
      - eval_time: 7m
        alertname: BarographNodeDown
        exp_alerts: &down [{exp_labels: {node: c, severity: critical}, exp_annotations: {summary: c is down}}]
      - eval_time: 60m
        alertname: BarographNodeDown
        exp_alerts: *down
      - eval_time: 0m
        alertname: BarographWatchdog
        exp_alerts:
          - exp_labels: {severity: none}
            exp_annotations: {summary: This alert always fires to show that Barograph is evaluating rules and delivering alerts.}
      - {eval_time: 14m, alertname: BarographWatchdog}
  - name: a cluster
    interval: 1m
    input_series:
      - {series: 'barograph_cluster_unreadable_shards{instance="a"}', values: '0x5 2x100'}
      - {series: 'barograph_cluster_unwritable_shards{instance="a"}', values: '0x5 7x100'}
      - {series: 'barograph_cluster_thin_shards{instance="a"}', values: '9x100'}
      - {series: 'barograph_consensus_leading{instance="a"}', values: '1x10 0x100'}
      - {series: 'barograph_consensus_leading{instance="b"}', values: '0x100'}
      - {series: 'barograph_outbox_given_up_bytes_total{instance="a"}', values: '0x10 5x100'}
      - {series: 'barograph_follow_lag_seconds{instance="a"}', values: '400x60'}
      - {series: 'barograph_follow_lag_seconds{instance="b"}', values: '60x60'}
      - {series: 'barograph_follow_lag_seconds{instance="c"}', values: 'NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN'}
    alert_rule_test:
      - {eval_time: 5m, alertname: BarographShardsUnreadable}
      - eval_time: 8m
        alertname: BarographShardsUnreadable
        exp_alerts: [{exp_labels: {severity: critical}, exp_annotations: {summary: 'Queries are failing because 2 shards have too few live replicas'}}]
      - eval_time: 8m
        alertname: BarographShardsUnwritable
        exp_alerts: [{exp_labels: {severity: critical}, exp_annotations: {summary: 'Writes are failing because 7 shards have too few live replicas'}}]
      - {eval_time: 29m, alertname: BarographShardsThin}
      - eval_time: 30m
        alertname: BarographShardsThin
        exp_alerts: [{exp_labels: {severity: warning}, exp_annotations: {summary: 9 shards have been under-replicated for 30 minutes}}]
      - {eval_time: 10m, alertname: BarographNoLeader}
      - eval_time: 13m
        alertname: BarographNoLeader
        exp_alerts: [{exp_labels: {severity: critical}, exp_annotations: {summary: 'The cluster has no Raft leader, so rules are not evaluated and membership cannot change'}}]
      - eval_time: 13m
        alertname: BarographGivenUp
        exp_alerts: [{exp_labels: {instance: a, severity: warning}, exp_annotations: {summary: a has dropped hinted-handoff samples that it had buffered for an unavailable node}}]
      - {eval_time: 9m, alertname: BarographCopyBehind}
      - eval_time: 13m
        alertname: BarographCopyBehind
        exp_alerts:
          - exp_labels: {instance: a, severity: warning}
            exp_annotations: {summary: 'The standby cluster of a is more than 5 minutes behind its region'}
          - exp_labels: {instance: c, severity: warning}
            exp_annotations: {summary: 'The standby cluster of c is more than 5 minutes behind its region'}
  - name: rules
    interval: 1m
    input_series:
      - {series: 'barograph_rule_evaluation_failures_total{instance="a", rule_group="f;g"}', values: '0+1x60'}
      - {series: 'barograph_rule_evaluation_failures_total{instance="a", rule_group="f;well"}', values: '4x60'}
      - {series: 'barograph_rule_group_iterations_missed_total{instance="a", rule_group="f;g"}', values: '0+1x60'}
      - {series: 'barograph_notifications_dropped_total{instance="a", alertmanager="http://am"}', values: '0+1x60'}
    alert_rule_test:
      - eval_time: 15m
        alertname: BarographRulesFail
        exp_alerts: [{exp_labels: {rule_group: f;g, severity: critical}, exp_annotations: {summary: Rules in group f;g are failing to evaluate}}]
      - eval_time: 15m
        alertname: BarographRulesSlow
        exp_alerts:
          - exp_labels: {rule_group: f;g, severity: warning}
            exp_annotations: {summary: 'Rule group f;g is skipping evaluations because it takes longer than its interval'}
      - eval_time: 15m
        alertname: BarographNotificationsDropped
        exp_alerts: [{exp_labels: {alertmanager: 'http://am', severity: critical}, exp_annotations: {summary: 'Alerts for http://am are being dropped'}}]
