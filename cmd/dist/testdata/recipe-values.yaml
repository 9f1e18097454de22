# What TestManualInImage adds to the manual's values.
adminAPI: true
otlpGRPC: {enabled: true}
push: {enabled: true}
config: {global: {scrape_interval: 5s, evaluation_interval: 2s}}
rules:
  own:
    groups: [{name: own, rules: [{alert: Always, expr: vector(1)}]}]
alertmanager: {config: {route: {group_wait: 1s}}}
dashboards:
  files:
    own.json: |
      {"title": "From the values", "panels": []}
