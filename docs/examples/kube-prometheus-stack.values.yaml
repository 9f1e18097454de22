# Values for the chart kube-prometheus-stack that replace its Prometheus with a Barograph cluster. See docs/operations/kubernetes.md.
# Helm does not merge lists. If you have configMaps, secrets, additionalArgs, containers or extraManifests, copy their entries into this file.
prometheus:
  podDisruptionBudget:
    enabled: true
    minAvailable: null
    maxUnavailable: 1
  serviceMonitor:
    selfMonitor: false # Each node stores its own metrics.
  prometheusSpec:
    image:
      registry: registry.example.org # Replace this with your registry.
      repository: barograph
      tag: 0.9.0
    version: v3.11.0 # The operator writes the configuration for this version of Prometheus.
    replicas: 3
    podManagementPolicy: Parallel # The first pod cannot become ready until the others have started.
    replicaExternalLabelNameClear: true # The pods are one server, so they need the same external labels.
    retention: 30d # After you shorten it, restart the pods.
    storageSpec:
      volumeClaimTemplate:
        spec:
          accessModes: [ReadWriteOnce]
          resources:
            requests:
              storage: 100Gi
    # A node derives its memory budget from the limit. If your own values have none, set one:
    # resources:
    #   requests: {cpu: 500m, memory: 2Gi}
    #   limits: {memory: 2Gi}
    configMaps: [barograph]
    secrets: [barograph-key] # Create it first, with the cluster key as its entry "key".
    additionalArgs:
      - {name: cluster.name, value: $(NAMESPACE)}
      - {name: cluster.join, value: dns+barograph-nodes}
      - {name: cluster.bootstrap-expect, value: "3"} # Leave this at 3 when you add replicas.
      - {name: cluster.key-file, value: /etc/prometheus/secrets/barograph-key/key}
      - {name: config.barograph-file, value: /etc/prometheus/configmaps/barograph/barograph.yml}
      - {name: config.auto-reload} # The operator's reloader has no credentials, and does not watch that file.
    containers:
      - name: prometheus
        env:
          - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          - {name: BAROGRAPH_URL, value: "http://localhost:9090"} # For the commands of kubectl exec.
          - {name: BAROGRAPH_REPLACE_BY_NAME, value: "true"} # A pod with an empty volume takes the place of its predecessor.
          - {name: TMPDIR, value: /prometheus} # Imports need a temporary file, and only the volume is writable.
        lifecycle: # Remove this before Kubernetes 1.30.
          preStop: # Gives Kubernetes time to route clients to other pods before the node shuts down.
            sleep: {seconds: 5}
        # A rolling update waits until the node has caught up on the samples that it missed. An empty volume may take hours to fill.
        startupProbe:
          httpGet:
            path: /-/ready?caught_up=true
            port: http-web
          periodSeconds: 5
          failureThreshold: 17280
      # Once there are users, the nodes refuse this sidecar's requests. While it retries, for one watch interval, it applies no changes.
      - name: config-reloader
        command: [/bin/prometheus-config-reloader, --watch-interval=15s, --retry-interval=15s]

extraManifests:
  - apiVersion: v1
    kind: ConfigMap
    metadata:
      name: barograph
    data:
      barograph.yml: |
        barograph: {} # Users, backups and limits go here.
  # The nodes must find each other before they are ready, which the operator's own headless service does not allow.
  - apiVersion: v1
    kind: Service
    metadata:
      name: barograph-nodes
    spec:
      clusterIP: None
      publishNotReadyAddresses: true
      selector:
        app.kubernetes.io/name: prometheus
        operator.prometheus.io/name: '{{ template "kube-prometheus-stack.prometheus.crname" . }}'
      ports:
        - {name: gossip, port: 11015}

defaultRules:
  rules:
    prometheus: false # These alerts select prometheus_* metrics, which Barograph does not have.

# The alerts of barograph.alerts.yml.
additionalPrometheusRulesMap:
  barograph:
    groups:
      - name: barograph.problems.alerts
        interval: 10s
        rules:
          - alert: BarographCriticalProblem
            # The nodes send BarographPrimaryDown and BarographSecondaryDown themselves.
            expr: max by (id, node) (barograph_problems{severity="critical", id!~"primary-down|secondary-down"}) > 0
            for: 30s
            labels: {severity: critical}
            annotations:
              summary: 'Critical problem {{ $labels.id }} on {{ or $labels.node "the cluster" }}'
              description: For details and advice, open the Problems page on any node or run barograph cluster status.
          - alert: BarographWarning
            expr: max by (id, node) (barograph_problems{severity="warning"}) > 0 unless on (id, node) barograph_problems{severity="critical"}
            for: 30s
            labels: {severity: warning}
            annotations:
              summary: 'Problem {{ $labels.id }} on {{ or $labels.node "the cluster" }}'
              description: For details and advice, open the Problems page on any node or run barograph cluster status.
          - alert: BarographNodeDown
            # A node that is down is reported by the other nodes. The up series is 0 only if an external scraper collects it.
            expr: max by (node) (barograph_problems{id=~"node-dead|node-stopped", severity!="info"}) > 0 or 1 - up{job="barograph"} > 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: '{{ or $labels.node $labels.instance }} is down'
          - alert: BarographWatchdog
            # Route this alert to a dead man's switch: a service that pages you when it stops arriving.
            # It needs a fresh sample of a node's own metrics, so it also stops when nothing can be stored.
            expr: count(last_over_time(barograph_node_ready[3m])) > 0
            labels: {severity: none}
            annotations:
              summary: This alert always fires to show that Barograph is evaluating rules and delivering alerts.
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
              summary: '{{ $labels.instance }} is rejecting writes because its disk is full'
          - alert: BarographDiskFillsUp
            # Without a current sample, the trend of a node that is down would be extended for hours.
            expr: predict_linear(barograph_storage_free_bytes[6h], 24 * 3600) < 0 and barograph_storage_free_bytes
            for: 1h
            labels: {severity: warning}
            annotations:
              summary: 'The disk of {{ $labels.instance }} is predicted to fill up within a day'
          - alert: BarographLogFailed
            expr: barograph_wal_failed == 1
            labels: {severity: critical}
            annotations:
              summary: '{{ $labels.instance }} failed to sync its write-ahead log and rejects writes until it is restarted'
          - alert: BarographDamaged
            expr: increase(barograph_storage_corruptions_total[1h]) > 0 or increase(barograph_block_corruptions_total[1h]) > 0
            labels: {severity: critical}
            annotations:
              summary: '{{ $labels.instance }} has found corrupt data on its disk'
          - alert: BarographBackgroundFails
            # In a series that has just begun, increase can extrapolate a single failure to more than 2.
            expr: |
              increase(barograph_storage_background_failures_total[15m]) > 2
                and (changes(barograph_storage_background_failures_total[15m]) > 1
                  or max_over_time(barograph_storage_background_failures_total[15m])
                    - min_over_time(barograph_storage_background_failures_total[15m]) > 1)
            labels: {severity: warning}
            annotations:
              summary: 'The background task {{ $labels.what }} keeps failing on {{ $labels.instance }}'
          - alert: BarographSamplesRejected
            expr: sum by (instance, reason) (rate(barograph_ingest_rejected_samples_total[5m])) > 0
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: '{{ $labels.instance }} is rejecting {{ $value | humanize }} samples per second: {{ $labels.reason }}'
          - alert: BarographQueriesRefused
            expr: sum by (instance, limit) (rate(barograph_querier_limit_hits_total[5m])) > 0.1
            for: 15m
            labels: {severity: warning}
            annotations:
              summary: 'Queries on {{ $labels.instance }} are hitting the {{ $labels.limit }} limit'
          - alert: BarographConfigurationRefused
            expr: barograph_config_last_reload_successful == 0
            for: 5m
            labels: {severity: warning}
            annotations:
              summary: '{{ $labels.instance }} failed to reload its configuration and is still using the previous one'
      - name: barograph.cluster.alerts
        rules:
          - alert: BarographShardsUnreadable
            expr: max(barograph_cluster_unreadable_shards) > 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: 'Queries are failing because {{ $value }} shards have too few live replicas'
          - alert: BarographShardsUnwritable
            expr: max(barograph_cluster_unwritable_shards) > 0
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: 'Writes are failing because {{ $value }} shards have too few live replicas'
          - alert: BarographShardsThin
            expr: max(barograph_cluster_thin_shards) > 0
            for: 30m
            labels: {severity: warning}
            annotations:
              summary: '{{ $value }} shards have been under-replicated for 30 minutes'
          - alert: BarographNoLeader
            # If all other nodes know a leader, only its metrics are missing.
            expr: sum(barograph_consensus_leading) == 0 unless min(barograph_consensus_has_leader) == 1
            for: 1m
            labels: {severity: critical}
            annotations:
              summary: 'The cluster has no Raft leader, so rules are not evaluated and membership cannot change'
          - alert: BarographGivenUp
            expr: increase(barograph_outbox_given_up_bytes_total[15m]) > 0
            labels: {severity: warning}
            annotations:
              summary: '{{ $labels.instance }} has dropped hinted-handoff samples that it had buffered for an unavailable node'
          - alert: BarographCopyBehind
            # The lag is NaN until a standby has received samples, and NaN is the only value that is not equal to itself.
            expr: barograph_follow_lag_seconds > 300 or barograph_follow_lag_seconds != barograph_follow_lag_seconds
            for: 10m
            labels: {severity: warning}
            annotations:
              summary: 'The standby cluster of {{ $labels.instance }} is more than 5 minutes behind its region'
      - name: barograph.rules.alerts
        rules:
          - alert: BarographRulesFail
            expr: sum by (rule_group) (increase(barograph_rule_evaluation_failures_total[5m])) > 0
            for: 5m
            labels: {severity: critical}
            annotations:
              summary: 'Rules in group {{ $labels.rule_group }} are failing to evaluate'
          - alert: BarographRulesSlow
            expr: sum by (rule_group) (increase(barograph_rule_group_iterations_missed_total[15m])) > 0
            labels: {severity: warning}
            annotations:
              summary: 'Rule group {{ $labels.rule_group }} is skipping evaluations because it takes longer than its interval'
          - alert: BarographNotificationsDropped
            expr: sum by (alertmanager) (increase(barograph_notifications_dropped_total[5m])) > 0
            labels: {severity: critical}
            annotations:
              summary: 'Alerts for {{ $labels.alertmanager }} are being dropped'
