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
{{- if .Values.rbac.enabled }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "barograph.name" . }}{{ if ne .Release.Namespace "default" }}-{{ .Release.Namespace }}{{ end }}
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
rules:
  # Needed by the roles of kubernetes_sd_configs.
  - apiGroups: [""]
    resources: [endpoints, nodes, pods, services]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [get, list, watch]
  # Needed only for attach_metadata.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get, list, watch]
  - apiGroups: [apps]
    resources: [replicasets]
    verbs: [get, list, watch]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [get, list, watch]
  # Needed only to scrape kubelets and the API server.
  - apiGroups: [""]
    resources: [nodes/metrics]
    verbs: [get]
  - nonResourceURLs: [/metrics]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "barograph.name" . }}{{ if ne .Release.Namespace "default" }}-{{ .Release.Namespace }}{{ end }}
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "barograph.name" . }}{{ if ne .Release.Namespace "default" }}-{{ .Release.Namespace }}{{ end }}
subjects:
  - kind: ServiceAccount
    name: {{ include "barograph.name" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
