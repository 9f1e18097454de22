rule_files: [alertmanager.alerts.yml]
evaluation_interval: 1m
tests:
  - name: one of two is down, and their configurations differ
    interval: 1m
    input_series:
      - {series: 'up{job="alertmanager", instance="a"}', values: '1x40'}
      - {series: 'up{job="alertmanager", instance="b"}', values: '1 0x40'}
      - {series: 'alertmanager_cluster_members{job="alertmanager", instance="a"}', values: '2 1x40'}
      - {series: 'alertmanager_config_hash{job="alertmanager", instance="a"}', values: '11x40'}
      - {series: 'alertmanager_config_hash{job="alertmanager", instance="b"}', values: '12x40'}
      - {series: 'alertmanager_config_last_reload_successful{job="alertmanager", instance="a"}', values: '1x5 0x40'}
    alert_rule_test:
      - {eval_time: 5m, alertname: AlertmanagerDown}
      - eval_time: 6m
        alertname: AlertmanagerDown
        exp_alerts:
          - exp_labels: {job: alertmanager, instance: b, severity: critical}
            exp_annotations: {summary: Alertmanager b is down}
      - {eval_time: 10m, alertname: AlertmanagerMembersMissing}
      - eval_time: 20m
        alertname: AlertmanagerMembersMissing
        exp_alerts:
          - exp_labels: {job: alertmanager, instance: a, severity: critical}
            exp_annotations: {summary: Alertmanager a sees only 1 of the members of its cluster}
      - eval_time: 15m
        alertname: AlertmanagerConfigurationsDiffer
        exp_alerts:
          - exp_labels: {job: alertmanager, severity: critical}
            exp_annotations: {summary: The Alertmanagers in job alertmanager have 2 different configurations}
      - {eval_time: 9m, alertname: AlertmanagerConfigurationRefused}
      - eval_time: 20m
        alertname: AlertmanagerConfigurationRefused
        exp_alerts:
          - exp_labels: {job: alertmanager, instance: a, severity: critical}
            exp_annotations: {summary: 'a failed to reload its configuration and is still using the previous one'}
  - name: notifications fail
    interval: 1m
    input_series:
      - {series: 'alertmanager_notifications_total{job="alertmanager", instance="a", integration="email"}', values: '0+10x40'}
      - {series: 'alertmanager_notifications_failed_total{job="alertmanager", instance="a", integration="email"}', values: '0+5x40'}
      - {series: 'alertmanager_notifications_total{job="alertmanager", instance="a", integration="webhook"}', values: '0+10x40'}
      - {series: 'alertmanager_notifications_failed_total{job="alertmanager", instance="a", integration="webhook"}', values: '0x40'}
      - {series: 'process_start_time_seconds{job="alertmanager", instance="a"}', values: '0+60x40'}
    alert_rule_test:
      - eval_time: 10m
        alertname: AlertmanagerNotificationsFail
        exp_alerts:
          - exp_labels: {job: alertmanager, integration: email, severity: critical}
            exp_annotations: {summary: 50% of email notifications are failing}
      - {eval_time: 5m, alertname: AlertmanagerRestartsOften}
      - eval_time: 12m
        alertname: AlertmanagerRestartsOften
        exp_alerts:
          - exp_labels: {job: alertmanager, instance: a, severity: critical}
            exp_annotations: {summary: Alertmanager a is restarting repeatedly}
