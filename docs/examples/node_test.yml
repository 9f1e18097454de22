rule_files: [node.rules.yml, node.alerts.yml]
evaluation_interval: 1m
group_eval_order: [node.rules, node.alerts]
tests:
  - name: a busy node
    interval: 1m
    input_series:
      - {series: 'node_cpu_seconds_total{job="node", instance="a", cpu="0", mode="idle"}', values: '0+1.2x60'}
      - {series: 'node_cpu_seconds_total{job="node", instance="a", cpu="0", mode="user"}', values: '0+58.8x60'}
      - {series: 'node_cpu_seconds_total{job="node", instance="a", cpu="1", mode="idle"}', values: '0+1.2x60'}
      - {series: 'node_cpu_seconds_total{job="node", instance="a", cpu="1", mode="user"}', values: '0+58.8x60'}
      - {series: 'node_cpu_seconds_total{job="node", instance="b", cpu="0", mode="idle"}', values: '0+60x60'}
      - {series: 'node_load5{job="node", instance="a"}', values: '3x60'}
      - {series: 'node_memory_MemAvailable_bytes{job="node", instance="a"}', values: '1000x60'}
      - {series: 'node_memory_MemTotal_bytes{job="node", instance="a"}', values: '4000x60'}
      - {series: 'node_network_receive_bytes_total{job="node", instance="a", device="eth0"}', values: '0+600x60'}
      - {series: 'node_network_receive_bytes_total{job="node", instance="a", device="lo"}', values: '0+6000x60'}
    promql_expr_test:
      - expr: instance:node_cpus:count
        eval_time: 30m
        exp_samples:
          - {labels: 'instance:node_cpus:count{job="node", instance="a"}', value: 2}
          - {labels: 'instance:node_cpus:count{job="node", instance="b"}', value: 1}
      - expr: round(instance:node_cpu_busy:ratio_rate5m, 0.001)
        eval_time: 30m
        exp_samples:
          - {labels: '{job="node", instance="a"}', value: 0.98}
          - {labels: '{job="node", instance="b"}', value: 0}
      - expr: round(job:node_cpu_busy:avg_ratio_rate5m, 0.001)
        eval_time: 30m
        exp_samples: [{labels: '{job="node"}', value: 0.49}]
      - expr: instance:node_load_per_cpu:ratio
        eval_time: 30m
        exp_samples: [{labels: 'instance:node_load_per_cpu:ratio{job="node", instance="a"}', value: 1.5}]
      - expr: instance:node_memory_used:ratio
        eval_time: 30m
        exp_samples: [{labels: 'instance:node_memory_used:ratio{job="node", instance="a"}', value: 0.75}]
      - expr: instance:node_network_received_bytes:rate5m
        eval_time: 30m
        exp_samples: [{labels: 'instance:node_network_received_bytes:rate5m{job="node", instance="a"}', value: 10}]
    alert_rule_test:
      - {eval_time: 20m, alertname: NodeCPUBusy}
      - eval_time: 40m
        alertname: NodeCPUBusy
        exp_alerts:
          - exp_labels: {job: node, instance: a, severity: warning}
            exp_annotations: {summary: CPU usage on a has been high for 30 minutes and is now 98%}
      - {eval_time: 40m, alertname: NodeMemoryShort}
  - name: a node goes down and comes back
    interval: 1m
    input_series:
      - {series: 'up{job="node", instance="a"}', values: '1 1 0x8 1x20'}
      - {series: 'up{job="node", instance="b"}', values: '1x30'}
      - {series: 'node_boot_time_seconds{job="node", instance="a"}', values: '5 5 _x9 700x20'}
    alert_rule_test:
      - {eval_time: 6m, alertname: NodeDown}
      - eval_time: 7m
        alertname: NodeDown
        exp_alerts:
          - exp_labels: {job: node, instance: a, severity: critical}
            exp_annotations: {summary: a is down, description: node_exporter on a has been unreachable for 5 minutes.}
      - {eval_time: 11m, alertname: NodeDown}
      - {eval_time: 10m, alertname: NodeRestarted}
      - eval_time: 12m
        alertname: NodeRestarted
        exp_alerts: [{exp_labels: {job: node, instance: a, severity: info}, exp_annotations: {summary: a has rebooted}}]
      - {eval_time: 29m, alertname: NodeRestarted}
  - name: disks
    interval: 1m
    input_series:
      - {series: 'node_filesystem_avail_bytes{job="node", instance="a", device="sda", mountpoint="/", fstype="ext4"}', values: '400-2x180'}
      - {series: 'node_filesystem_size_bytes{job="node", instance="a", device="sda", mountpoint="/", fstype="ext4"}', values: '1000x180'}
      - {series: 'node_filesystem_avail_bytes{job="node", instance="a", device="sdb", mountpoint="/data", fstype="xfs"}', values: '30x180'}
      - {series: 'node_filesystem_size_bytes{job="node", instance="a", device="sdb", mountpoint="/data", fstype="xfs"}', values: '1000x180'}
      - {series: 'node_filesystem_avail_bytes{job="node", instance="a", device="tmpfs", mountpoint="/run", fstype="tmpfs"}', values: '0x180'}
      - {series: 'node_filesystem_size_bytes{job="node", instance="a", device="tmpfs", mountpoint="/run", fstype="tmpfs"}', values: '1000x180'}
      - {series: 'node_filesystem_files_free{job="node", instance="a", device="sda", mountpoint="/", fstype="ext4"}', values: '10x180'}
      - {series: 'node_filesystem_files{job="node", instance="a", device="sda", mountpoint="/", fstype="ext4"}', values: '1000x180'}
      - {series: 'node_filesystem_readonly{job="node", instance="a", device="sda", mountpoint="/", fstype="ext4"}', values: '0x89 1x90'}
      - {series: 'node_md_disks{job="node", instance="a", device="md0", state="failed"}', values: '0x10 1x170'}
    alert_rule_test:
      - eval_time: 20m
        alertname: NodeFilesystemNearlyFull
        exp_alerts:
          - exp_labels: {job: node, instance: a, device: sdb, mountpoint: /data, severity: critical}
            exp_annotations: {summary: /data on a is 97% full}
      - eval_time: 60m
        alertname: NodeFilesystemFillsUp
        exp_alerts:
          - exp_labels: {job: node, instance: a, device: sda, mountpoint: /, severity: warning}
            exp_annotations: {summary: / on a is predicted to fill up within 4 hours}
      - eval_time: 20m
        alertname: NodeInodesShort
        exp_alerts:
          - exp_labels: {job: node, instance: a, device: sda, mountpoint: /, fstype: ext4, severity: warning}
            exp_annotations: {summary: / on a has only 1% of its inodes left}
      - {eval_time: 89m, alertname: NodeFilesystemReadOnly}
      - eval_time: 96m
        alertname: NodeFilesystemReadOnly
        exp_alerts:
          - exp_labels: {job: node, instance: a, device: sda, mountpoint: /, fstype: ext4, severity: critical}
            exp_annotations: {summary: / on a has become read-only within the last hour}
      - {eval_time: 5m, alertname: NodeRAIDDiskFailed}
      - eval_time: 12m
        alertname: NodeRAIDDiskFailed
        exp_alerts:
          - exp_labels: {job: node, instance: a, device: md0, state: failed, severity: critical}
            exp_annotations: {summary: RAID array md0 on a has failed disks (1)}
  - name: clocks, network and units
    interval: 1m
    input_series:
      - {series: 'node_timex_offset_seconds{job="node", instance="a"}', values: '-0.1x60'}
      - {series: 'node_timex_sync_status{job="node", instance="a"}', values: '0x60'}
      - {series: 'node_memory_MemAvailable_bytes{job="node", instance="a"}', values: '10x60'}
      - {series: 'node_memory_MemTotal_bytes{job="node", instance="a"}', values: '1000x60'}
      - {series: 'node_network_receive_errs_total{job="node", instance="a", device="eth0"}', values: '0+6x60'}
      - {series: 'node_network_transmit_errs_total{job="node", instance="a", device="eth0"}', values: '0x60'}
      - {series: 'node_network_receive_packets_total{job="node", instance="a", device="eth0"}', values: '0+60x60'}
      - {series: 'node_network_transmit_packets_total{job="node", instance="a", device="eth0"}', values: '0+60x60'}
      - {series: 'node_systemd_unit_state{job="node", instance="a", name="cron.service", state="failed"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 10m
        alertname: NodeClockOff
        exp_alerts: [{exp_labels: {job: node, instance: a, severity: warning}, exp_annotations: {summary: The clock on a is off by 100ms}}]
      - eval_time: 10m
        alertname: NodeClockNotSynchronised
        exp_alerts: [{exp_labels: {job: node, instance: a, severity: warning}, exp_annotations: {summary: The clock on a is not synchronised}}]
      - eval_time: 15m
        alertname: NodeMemoryShort
        exp_alerts: [{exp_labels: {job: node, instance: a, severity: warning}, exp_annotations: {summary: a is using 99% of its memory}}]
      - eval_time: 40m
        alertname: NodeNetworkErrors
        exp_alerts:
          - exp_labels: {job: node, instance: a, device: eth0, severity: warning}
            exp_annotations: {summary: Interface eth0 on a has a packet error rate of 5%}
      - eval_time: 5m
        alertname: NodeUnitFailed
        exp_alerts:
          - exp_labels: {job: node, instance: a, name: cron.service, state: failed, severity: warning}
            exp_annotations: {summary: cron.service has failed on a}
