{{- with .Values.alertmanager }}
{{- if and .templates (not .config) (not .secretName) }}
{{- fail "alertmanager.templates needs alertmanager.config or alertmanager.secretName" }}
{{- end }}
{{- if or .config .templates }}
# This is a Secret because receivers have passwords and tokens.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "barograph.name" $ }}-alertmanager-files
data:
  {{- with .config }}
  alertmanager.yml: {{ ternary . (toYaml .) (kindIs "string" .) | b64enc | quote }}
  {{- end }}
  {{- range $name, $text := .templates }}
  {{ quote $name }}: {{ b64enc $text | quote }}
  {{- end }}
{{- end }}
{{- end }}
