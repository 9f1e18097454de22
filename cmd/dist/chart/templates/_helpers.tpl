{{/* The name of the objects. It leaves room for the suffixes that Kubernetes adds to a StatefulSet's. */}}
{{- define "barograph.name" -}}
{{- if contains "barograph" .Release.Name }}{{ .Release.Name | trunc 52 | trimSuffix "-" }}
{{- else }}{{ .Release.Name | trunc 42 | trimSuffix "-" }}-barograph{{ end }}
{{- end }}

{{/* The selector of the pods. Kubernetes does not allow it to change. */}}
{{- define "barograph.labels" -}}
app.kubernetes.io/name: {{ include "barograph.name" . }}
{{- end }}

{{- define "barograph.tag" -}}
{{ default .Chart.AppVersion .Values.image.tag }}
{{- end }}

{{/* The labels of every object. commonLabels cannot replace the standard ones. */}}
{{- define "barograph.objectLabels" -}}
{{- $labels := include "barograph.labels" . | fromYaml }}
{{- $version := regexReplaceAll "[^A-Za-z0-9_.-]" (include "barograph.tag" . | splitList "@" | first) "_" | trunc 63 | trimAll "_.-" }}
{{- $_ := set $labels "app.kubernetes.io/instance" .Release.Name }}
{{- $_ = set $labels "app.kubernetes.io/version" $version }}
{{- $_ = set $labels "app.kubernetes.io/managed-by" .Release.Service }}
{{- $_ = set $labels "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63) }}
{{- toYaml (merge $labels (default dict .Values.commonLabels)) }}
{{- end }}

{{/* The labels of pods. Without the chart's version, a new chart alone restarts nothing. */}}
{{- define "barograph.podLabels" -}}
{{- $labels := omit (include "barograph.objectLabels" . | fromYaml) "helm.sh/chart" }}
{{- toYaml (mergeOverwrite $labels (default dict .Values.podLabels) (include "barograph.labels" . | fromYaml)) }}
{{- end }}

{{/*
The configuration file: config, with the users, the backup, the dashboards, the rule files and the jobs for Kubernetes added. Its last
line tells the nodes that it is complete, even if it ends with a user.
*/}}
{{- define "barograph.config" -}}
{{- $config := deepCopy (default dict .Values.config) }}
{{- with include "barograph.access" . | fromYaml }}{{ $_ := set $config "barograph" (set (default dict $config.barograph) "access" .) }}{{ end }}
{{- with .Values.backup.url }}{{ $_ := mergeOverwrite $config (dict "barograph" (dict "backup" (dict "url" .))) }}{{ end }}
{{- if or (.Values.dashboards).files (.Values.dashboards).configMaps }}
{{- $_ := mergeOverwrite $config (dict "barograph" (dict "ui" (dict "dashboards" "/etc/barograph-dashboards"))) }}
{{- end }}
{{- if .Values.rules }}{{ $_ := set $config "rule_files" (append (default list $config.rule_files) "rules-*.yml") }}{{ end }}
{{- if (.Values.kubernetesJobs).enabled }}
{{- $jobs := default list $config.scrape_configs }}
{{- $own := include "barograph.ownJobs" . | fromJsonArray }}
{{- range include "barograph.kubernetesJobs" . | fromYamlArray }}
{{- if not (has .job_name $own) }}{{ $jobs = append $jobs . }}{{ end }}
{{- end }}
{{- $_ := set $config "scrape_configs" $jobs }}
{{- end }}
{{- toYaml $config }}
# end
{{- end }}

{{/* The data of the ConfigMap with the configuration file and the rule files. */}}
{{- define "barograph.configFiles" -}}
barograph.yml: |
  {{- include "barograph.config" . | nindent 2 }}
{{- range $name, $file := .Values.rules }}
rules-{{ $name }}.yml: |
  {{- toYaml $file | nindent 2 }}
{{- end }}
{{- end }}

{{/* The data of the Secret with the files of the built-in Alertmanager. */}}
{{- define "barograph.alertmanagerFiles" -}}
{{- $files := dict }}
{{- range $name, $text := .Values.alertmanager.templates }}{{ $_ := set $files $name (b64enc $text) }}{{ end }}
{{- with .Values.alertmanager.config }}{{ $_ := set $files "alertmanager.yml" (ternary . (toYaml .) (kindIs "string" .) | b64enc) }}{{ end }}
{{- toYaml $files }}
{{- end }}

{{/* "true" if pods lack the label of their zone, as far as the version of Kubernetes tells. */}}
{{- define "barograph.lacksZoneLabel" -}}
{{- if and .Values.zones.enabled (not .Values.zones.skipVersionCheck) (semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version) }}true{{ end }}
{{- end }}

{{/* The name of the cluster, in at most 64 bytes. It keeps the nodes of two releases apart when one gets an address of the other. */}}
{{- define "barograph.clusterName" -}}
{{- $name := include "barograph.name" . }}
{{- if eq $name "barograph" }}$(NAMESPACE)
{{- else }}{{ trunc 52 $name }}-{{ sha256sum .Release.Namespace | trunc 8 }}{{ end }}
{{- end }}
