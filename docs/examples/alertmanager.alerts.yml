# Alerts for Alertmanagers that are scraped as the job alertmanager. They are delivered as long as one Alertmanager works.
groups:
  - name: alertmanager.alerts
    rules:
      - alert: AlertmanagerDown
        expr: up{job="alertmanager"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Alertmanager {{ $labels.instance }} is down'
      - alert: AlertmanagerConfigurationRefused
        expr: max_over_time(alertmanager_config_last_reload_successful[5m]) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} failed to reload its configuration and is still using the previous one'
      - alert: AlertmanagerConfigurationsDiffer
        expr: count by (job) (count_values by (job) ("hash", alertmanager_config_hash)) > 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'The Alertmanagers in job {{ $labels.job }} have {{ $value }} different configurations'
      - alert: AlertmanagerMembersMissing
        expr: max_over_time(alertmanager_cluster_members[5m]) < on (job) group_left () count by (job) (up{job="alertmanager"})
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'Alertmanager {{ $labels.instance }} sees only {{ $value }} of the members of its cluster'
      - alert: AlertmanagerNotificationsFail
        expr: |
          sum by (job, integration) (rate(alertmanager_notifications_failed_total[5m]))
            / sum by (job, integration) (rate(alertmanager_notifications_total[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of {{ $labels.integration }} notifications are failing'
      - alert: AlertmanagerRestartsOften
        expr: changes(process_start_time_seconds{job="alertmanager"}[10m]) > 4
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Alertmanager {{ $labels.instance }} is restarting repeatedly'
