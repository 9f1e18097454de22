# A change reaches the pods within a minute or two. To apply it, run `kubectl rollout restart statefulset barograph`.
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
    # scrape_configs: # rbac.yaml grants the permissions for kubernetes_sd_configs.
    #   - job_name: node
    #     static_configs:
    #       - targets: [node-exporter:9100]
