# A change takes effect within a minute or two.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barograph.name" . }}
data:
  barograph.yml: |
    {{- include "barograph.config" . | nindent 4 }}
  {{- range $name, $file := .Values.rules }}
  rules-{{ $name }}.yml: |
    {{- toYaml $file | nindent 4 }}
  {{- end }}
