{{- with (.Values.dashboards).files }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barograph.name" $ }}-dashboard-files
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
data:
  {{- range $name, $text := . }}
  {{ quote $name }}: {{ quote $text }}
  {{- end }}
{{- end }}
