{{/* The name of the objects. It leaves room for the suffixes that Kubernetes adds to a StatefulSet's. */}}
{{- define "barograph.name" -}}
{{- if contains "barograph" .Release.Name }}{{ .Release.Name | trunc 52 | trimSuffix "-" }}
{{- else }}{{ .Release.Name | trunc 42 | trimSuffix "-" }}-barograph{{ end }}
{{- end }}

{{- define "barograph.labels" -}}
app.kubernetes.io/name: {{ include "barograph.name" . }}
{{- end }}

{{/* The configuration file: config, with the users, the backup, the dashboards and the rule files added. */}}
{{- define "barograph.config" -}}
{{- $config := deepCopy .Values.config }}
{{- with .Values.users }}{{ $_ := mergeOverwrite $config (dict "barograph" (dict "access" (dict "users" .))) }}{{ end }}
{{- with .Values.backup.url }}{{ $_ := mergeOverwrite $config (dict "barograph" (dict "backup" (dict "url" .))) }}{{ end }}
{{- if or (.Values.dashboards).files (.Values.dashboards).configMaps }}
{{- $_ := mergeOverwrite $config (dict "barograph" (dict "ui" (dict "dashboards" "/etc/barograph-dashboards"))) }}
{{- end }}
{{- if .Values.rules }}{{ $_ := set $config "rule_files" (append (default list $config.rule_files) "rules-*.yml") }}{{ end }}
{{- toYaml $config }}
{{- end }}

{{/* The name of the cluster, in at most 64 bytes. It keeps the nodes of two releases apart when one gets an address of the other. */}}
{{- define "barograph.clusterName" -}}
{{- $name := include "barograph.name" . }}
{{- if eq $name "barograph" }}$(NAMESPACE)
{{- else }}{{ trunc 52 $name }}-{{ sha256sum .Release.Namespace | trunc 8 }}{{ end }}
{{- end }}
