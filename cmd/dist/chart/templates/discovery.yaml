{{- /* A job needs the role to discover targets, or to scrape with the pod's token. The chart can't see the jobs of scrape_config_files. */}}
{{- $needsRole := regexMatch "kubernetes_sd_configs|kubernetes.io/serviceaccount/|scrape_config_files" (include "barograph.config" .) }}
{{- if and .Values.rbac.enabled $needsRole }}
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
