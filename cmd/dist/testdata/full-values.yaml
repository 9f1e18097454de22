image: {repository: registry.example.org/barograph, tag: latest, pullPolicy: Never, pullSecrets: [registry]}
replicas: 6
zones: {enabled: true, skipVersionCheck: true}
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
access: {secretName: ""}
trust: {secretName: ""}
clusterTLS: {secretName: node-certificate, gossipSecretName: gossip-keys, serverName: nodes.example.org}
ingress: {host: metrics.example.org, className: nginx, tlsSecretName: web, annotations: {a: b}}
serviceAccountAnnotations: {a: b}
extraArgs: [--log.format=json]
nodeSelector: {pool: monitoring}
tolerations: [{key: monitoring, operator: Exists}]
alertmanager:
  config: {route: {receiver: nobody}, receivers: [{name: nobody}], templates: ['*.tmpl']}
  templates: {title.tmpl: '{{ define "title" }}Alert{{ end }}'}
  secretName: receivers
dashboards: {files: {shop.json: '{"title": "Shop"}'}, configMaps: [team-dashboards]}
secrets: [ca.example.org]
otlpGRPC: {enabled: true}
push: {enabled: true}
disruptionBudget: {unhealthyPodEvictionPolicy: AlwaysAllow}
podSecurityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
probeScheme: HTTPS
podAnnotations: {of: pod}
serviceAnnotations: {of: service}
serviceTrafficDistribution: PreferClose
extraEnv: [{name: TMPDIR, value: /scratch}]
extraEnvFrom: [{configMapRef: {name: proxy}}]
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
priorityClassName: system-cluster-critical
service: {type: LoadBalancer}
networkPolicy: {enabled: true, clients: [{namespaceSelector: {matchLabels: {team: shop}}}]}
commonLabels: {team: platform, app.kubernetes.io/name: ignored}
podLabels: {tier: storage, app.kubernetes.io/name: ignored}
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]}
