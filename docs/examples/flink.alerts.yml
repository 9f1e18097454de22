# Alerts for Flink jobs, using the metric names of Flink's Prometheus reporter. The reporter exposes times in
# milliseconds, and exposes all of Flink's counters as gauges.
groups:
  - name: flink.alerts
    rules:
      - alert: FlinkJobManagerDown
        expr: up{job="flink-jobmanager"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'JobManager {{ $labels.instance }} is down'
      - alert: FlinkJobDown
        # A job that has ended or cannot start reports no positive uptime. A job that has been removed has no series at all.
        # Neither has a job whose JobManager cannot be scraped, which FlinkJobManagerDown reports.
        expr: |
          flink_jobmanager_job_uptime <= 0
            or (flink_jobmanager_job_uptime offset 10m > 0
              unless on (job_name) flink_jobmanager_job_uptime
              unless on (job, instance) up{job="flink-jobmanager"} == 0)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Flink job {{ $labels.job_name }} is not running'
      - alert: FlinkPushesMissing
        # If a process that pushes its metrics is killed, its last values remain visible, including the uptime.
        # If the job that scrapes the push port does not set `honor_labels: true`, the pushed job label is in exported_job.
        expr: |
          time() - (push_time_seconds{job=~"flink.*", exported_job=""} or push_time_seconds{exported_job=~"flink.*"}) > 2 * 60
        labels: {severity: critical}
        annotations:
          summary: 'Metrics for {{ or $labels.exported_job $labels.job }} were last pushed {{ $value | humanizeDuration }} ago'
      - alert: FlinkTaskManagersMissing
        expr: flink_jobmanager_numRegisteredTaskManagers < max_over_time(flink_jobmanager_numRegisteredTaskManagers[1h])
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has lost TaskManagers in the last hour, and has {{ $value }} left'
      - alert: FlinkJobRestarts
        # In a series that has just begun, increase can extrapolate a single restart to more than 2.
        expr: |
          increase(flink_jobmanager_job_numRestarts[15m]) > 2
            and (changes(flink_jobmanager_job_numRestarts[15m]) > 1
              or max_over_time(flink_jobmanager_job_numRestarts[15m]) - min_over_time(flink_jobmanager_job_numRestarts[15m]) > 1)
        labels: {severity: warning}
        annotations:
          summary: 'Flink job {{ $labels.job_name }} has restarted {{ $value | printf "%.0f" }} times in 15 minutes'
      - alert: FlinkCheckpointFailed
        expr: increase(flink_jobmanager_job_numberOfFailedCheckpoints[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Checkpoints of Flink job {{ $labels.job_name }} are failing'
      - alert: FlinkNoCheckpoint
        # A series that has just begun, or has returned after a gap, has not increased either. So the count must be 0, or the same as
        # 25 minutes ago, which is 30 minutes ago when the alert fires.
        expr: |
          increase(flink_jobmanager_job_numberOfCompletedCheckpoints[30m]) == 0
            and (flink_jobmanager_job_numberOfCompletedCheckpoints == 0
              or flink_jobmanager_job_numberOfCompletedCheckpoints
                == last_over_time(flink_jobmanager_job_numberOfCompletedCheckpoints[1h] offset 25m))
            and on (job_id) flink_jobmanager_job_uptime > 30 * 60 * 1000
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Flink job {{ $labels.job_name }} has not completed a checkpoint for 30 minutes'
          description: 'If the job fails now, it has to reprocess more than 30 minutes of input.'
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
          summary: 'Task {{ $labels.task_name }} of Flink job {{ $labels.job_name }} is under back pressure from downstream tasks'
      - alert: FlinkHeapShort
        expr: flink_taskmanager_Status_JVM_Memory_Heap_Used / flink_taskmanager_Status_JVM_Memory_Heap_Max > 0.95
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'TaskManager {{ $labels.tm_id }} is using {{ $value | humanizePercentage }} of its heap'
