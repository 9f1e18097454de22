# The defaults of release 0.4.0.
image:
  repository: ""
  tag: ""
  pullSecrets: []
replicas: 3
zones:
  enabled: false
persistence:
  size: 100Gi
  storageClass: ""
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi
retention: ""
adminAPI: false
config:
  global:
    scrape_interval: 15s
rules: {}
users: []
backup:
  url: ""
  secretName: ""
clusterTLS:
  secretName: ""
  gossipSecretName: ""
ingress:
  host: ""
  className: ""
  tlsSecretName: ""
  annotations: {}
disruptionBudget:
  enabled: true
rbac:
  enabled: true
serviceAccountAnnotations: {}
extraArgs: []
nodeSelector: {}
tolerations: []
