# Generated from the chart in cmd/dist/chart by `make dist-manifests`, for the namespace default.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: barograph
  labels:
    app.kubernetes.io/instance: barograph
    app.kubernetes.io/name: barograph
    app.kubernetes.io/version: 0.9.0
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
  name: barograph
  labels:
    app.kubernetes.io/instance: barograph
    app.kubernetes.io/name: barograph
    app.kubernetes.io/version: 0.9.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: barograph
subjects:
  - kind: ServiceAccount
    name: barograph
    namespace: default
