# Our own keys. Each document is a configuration of its own, since small ones are quick to load.
barograph:
  limits: {body_bytes: 16MiB, in_flight_bytes: 1GiB, body_time: 30s, labels_per_series: 64, histogram_buckets: 100, future_tolerance: 5m}
  ha: {enabled: true, cluster_label: cluster, replica_label: replica, failover: 30s, update: 5s, max_clusters: 10}
  query: {timeout: 1m, max_concurrency: 4, cache_bytes: 16MiB, max_regex_size: 1000}
  blocked_queries: [{user: a, dashboard: d, query: up, reason: expensive}]
---
barograph:
  retention:
    time: 30d
    tiers: {5m: 1y}
    size: 100GiB
    rules: [{match: '{env="dev"}', keep: 7d}]
  self_scrape: {enabled: true, interval: 15s}
  push:
    interval: 1m
    ttl: [{job: 'batch.*', ttl: 1h}]
    max_groups: 100
  scrape: {nodes: 2}
  web: {max_connections: 100, header_timeout: 10s}
---
barograph:
  ui: {alertmanager_url: 'http://a:9093', dashboards: boards}
  problems: {mute: [duplicate-targets]}
  notifications: {enabled: true}
  remote_write: {enabled: true}
  backup:
    url: s3://bucket/prefix
    every: 5m
    keep: 30d
    endpoint: https://a:9000
    bucket_lookup: path
    access_key_id: id
    secret_access_key_file: secret
    server_side_encryption: AES256
---
barograph:
  region_label: region
  regions:
    - {name: b, urls: ['https://b:11013'], copies: ['https://c:11013'], timeout: 10s, authorization: {credentials_file: secret}}
  global_rules: [{files: ['*.rules'], partial_response: true}]
  follow: {urls: ['https://a:11013'], every: 1m, rate: 5MiB, mode: active, start_as: primary, basic_auth: {username: me, password: p}}
---
barograph:
  access:
    enabled: true
    tenant_label: tenant
    anonymous: {roles: [read], scope: all}
    users:
      - name: a
        password: $2y$04$aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
        token_file: secret
        token_sha256: [aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa]
        certificate_name: a.example.org
        roles: [read, write]
        scope: {labels: {team: a}, match: '{env="dev"}'}
        tenants: [one]
        limits: {active_series: 1000, samples_per_second: 1000, concurrent_queries: 2}
    jwt:
      issuer: https://id.example.org
      audience: barograph
      jwks_url: https://id.example.org/keys
      claim: groups
      users: [{value: team-a, user: a}]
      match_user_names: true
      tls_config: {server_name: id.example.org}
