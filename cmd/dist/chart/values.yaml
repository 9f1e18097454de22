image:
  # Required: the repository to which you have pushed the image.
  repository: ""
  # Default: the version of the chart.
  tag: ""
  # Always, IfNotPresent or Never. Default: that of Kubernetes.
  pullPolicy: ""
  pullSecrets: []

# At least 3. Drain a node before you lower this, which needs adminAPI.
replicas: 3

# Access control for clients.
access:
  # tokens: the users reader, writer and admin, whose tokens are in a Secret, and any that you add under users.
  # users: only those that you configure.
  # open: every client, without credentials.
  # Default: users if you configure any, otherwise tokens at the first installation. Upgrades keep generated tokens.
  mode: ""
  # An existing Secret with the entries reader, writer and admin. Default: the chart generates NAME-tokens.
  secretName: ""

# How the nodes recognize each other, unless they use clusterTLS. After changing the mode, delete all pods at once.
trust:
  # key: by a cluster key, which also encrypts their traffic.
  # network: not at all. Every host that can reach the ports between nodes can join the cluster.
  # Default: key at the first installation. Upgrades keep a generated key.
  mode: ""
  # An existing Secret with the entry key. Default: the chart generates NAME-key.
  secretName: ""

# Keeps one replica of the data in each availability zone. It needs Kubernetes 1.35, which gives pods the label of their zone.
# If there are only two zones, set replicas to at least 4, and add --cluster.replication-factor=4 to extraArgs. Otherwise writes
# stop whenever a pod restarts.
zones:
  enabled: false
  # Allows an earlier Kubernetes, in which a feature gate or a webhook gives pods the label topology.kubernetes.io/zone.
  skipVersionCheck: false

persistence:
  # An upgrade alone cannot change this; see "Expand the volumes" in docs/operations/kubernetes.md.
  size: 100Gi
  # Default: the default storage class.
  storageClass: ""

# A node derives its memory budget from the limit.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

# The value of --storage.retention, such as 30d,5m:1y. Default: that of config, or the recorded one, or 30d.
retention: ""

# Enables the commands that change the cluster, such as `barograph cluster drain`. With access.mode=open, every client may run them.
adminAPI: false

# The configuration file, in the format of prometheus.yml. Changes take effect without a restart.
config:
  global:
    scrape_interval: 15s

# Adds the scrape jobs apiserver, kubelet, cadvisor and pods. A job of the same name in config replaces one of them.
kubernetesJobs:
  enabled: false
  # Accepts any certificate from kubelets. Those of kubeadm, kind and some others are self-signed.
  insecureKubelets: false
  # The only pods whose metrics may claim another namespace, pod or node than their own, such as monitoring/kube-state-metrics.
  # Each entry is a namespace and a value of the label app.kubernetes.io/name. Required, if only as [], once a user has a scope.
  # Default: all pods.
  trustedExporters:

checks:
  # Runs `barograph check` on the new files before an installation or upgrade, which fails if they are invalid.
  config: true
  # Refuses an upgrade that lowers replicas by more than one.
  replicas: true

# Rule files by name, each with the key groups.
rules: {}

# The built-in Alertmanager, which runs if config or secretName is set. All of its files are in /etc/barograph-alertmanager.
alertmanager:
  # The contents of alertmanager.yml, as a mapping or a string. The chart stores them in a Secret.
  config:
  # Templates by file name. List them under templates in alertmanager.yml, for example as '*.tmpl'.
  templates: {}
  # A Secret with further files, such as passwords. Without config, it must have the entry alertmanager.yml.
  secretName: ""

# Grafana dashboards for the web UI. The names of the files must end in .json.
dashboards:
  # Their JSON by file name, up to 1 MiB in total.
  files: {}
  # The names of ConfigMaps with more of them.
  configMaps: []

# The names of Secrets to mount at /etc/barograph-secrets/NAME, for keys such as password_file and ca_file.
secrets: []

# Receives OTLP over gRPC on port 4317 of the pods and the service.
otlpGRPC:
  enabled: false

# Opens the Pushgateway's port, 9091, on the pods and the service. Port 11013 always accepts pushes.
push:
  enabled: false

# The entries of barograph.access.users. They have hashes, not secrets; `barograph token` prints one.
users: []

backup:
  # An S3 URL, such as s3://bucket/prefix. Put further keys under config.barograph.backup.
  url: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  secretName: ""

# Your own certificates for the traffic between nodes, in place of a cluster key. Set all three values or none. After turning
# it on or off, delete all pods at once: a rolling update stops at the first pod, which cannot reach the others.
clusterTLS:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it.
  secretName: ""
  # A Secret whose entry "keys" has the gossip keys.
  gossipSecretName: ""
  # A DNS name that a certificate must have to count as a node's.
  serverName: ""

ingress:
  # The host name. Without it, there is no ingress.
  host: ""
  className: ""
  tlsSecretName: ""
  annotations: {}

# Allows only one pod to be evicted at a time.
disruptionBudget:
  enabled: true
  # By default, two unready pods block the draining of their machines. AlwaysAllow lets Kubernetes evict unready pods,
  # including those that are only catching up.
  unhealthyPodEvictionPolicy: ""

# Grants the permissions for discovery, if the configuration has kubernetes_sd_configs or scrape_config_files, or names the pod's token.
rbac:
  enabled: true

# Replaces the pod's whole security context. Default: 65532 as the user, group and fsGroup, and the runtime's seccomp profile.
# OpenShift assigns the IDs itself, so there use {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}.
podSecurityContext: {}
# Replaces the container's whole security context. Default: a read-only root, no capabilities and no privilege escalation.
securityContext: {}

# Set this to HTTPS if a --web.config.file in extraArgs enables TLS. Probes have no client certificate, so do not require one.
probeScheme: HTTP

service:
  # The type of the service for clients: ClusterIP, NodePort or LoadBalancer. Default: ClusterIP.
  type: ""

# Admits only the cluster's own pods to the ports between nodes.
networkPolicy:
  enabled: true
  # Who may connect to the other ports, as entries of a NetworkPolicy's "from". Default: everybody.
  clients: []

# PreferSameZone (PreferClose before Kubernetes 1.34) sends clients to the pods in their own zone. That saves traffic between zones,
# but can skew the load.
serviceTrafficDistribution: ""

# Labels for all objects, and for the pods alone.
commonLabels: {}
podLabels: {}

podAnnotations: {}
serviceAnnotations: {}
serviceAccountAnnotations: {}
extraArgs: []
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
priorityClassName: ""
nodeSelector: {}
affinity: {}
tolerations: []
