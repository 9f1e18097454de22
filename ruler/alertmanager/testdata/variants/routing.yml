# Each document is a configuration of its own, since small ones are quick to load.
route:
  receiver: a
  group_by: [alertname]
  group_wait: 30s
  group_interval: 5m
  repeat_interval: 4h
  labels: {site: '{{ .Status }}'}
  routes:
    - {matchers: [severity="page"], receiver: a, continue: true}
    - {match: {team: a}, match_re: {severity: 'p.*'}}
inhibit_rules:
  - {source_matchers: [severity="page"], target_matchers: [severity="mail"], equal: [team]}
  - {source_match_re: {team: a}, target_match: {team: b}}
receivers: [{name: a, labels: {team: a}}]
---
route:
  receiver: a
  routes: [{mute_time_intervals: [nights], active_time_intervals: [always]}]
time_intervals:
  - name: nights
    time_intervals:
      - times: [{start_time: '00:00', end_time: '06:00'}]
        weekdays: ['monday:friday']
        days_of_month: ['1:-1']
        months: [january]
        years: ['2030']
        location: UTC
mute_time_intervals: [{name: always, time_intervals: [{}]}]
receivers: [{name: a}]
---
global:
  resolve_timeout: 5m
  http_config: {authorization: {credentials: c}}
  slack_api_url: http://a/
templates: [own.tmpl]
route: {receiver: a}
receivers:
  - name: a
    slack_configs: [{text: '{{ template "own" . }}', fields: [{title: t, value: v}]}]
