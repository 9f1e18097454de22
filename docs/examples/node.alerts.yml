# Alerts for machines whose node_exporter is scraped as the job node. They depend on the recording rules in node.rules.yml.
groups:
  - name: node.alerts
    rules:
      - alert: NodeDown
        expr: up{job="node"} == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} is down'
          description: 'node_exporter on {{ $labels.instance }} has been unreachable for 5 minutes.'
      - alert: NodeRestarted
        expr: changes(node_boot_time_seconds[15m]) > 0
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.instance }} has rebooted'
      - alert: NodeCPUBusy
        expr: instance:node_cpu_busy:ratio_rate5m > 0.95
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'CPU usage on {{ $labels.instance }} has been high for 30 minutes and is now {{ $value | humanizePercentage }}'
      - alert: NodeMemoryShort
        expr: instance:node_memory_used:ratio > 0.95
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} is using {{ $value | humanizePercentage }} of its memory'
      - alert: NodeFilesystemNearlyFull
        expr: instance_device:node_filesystem_used:ratio > 0.95
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.mountpoint }} on {{ $labels.instance }} is {{ $value | humanizePercentage }} full'
      - alert: NodeFilesystemFillsUp
        expr: |
          instance_device:node_filesystem_used:ratio > 0.6
            and predict_linear(instance_device:node_filesystem_used:ratio[1h], 4 * 3600) > 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.mountpoint }} on {{ $labels.instance }} is predicted to fill up within 4 hours'
      - alert: NodeInodesShort
        expr: |
          node_filesystem_files_free{fstype!~"tmpfs|ramfs|overlay|squashfs"}
            / (node_filesystem_files{fstype!~"tmpfs|ramfs|overlay|squashfs"} > 0) < 0.05
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.mountpoint }} on {{ $labels.instance }} has only {{ $value | humanizePercentage }} of its inodes left'
      - alert: NodeFilesystemReadOnly
        expr: node_filesystem_readonly{fstype=~"ext4|xfs|btrfs"} == 1 and node_filesystem_readonly offset 1h == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.mountpoint }} on {{ $labels.instance }} has become read-only within the last hour'
      - alert: NodeClockOff
        expr: abs(node_timex_offset_seconds) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The clock on {{ $labels.instance }} is off by {{ $value | humanizeDuration }}'
      - alert: NodeClockNotSynchronised
        expr: node_timex_sync_status == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The clock on {{ $labels.instance }} is not synchronised'
      - alert: NodeNetworkErrors
        expr: |
          (rate(node_network_receive_errs_total[5m]) + rate(node_network_transmit_errs_total[5m]))
            / (rate(node_network_receive_packets_total[5m]) + rate(node_network_transmit_packets_total[5m])) > 0.01
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Interface {{ $labels.device }} on {{ $labels.instance }} has a packet error rate of {{ $value | humanizePercentage }}'
      - alert: NodeRAIDDiskFailed
        expr: node_md_disks{state="failed"} > 0
        labels: {severity: critical}
        annotations:
          summary: 'RAID array {{ $labels.device }} on {{ $labels.instance }} has failed disks ({{ $value }})'
      - alert: NodeUnitFailed
        expr: node_systemd_unit_state{state="failed"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.name }} has failed on {{ $labels.instance }}'
