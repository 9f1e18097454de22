name: uploaded
interval: 30s
query_offset: 5s
limit: 10
labels: {team: a}
rules:
  - record: job:up:sum
    expr: sum by (job) (up)
    labels: {tier: web}
  - alert: Down
    expr: job:up:sum == 0
    for: 30s
    keep_firing_for: 1m
    labels: {severity: '{{ $labels.tier }}'}
    annotations: {summary: '{{ $labels.job }} is down'}
