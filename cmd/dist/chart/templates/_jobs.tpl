{{/* The scrape jobs of kubernetesJobs.enabled. */}}
{{- define "barograph.kubernetesJobs" -}}
{{- $account := "/var/run/secrets/kubernetes.io/serviceaccount" }}
- job_name: apiserver
  scheme: https
  authorization: {credentials_file: {{ $account }}/token}
  # The certificate may lack the addresses of the endpoints, but it has the name of the service.
  tls_config: {ca_file: {{ $account }}/ca.crt, server_name: kubernetes.default.svc}
  kubernetes_sd_configs: [{role: endpointslice, namespaces: {names: [default]}}]
  relabel_configs:
    - {source_labels: [__meta_kubernetes_service_name, __meta_kubernetes_endpointslice_port_name], regex: kubernetes;https, action: keep}
{{- range $job := list "kubelet" "cadvisor" }}
- job_name: {{ $job }}
  scheme: https
  {{- if eq $job "cadvisor" }}
  metrics_path: /metrics/cadvisor
  track_timestamps_staleness: true # Its samples have timestamps, so the series of a deleted pod would linger.
  {{- end }}
  authorization: {credentials_file: {{ $account }}/token}
  {{- if $.Values.kubernetesJobs.insecureKubelets }}
  tls_config: {insecure_skip_verify: true}
  {{- else }}
  tls_config: {ca_file: {{ $account }}/ca.crt}
  {{- end }}
  honor_labels: true # Some metrics of the kubelet have the label node already.
  kubernetes_sd_configs: [{role: node}]
  relabel_configs:
    - {source_labels: [__meta_kubernetes_node_name], target_label: node}
{{- end }}
- job_name: pods
  honor_labels: true # Exporters such as kube-state-metrics describe other pods than their own.
  fallback_scrape_protocol: PrometheusText0.0.4
  kubernetes_sd_configs: [{role: pod}]
  relabel_configs:
    - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape], regex: "true", action: keep}
    - {source_labels: [__meta_kubernetes_pod_phase], regex: Pending|Succeeded|Failed, action: drop}
    - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scheme], regex: '(https?)', target_label: __scheme__}
    - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_path], regex: (.+), target_label: __metrics_path__}
    - source_labels: [__meta_kubernetes_pod_ip, __meta_kubernetes_pod_annotation_prometheus_io_port]
      regex: '([0-9.]+);(\d+)'
      replacement: $1:$2
      target_label: __address__
    - source_labels: [__meta_kubernetes_pod_ip, __meta_kubernetes_pod_annotation_prometheus_io_port]
      regex: '(.*:.*);(\d+)'
      replacement: '[$1]:$2'
      target_label: __address__
    - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
    - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
    - {source_labels: [__meta_kubernetes_pod_node_name], target_label: node}
{{- end }}
