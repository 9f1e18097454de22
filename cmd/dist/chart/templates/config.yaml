# A change takes effect within a minute or two.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barograph.name" . }}
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
  {{- with include "barograph.generated" . | fromJsonArray }}
  annotations:
    barograph/generated: {{ toJson . | quote }}
  {{- end }}
data:
  {{- include "barograph.configFiles" . | nindent 2 }}
