{{- if (.Values.networkPolicy).enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "barograph.name" . }}
  labels:
    {{- include "barograph.objectLabels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{ include "barograph.labels" . }}
  policyTypes: [Ingress]
  ingress:
    # The nodes may reach each other on all ports.
    - from:
        - podSelector:
            matchLabels:
              {{ include "barograph.labels" . }}
    - ports:
        - port: 11013
        {{- if (.Values.otlpGRPC).enabled }}
        - port: 4317
        {{- end }}
        {{- if (.Values.push).enabled }}
        - port: 9091
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
