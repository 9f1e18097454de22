image:
  # Required: the repository to which you have pushed the image.
  repository: ""
  # Default: the version of the chart.
  tag: ""
  pullSecrets: []

# At least 3. Drain a node before you lower this, which needs adminAPI.
replicas: 3

# Keeps one replica of the data in each availability zone. It needs Kubernetes 1.35, which gives pods the label of their zone.
zones:
  enabled: false

persistence:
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

# Enables the commands that change the cluster, such as `barograph cluster drain`. Without users, every client may run them.
adminAPI: false

# The configuration file, in the format of prometheus.yml. Changes take effect without a restart.
config:
  global:
    scrape_interval: 15s

# Rule files by name, each with the key groups.
rules: {}

# The entries of barograph.access.users. They have hashes, not secrets; `barograph token` prints one.
users: []

backup:
  # An S3 URL, such as s3://bucket/prefix. Put further keys under config.barograph.backup.
  url: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  secretName: ""

# Encrypts the traffic between nodes. Set both names or neither. After turning it on or off, delete all pods at once:
# a rolling update stops at the first pod, which cannot reach the others.
clusterTLS:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it.
  secretName: ""
  # A Secret whose entry "keys" has the gossip keys.
  gossipSecretName: ""

ingress:
  # The host name. Without it, there is no ingress.
  host: ""
  className: ""
  tlsSecretName: ""
  annotations: {}

# Allows only one pod to be evicted at a time.
disruptionBudget:
  enabled: true

# Grants the permissions that kubernetes_sd_configs needs.
rbac:
  enabled: true

serviceAccountAnnotations: {}
extraArgs: []
nodeSelector: {}
tolerations: []
