rule_files: [flink.alerts.yml]
evaluation_interval: 1m
tests:
  - name: jobs down
    interval: 1m
    input_series:
      - {series: 'flink_jobmanager_job_uptime{job_id="1", job_name="ends"}', values: '60000+60000x9 -1x20'}
      - {series: 'flink_jobmanager_job_uptime{job_id="2", job_name="vanishes"}', values: '60000+60000x9 stale'}
      - {series: 'flink_jobmanager_job_uptime{job_id="3", job_name="moves"}', values: '60000+60000x9 stale'}
      - {series: 'flink_jobmanager_job_uptime{job_id="4", job_name="moves"}', values: '_x10 60000+60000x20'}
      - {series: 'flink_jobmanager_job_uptime{job_id="5", job_name="runs"}', values: '60000+60000x30'}
      - {series: 'up{job="flink-jobmanager", instance="jm"}', values: '1x5 0x20'}
    alert_rule_test:
      - {eval_time: 11m, alertname: FlinkJobDown}
      - eval_time: 12m
        alertname: FlinkJobDown
        exp_alerts:
          - exp_labels: {job_id: "1", job_name: ends, severity: critical}
            exp_annotations: {summary: Flink job ends is not running}
          - exp_labels: {job_id: "2", job_name: vanishes, severity: critical}
            exp_annotations: {summary: Flink job vanishes is not running}
      - eval_time: 8m
        alertname: FlinkJobManagerDown
        exp_alerts:
          - exp_labels: {job: flink-jobmanager, instance: jm, severity: critical}
            exp_annotations: {summary: JobManager jm is down}
  - name: pushes
    interval: 1m
    input_series:
      - {series: 'push_time_seconds{job="flink"}', values: '0+60x5 300x10'}
      - {series: 'push_time_seconds{job="flinkabc"}', values: '0+60x15'}
      - {series: 'push_time_seconds{job="backup"}', values: '0x15'}
    alert_rule_test:
      - {eval_time: 7m, alertname: FlinkPushesMissing}
      - eval_time: 8m
        alertname: FlinkPushesMissing
        exp_alerts:
          - exp_labels: {job: flink, severity: critical}
            exp_annotations: {summary: Metrics for flink were last pushed 3m 0s ago}
  - name: pushes without honor_labels
    interval: 1m
    input_series:
      - {series: 'push_time_seconds{job="pushgateway", exported_job="flink"}', values: '0+60x5 300x10'}
      - {series: 'push_time_seconds{job="pushgateway", exported_job="flinkabc"}', values: '0+60x15'}
      - {series: 'push_time_seconds{job="flink-gateway", exported_job="backup"}', values: '0x15'}
    alert_rule_test:
      - {eval_time: 7m, alertname: FlinkPushesMissing}
      - eval_time: 8m
        alertname: FlinkPushesMissing
        exp_alerts:
          - exp_labels: {job: pushgateway, exported_job: flink, severity: critical}
            exp_annotations: {summary: Metrics for flink were last pushed 3m 0s ago}
  - name: checkpoints and restarts
    interval: 1m
    input_series:
      - {series: 'flink_jobmanager_job_uptime{job_id="1", job_name="stuck"}', values: '60000+60000x60'}
      - {series: 'flink_jobmanager_job_numberOfCompletedCheckpoints{job_id="1", job_name="stuck"}', values: '7x60'}
      - {series: 'flink_jobmanager_job_numberOfFailedCheckpoints{job_id="1", job_name="stuck"}', values: '0x20 1x40'}
      - {series: 'flink_jobmanager_job_lastCheckpointDuration{job_id="1", job_name="stuck"}', values: '700000x60'}
      - {series: 'flink_jobmanager_job_numRestarts{job_id="1", job_name="stuck"}', values: '0x20 1 2 3 4x40'}
      - {series: 'flink_jobmanager_job_uptime{job_id="2", job_name="well"}', values: '60000+60000x60'}
      - {series: 'flink_jobmanager_job_numberOfCompletedCheckpoints{job_id="2", job_name="well"}', values: '0+1x60'}
      - {series: 'flink_jobmanager_job_numberOfFailedCheckpoints{job_id="2", job_name="well"}', values: '3x60'}
      - {series: 'flink_jobmanager_job_lastCheckpointDuration{job_id="2", job_name="well"}', values: '1500x60'}
      - {series: 'flink_jobmanager_job_numRestarts{job_id="2", job_name="well"}', values: '2x60'}
    alert_rule_test:
      - {eval_time: 20m, alertname: FlinkCheckpointFailed}
      - eval_time: 23m
        alertname: FlinkCheckpointFailed
        exp_alerts:
          - exp_labels: {job_id: "1", job_name: stuck, severity: warning}
            exp_annotations: {summary: Checkpoints of Flink job stuck are failing}
      - {eval_time: 40m, alertname: FlinkCheckpointFailed}
      - {eval_time: 30m, alertname: FlinkNoCheckpoint}
      - eval_time: 40m
        alertname: FlinkNoCheckpoint
        exp_alerts:
          - exp_labels: {job_id: "1", job_name: stuck, severity: critical}
            exp_annotations:
              summary: Flink job stuck has not completed a checkpoint for 30 minutes
              description: If the job fails now, it has to reprocess more than 30 minutes of input.
      - eval_time: 10m
        alertname: FlinkCheckpointsSlow
        exp_alerts:
          - exp_labels: {job_id: "1", job_name: stuck, severity: warning}
            exp_annotations: {summary: The last checkpoint of stuck took 700000 ms}
      - {eval_time: 20m, alertname: FlinkJobRestarts}
      - eval_time: 26m
        alertname: FlinkJobRestarts
        exp_alerts:
          - exp_labels: {job_id: "1", job_name: stuck, severity: warning}
            exp_annotations: {summary: Flink job stuck has restarted 4 times in 15 minutes}
  - name: back-pressure and TaskManagers
    interval: 1m
    input_series:
      - {series: 'flink_taskmanager_job_task_isBackPressured{job_name="j", task_name="map", subtask_index="0"}', values: '1x40'}
      - {series: 'flink_taskmanager_job_task_isBackPressured{job_name="j", task_name="map", subtask_index="1"}', values: '0x40'}
      - {series: 'flink_taskmanager_job_task_isBackPressured{job_name="j", task_name="sink", subtask_index="0"}', values: '0x40'}
      - {series: 'flink_taskmanager_job_task_backPressuredTimeMsPerSecond{job_name="j", task_name="map", subtask_index="0"}', values: '900x40'}
      - {series: 'flink_taskmanager_job_task_backPressuredTimeMsPerSecond{job_name="j", task_name="map", subtask_index="1"}', values: '300x40'}
      - {series: 'flink_taskmanager_job_task_backPressuredTimeMsPerSecond{job_name="j", task_name="sink", subtask_index="0"}', values: '0x40'}
      - {series: 'flink_jobmanager_numRegisteredTaskManagers{instance="jm"}', values: '3x5 2x40'}
      - {series: 'flink_taskmanager_Status_JVM_Memory_Heap_Used{tm_id="t1"}', values: '97x40'}
      - {series: 'flink_taskmanager_Status_JVM_Memory_Heap_Max{tm_id="t1"}', values: '100x40'}
    alert_rule_test:
      - {eval_time: 9m, alertname: FlinkBackPressure}
      - eval_time: 10m
        alertname: FlinkBackPressure
        exp_alerts:
          - exp_labels: {job_name: j, task_name: map, severity: warning}
            exp_annotations: {summary: Task map of Flink job j is under back pressure from downstream tasks}
      - eval_time: 20m
        alertname: FlinkTaskManagersMissing
        exp_alerts:
          - exp_labels: {instance: jm, severity: warning}
            exp_annotations: {summary: 'jm has lost TaskManagers in the last hour, and has 2 left'}
      - eval_time: 20m
        alertname: FlinkHeapShort
        exp_alerts:
          - exp_labels: {tm_id: t1, severity: warning}
            exp_annotations: {summary: TaskManager t1 is using 97% of its heap}
