# Recording rules for node_exporter metrics. The alerts in node.alerts.yml depend on them.
groups:
  - name: node.rules
    interval: 30s
    rules:
      - record: instance:node_cpus:count
        expr: count by (job, instance) (node_cpu_seconds_total{mode="idle"})
      - record: instance:node_cpu_busy:ratio_rate5m
        # Dividing by the time of all modes keeps the ratio right if part of the window has no samples.
        expr: |
          1 - sum by (job, instance) (rate(node_cpu_seconds_total{mode="idle"}[5m]))
            / sum by (job, instance) (rate(node_cpu_seconds_total[5m]))
      - record: instance:node_load_per_cpu:ratio
        expr: sum by (job, instance) (node_load5) / instance:node_cpus:count
      - record: instance:node_memory_used:ratio
        expr: 1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes
      - record: instance_device:node_filesystem_used:ratio
        expr: |
          1 - max by (job, instance, device, mountpoint) (node_filesystem_avail_bytes{fstype!~"tmpfs|ramfs|overlay|squashfs"})
            / max by (job, instance, device, mountpoint) (node_filesystem_size_bytes{fstype!~"tmpfs|ramfs|overlay|squashfs"})
      - record: instance_device:node_disk_busy:ratio_rate5m
        expr: max by (job, instance, device) (rate(node_disk_io_time_seconds_total[5m]))
      - record: instance:node_network_received_bytes:rate5m
        expr: sum by (job, instance) (rate(node_network_receive_bytes_total{device!="lo"}[5m]))
      - record: instance:node_network_sent_bytes:rate5m
        expr: sum by (job, instance) (rate(node_network_transmit_bytes_total{device!="lo"}[5m]))
      - record: job:node_cpu_busy:avg_ratio_rate5m
        expr: avg by (job) (instance:node_cpu_busy:ratio_rate5m)
