# Prometheus' keys. Each document is a configuration of its own, since small ones are quick to load.
global:
  scrape_interval: 2s
  scrape_timeout: 1s
  scrape_protocols: [PrometheusProto]
  evaluation_interval: 30s
  rule_query_offset: 5s
  external_labels: {site: a}
  query_log_file: queries.log
  scrape_failure_log_file: failures.log
  body_size_limit: 15MB
  sample_limit: 1000
  target_limit: 10
  keep_dropped_targets: 10
  metric_name_validation_scheme: legacy
  metric_name_escaping_scheme: underscores
  scrape_native_histograms: true
  extra_scrape_metrics: true
scrape_configs:
  - job_name: inherits
    static_configs: [{targets: ['a:1']}]
---
runtime: {gogc: 80, log_level: info}
rule_files: ['*.rules']
scrape_config_files: ['*.jobs']
storage:
  tsdb:
    out_of_order_time_window: 30m
    retention: {time: 30d, size: 100GB, percentage: 80}
tracing: {endpoint: 'a:4317'}
remote_read: [{url: 'http://a/read'}]
otlp:
  promote_resource_attributes: [service.name]
  translation_strategy: NoTranslation
  keep_identifying_resource_attributes: true
  convert_histograms_to_nhcb: true
---
receive_relabel_configs:
  - {source_labels: [queue], separator: ';', regex: (.+), target_label: team, replacement: $1, action: replace}
  - {source_labels: [__name__], regex: go_.*, action: drop}
  - {source_labels: [queue], modulus: 4, target_label: shard, action: hashmod}
  - {regex: k8s_(.+), action: labelmap}
  - {regex: id, action: labeldrop}
  - {source_labels: [queue], target_label: team, action: keepequal}
---
scrape_configs:
  - job_name: settings
    scrape_interval: 2s
    scrape_timeout: 1s
    scrape_protocols: [OpenMetricsText1.0.0]
    fallback_scrape_protocol: PrometheusText0.0.4
    metrics_path: /probe
    scheme: https
    params: {module: [http]}
    honor_labels: true
    label_limit: 30
    native_histogram_min_bucket_factor: 1.1
    always_scrape_classic_histograms: true
    metric_name_validation_scheme: utf8
    static_configs: [{targets: ['a:1'], labels: {team: a}}]
    relabel_configs:
      - {source_labels: [__address__], regex: '(.*):.*', target_label: host}
    metric_relabel_configs:
      - {source_labels: [queue], regex: print, action: drop}
---
scrape_configs:
  - job_name: client
    scrape_interval: 2s
    basic_auth: {username: me, password_file: secret}
    tls_config: {server_name: a, min_version: TLS12, insecure_skip_verify: true}
    proxy_url: http://proxy:3128
    no_proxy: b
    proxy_connect_header: {X-Proxy: [a]}
    http_headers:
      X-Token: {values: [a], secrets: [b], files: [secret]}
    static_configs: [{targets: ['a:1']}]
---
scrape_configs:
  - job_name: oauth2
    scrape_interval: 2s
    oauth2:
      client_id: me
      client_secret_file: secret
      token_url: http://a/token
      scopes: [read]
      endpoint_params: {a: b}
      tls_config: {server_name: a}
    static_configs: [{targets: ['a:1']}]
---
scrape_configs:
  - job_name: discovered
    scrape_interval: 2s
    file_sd_configs: [{files: ['*.json'], refresh_interval: 1m}]
    http_sd_configs:
      - url: http://a/targets
        refresh_interval: 1m
        authorization: {type: Bearer, credentials_file: secret}
---
scrape_configs:
  - job_name: registered
    scrape_interval: 2s
    dns_sd_configs: [{names: [a.invalid], type: A, port: 1, refresh_interval: 1m}]
    consul_sd_configs: [{server: 'a:8500', token: t, services: [a], tags: [b], node_meta: {a: b}, refresh_interval: 1m}]
---
global: {scrape_interval: 2s}
alerting:
  alert_relabel_configs: [{regex: replica, action: labeldrop}]
  alertmanagers:
    - scheme: https
      path_prefix: /am
      timeout: 5s
      api_version: v2
      authorization: {credentials: c}
      static_configs: [{targets: ['a:9093'], labels: {team: a}}]
      http_sd_configs: [{url: 'http://a/targets', refresh_interval: 1m}]
      relabel_configs: [{source_labels: [team], regex: a, action: keep}]
      alert_relabel_configs: [{target_label: site, replacement: a}]
---
remote_write:
  - url: http://a/push
    name: a
    remote_timeout: 10s
    headers: {X-Scope-OrgID: a}
    protobuf_message: prometheus.WriteRequest
    send_exemplars: true
    basic_auth: {username: me, password: p}
    write_relabel_configs: [{source_labels: [queue], regex: print, action: drop}]
    queue_config:
      max_shards: 5
      max_samples_per_send: 100
      batch_send_deadline: 1s
      sample_age_limit: 1h
      min_backoff: 1s
      max_backoff: 5s
      retry_on_http_429: true
    metadata_config: {send: true, send_interval: 1m, max_samples_per_send: 100}
