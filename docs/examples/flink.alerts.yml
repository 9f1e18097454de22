# Alerts over Flink jobs, with the names that Flink's Prometheus reporter gives its metrics. Times are
# milliseconds; all that Flink counts the reporter tells as gauges.
groups:
  - name: flink.alerts
    rules:
      - alert: FlinkJobManagerDown
        expr: up{job="flink-jobmanager"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The JobManager {{ $labels.instance }} does not answer'
      - alert: FlinkJobDown
        # A job that has ended, or can't come up, has no uptime; one that is gone has no series.
        expr: |
          flink_jobmanager_job_uptime <= 0
            or (flink_jobmanager_job_uptime offset 10m > 0 unless on (job_name) flink_jobmanager_job_uptime)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The job {{ $labels.job_name }} does not run'
      - alert: FlinkPushesMissing
        # A process that pushes its metrics and is killed leaves its last ones behind, the uptime among them.
        # If the job that scrapes the push port lacks `honor_labels: true`, the pushed job is in exported_job.
        expr: |
          time() - (push_time_seconds{job=~"flink.*", exported_job=""} or push_time_seconds{exported_job=~"flink.*"}) > 2 * 60
        labels: {severity: critical}
        annotations:
          summary: 'The group {{ or $labels.exported_job $labels.job }} was pushed {{ $value | humanizeDuration }} ago'
      - alert: FlinkTaskManagersMissing
        expr: flink_jobmanager_numRegisteredTaskManagers < max_over_time(flink_jobmanager_numRegisteredTaskManagers[1h])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has {{ $value }} TaskManagers, which is fewer than within the last hour'
      - alert: FlinkJobRestarts
        expr: increase(flink_jobmanager_job_numRestarts[15m]) > 2
        labels: {severity: warning}
        annotations:
          summary: 'The job {{ $labels.job_name }} was restarted {{ $value | printf "%.0f" }} times within 15 minutes'
      - alert: FlinkCheckpointFailed
        expr: increase(flink_jobmanager_job_numberOfFailedCheckpoints[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Checkpoints of {{ $labels.job_name }} fail'
      - alert: FlinkNoCheckpoint
        expr: |
          increase(flink_jobmanager_job_numberOfCompletedCheckpoints[30m]) == 0
            and on (job_id) flink_jobmanager_job_uptime > 30 * 60 * 1000
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.job_name }} has completed no checkpoint for half an hour'
          description: 'If it fails now, more than half an hour is read again.'
      - alert: FlinkCheckpointsSlow
        expr: flink_jobmanager_job_lastCheckpointDuration > 10 * 60 * 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The last checkpoint of {{ $labels.job_name }} took {{ with $value }}{{ . | printf "%.0f" }}{{ end }} ms'
      - alert: FlinkBackPressure
        expr: |
          max by (job_name, task_name) (flink_taskmanager_job_task_isBackPressured) == 1
            and avg by (job_name, task_name) (flink_taskmanager_job_task_backPressuredTimeMsPerSecond) > 500
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.task_name }} of {{ $labels.job_name }} is held up by what comes after it'
      - alert: FlinkHeapShort
        expr: flink_taskmanager_Status_JVM_Memory_Heap_Used / flink_taskmanager_Status_JVM_Memory_Heap_Max > 0.95
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The TaskManager {{ $labels.tm_id }} has {{ $value | humanizePercentage }} of its heap in use'
