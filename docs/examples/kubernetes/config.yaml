# The pods read a change within a minute or two. `kubectl rollout restart statefulset barograph` applies it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: barograph
data:
  barograph.yml: |
    global:
      scrape_interval: 15s
    # alerting:
    #   alertmanagers:
    #     - static_configs:
    #         - targets: [alertmanager:9093]
    # scrape_configs: # rbac.yaml has the permissions for kubernetes_sd_configs.
    #   - job_name: node
    #     static_configs:
    #       - targets: [node-exporter:9100]
