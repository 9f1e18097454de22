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
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
data:
  {{- include "barograph.alertmanagerFiles" $ | nindent 2 }}
{{- end }}
{{- end }}
