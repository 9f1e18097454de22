# The service for clients, such as Grafana, remote write and pushes.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "barograph.name" . }}
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
  {{- with .Values.serviceAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with (.Values.service).type }}
  type: {{ . }}
  {{- end }}
  {{- with .Values.serviceTrafficDistribution }}
  trafficDistribution: {{ . | quote }}
  {{- end }}
  selector:
    {{ include "barograph.labels" . }}
  ports:
    - name: http
      port: 11013
    {{- if (.Values.otlpGRPC).enabled }}
    - name: grpc-otlp
      port: 4317
    {{- end }}
    {{- if (.Values.push).enabled }}
    - name: http-push
      port: 9091
    {{- end }}
---
# The headless service for traffic between nodes, which must be able to find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "barograph.name" . }}-nodes
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{ include "barograph.labels" . }}
  ports:
    - name: rpc
      port: 11014
    - name: gossip
      port: 11015
    - name: gossip-udp
      port: 11015
      protocol: UDP
{{- if .Values.disruptionBudget.enabled }}
---
# Allows only one pod to be evicted at a time, for example while Kubernetes nodes are drained.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "barograph.name" . }}
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  {{- with .Values.disruptionBudget.unhealthyPodEvictionPolicy }}
  unhealthyPodEvictionPolicy: {{ . }}
  {{- end }}
  selector:
    matchLabels:
      {{ include "barograph.labels" . }}
{{- end }}
