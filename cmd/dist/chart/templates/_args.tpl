{{/* The arguments of a node, without extraArgs. */}}
{{- define "barograph.args" -}}
- serve
- --config.file=/etc/barograph/barograph.yml
- --config.auto-reload
{{- with .Values.retention }}
- {{ printf "--storage.retention=%s" . | quote }}
{{- end }}
- --cluster.name={{ include "barograph.clusterName" . }}
- --cluster.join=dns+{{ include "barograph.name" . }}-nodes
- --cluster.bootstrap-expect=3
{{- if .Values.zones.enabled }}
- --cluster.zone=$(ZONE)
{{- end }}
{{- if eq (include "barograph.trustMode" .) "key" }}
- --cluster.key-file=/etc/barograph-key/key
{{- end }}
{{- if .Values.clusterTLS.secretName }}
- --cluster.tls-cert-file=/etc/barograph-tls/tls.crt
- --cluster.tls-key-file=/etc/barograph-tls/tls.key
- --cluster.tls-ca-file=/etc/barograph-tls/ca.crt
- --cluster.gossip-key-file=/etc/barograph-tls/keys
{{- with .Values.clusterTLS.serverName }}
- {{ printf "--cluster.tls-server-name=%s" . | quote }}
{{- end }}
{{- end }}
{{- if or (.Values.alertmanager).config (.Values.alertmanager).secretName }}
- --alertmanager.config.file=/etc/barograph-alertmanager/alertmanager.yml
{{- end }}
{{- if (.Values.otlpGRPC).enabled }}
- --otlp.grpc.listen-address=:4317
{{- end }}
{{- if (.Values.push).enabled }}
- --push.listen-address=:9091
{{- end }}
{{- if .Values.adminAPI }}
- --web.enable-admin-api
{{- end }}
{{- with .Values.ingress }}
{{- if .host }}
- {{ printf "--web.external-url=%s://%s" (ternary "http" "https" (empty .tlsSecretName)) .host | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* extraArgs without the flags that refer to a variable, since the check does not have the nodes' environment. */}}
{{- define "barograph.literalExtraArgs" -}}
{{- $args := list }}
{{- range .Values.extraArgs }}
{{- if not (contains "$(" .) }}{{ $args = append $args . }}
{{- else if not (hasPrefix "-" .) }}{{ $args = initial $args }}{{/* It is the value of the previous argument. */}}
{{- end }}
{{- end }}
{{- toYaml $args }}
{{- end }}
