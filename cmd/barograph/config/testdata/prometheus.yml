global:
  scrape_interval: 15s
  scrape_timeout: 10s
  evaluation_interval: 30s
  body_size_limit: 15MB
  query_log_file: query.log
  external_labels:
    monitor: codelab

runtime:
  gogc: 80
  log_level: info

rule_files:
  - first.rules
  - my/*.rules

scrape_config_files:
  - my/*.yml

alerting:
  alertmanagers:
    - scheme: https
      basic_auth: &auth
        username: me
        password: hunter2
      tls_config:
        key: hunter2
        key_file: /etc/key
      static_configs:
        - targets: ["1.2.3.4:9093"]

scrape_configs:
  - job_name: node
    enable_compression: true
    authorization:
      type: Bearer
      credentials: hunter2
    params:
      token: [hunter2]
    static_configs:
      - targets: ["localhost:9100"]
    relabel_configs:
      - source_labels: [__address__]
        regex: (.*):.*
        target_label: host
  - job_name: consul
    consul_sd_configs:
      - server: localhost:1234
        token: hunter2
  - job_name: again
    basic_auth: *auth

remote_write:
  - url: https://me:hunter2@example.org/push
    headers:
      X-Token: hunter2
    oauth2:
      client_id: 123
      client_secret: hunter2
      token_url: https://example.org/token
  - url: http://localhost/push
    basic_auth:
      username: me
      password_file: /etc/password

remote_read:
  - url: http://localhost/read
    read_recent: true

storage:
  tsdb:
    out_of_order_time_window: 30m

tracing:
  endpoint: localhost:4317
  headers:
    key: hunter2

otlp:
  promote_resource_attributes: [service.name]

barograph:
  retention:
    time: 30d
    size: 100GiB
  limits:
    body_bytes: 64MiB
