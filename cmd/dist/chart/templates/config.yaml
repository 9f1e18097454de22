# A change takes effect within a minute or two.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "barograph.name" . }}
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
data:
  {{- include "barograph.configFiles" . | nindent 2 }}
