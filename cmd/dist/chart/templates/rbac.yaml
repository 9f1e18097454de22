apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "barograph.name" . }}
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
  {{- with .Values.serviceAccountAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: {{ .Values.rbac.enabled }}
