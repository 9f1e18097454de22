{{- with (.Values.dashboards).files }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barograph.name" $ }}-dashboard-files
data:
  {{- range $name, $text := . }}
  {{ quote $name }}: {{ quote $text }}
  {{- end }}
{{- end }}
