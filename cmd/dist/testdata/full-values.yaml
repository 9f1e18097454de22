image: {repository: registry.example.org/barograph, tag: latest, pullSecrets: [registry]}
replicas: 6
zones: {enabled: true}
persistence: {size: 1Ti, storageClass: fast}
retention: 30d,5m:1y
adminAPI: true
config:
  barograph: {backup: {every: 10m}}
rules:
  own:
    groups: [{name: own, rules: [{alert: Down, expr: up == 0, annotations: {summary: '{{ $labels.instance }} is down'}}]}]
users:
  - {name: ops, roles: [admin], token_sha256: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}
backup: {url: 's3://backups/barograph', secretName: s3}
clusterTLS: {secretName: node-certificate, gossipSecretName: gossip-keys}
ingress: {host: metrics.example.org, className: nginx, tlsSecretName: web, annotations: {a: b}}
serviceAccountAnnotations: {a: b}
extraArgs: [--log.format=json]
nodeSelector: {pool: monitoring}
tolerations: [{key: monitoring, operator: Exists}]
