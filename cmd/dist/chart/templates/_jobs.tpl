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
{{- if not (has "pods" (include "barograph.ownJobs" . | fromJsonArray)) }}
{{- include "barograph.podJobs" . }}
{{- end }}
{{- end }}

{{/* The names of the scrape jobs in config, as a list. */}}
{{- define "barograph.ownJobs" -}}
{{- $names := list }}
{{- range (.Values.config).scrape_configs }}{{ $names = append $names (toString .job_name) }}{{ end }}
{{- toJson $names }}
{{- end }}

{{/*
The jobs for annotated pods. Exporters such as kube-state-metrics describe other pods than their own, and need honor_labels. That
also lets a pod claim any namespace, and it applies to a whole job, so the trusted exporters get their own.
*/}}
{{- define "barograph.podJobs" -}}
{{- $exporters := .Values.kubernetesJobs.trustedExporters }}
{{- $trustsAll := kindIs "invalid" $exporters }}
{{- if and $trustsAll (include "barograph.hasScopes" .) }}
{{- fail "some users have a scope, so list the pods that may report on other namespaces, as in --set 'kubernetesJobs.trustedExporters={monitoring/kube-state-metrics}', or none with --set-json 'kubernetesJobs.trustedExporters=[]'" }}
{{- end }}
{{- $isListed := printf "source_labels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_label_app_kubernetes_io_name], separator: /, regex: '%s'" (join "|" $exporters | replace "." "\\.") }}
- job_name: pods
  honor_labels: {{ $trustsAll }}
  {{- include "barograph.podJob" . | nindent 2 }}
{{- if $exporters }}
    - { {{ $isListed }}, action: drop}
- job_name: trusted-exporters
  honor_labels: true
  {{- include "barograph.podJob" . | nindent 2 }}
    - { {{ $isListed }}, action: keep}
    - {target_label: job, replacement: pods} # Listing an exporter does not change its series.
{{- end }}
{{- end }}

{{/* What these jobs have in common. It ends with relabel_configs, so that each can add to them. */}}
{{- define "barograph.podJob" -}}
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
