# See docs/guides/kubernetes.md.

# Replaces the name of all objects. Changing it later creates a new, empty cluster.
fullnameOverride: ""
# For all objects except the volume claims. Pods get the labels too.
commonLabels: {}
commonAnnotations: {}

global:
  imageRegistry: "" # replaces the registry of all images, unless their repository names one
  imagePullSecrets: []

image:
  # No image is published: run `make image` and push the result to your registry.
  registry: ""
  repository: katakv
  tag: "" # empty: the version of the chart
  digest: "" # sha256:..., used instead of the tag
  pullPolicy: IfNotPresent
  pullSecrets: [] # such as [registry]

# Number of nodes; high availability needs three. Drain a node before you lower it.
replicas: 3
# Shards of a new cluster: a number, or auto for one that is split on demand. Empty: 12, or four per node.
shards: ""
# Have the API server reject an unconfirmed scale-down, also by a rollback or Argo CD. Recommended. It needs
# Kubernetes 1.30 and the cluster-wide permission to create a ValidatingAdmissionPolicy.
scaleDownPolicy: false

auth:
  # false: clients need no password.
  enabled: true
  # Password of the default user. Empty: the current one, or a random one.
  password: ""
  # A Secret with the password, used instead. `helm template` and Argo CD need one of the two.
  existingSecret: ""
  existingSecretPasswordKey: password

tls:
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt. Empty: the chart generates one, valid for ten years. `helm template` needs it.
  existingSecret: ""
  # `prefer` also accepts plaintext, while a running cluster migrates to TLS.
  mode: require

# Authenticates and encrypts the peer port, and leaves the client ports as they are.
clusterSecret:
  # A Secret whose key `secret` has the output of `openssl rand -hex 32`. Empty: no cluster secret.
  existingSecret: ""
  # `prefer` also accepts nodes without a secret, while a running cluster adopts it.
  mode: require

zones:
  # Spread pods over zones. From Kubernetes 1.35, also spread the replicas of each shard.
  enabled: true
  # DoNotSchedule makes the spread of pods mandatory.
  whenUnsatisfiable: ScheduleAnyway

# One pod per host: `required`, or `preferred` for a test cluster with fewer hosts than pods.
antiAffinity: required
# Of the pods. A podAntiAffinity here replaces the one above.
affinity: {}

resources:
  requests: { cpu: "1" } # Kubernetes uses the memory limit as the request
  limits: { memory: 1Gi } # a node uses up to three quarters of the limit, which is at least 128Mi

# `helm upgrade` alone cannot change these: the guide says how to enlarge the volumes.
storage:
  size: 20Gi
  className: "" # empty: the default class

sentinel:
  enabled: false
  masterName: mymaster
  # Require the password on the Sentinel port too. Clients may send it in either case.
  auth: false

archive:
  # s3://BUCKET/PREFIX?region=REGION, or `none` to stop archiving. Empty leaves the cluster's setting unchanged.
  url: ""
  # Retention, such as 30d.
  keep: ""
  # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ""
  # Assume this role with the token of the service account (IRSA).
  webIdentity:
    roleArn: ""
    audience: sts.amazonaws.com
    stsEndpoint: "" # empty: AWS, in the region of the archive
  # Use the role of the host. Disabled unless you set the URL of its metadata service.
  instanceRole:
    endpoint: ""
  # A Secret whose key `keys` has the encryption keys.
  encryptionSecret: ""

serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # A Secret with `username` and `password` of a user that may run INFO. Empty: the default user.
  existingSecret: ""
  # With tls-auth-clients: a Secret with the tls.crt and tls.key of Prometheus. Empty: those of the nodes.
  tlsSecret: ""

# The alert rules, for the Prometheus Operator. They cover all clusters, so enable them in one release.
prometheusRule:
  enabled: false
  labels: {}

# A redis_exporter in each pod, on port 9121, for existing Redis dashboards. It needs Kubernetes 1.29.
metrics:
  enabled: false
  image: { registry: "", repository: "", tag: "", digest: "" } # empty: oliver006/redis_exporter:v1.66.0
  resources: {} # empty: 10m of CPU and 64Mi
  extraEnv: []

cli:
  # Adds a pod with this memory limit, such as 2Gi, in which to run `katakv import` and other commands. Empty: none.
  memory: ""

networkPolicy:
  # Without a password, TLS or clusterSecret, only this policy protects the peer port.
  enabled: true
  # Admit clients from anywhere, as Bitnami's chart does. The peer port stays closed.
  allowExternal: false
  # Otherwise, the NetworkPolicy peers that may reach the client ports, besides the pods of this namespace.
  extraClients: []

# The Service for clients. Those outside Kubernetes also need networkPolicy.allowExternal or extraClients.
service:
  type: ClusterIP
  annotations: {}
  # Further Services of the type ClusterIP, under names that applications use already.
  aliases: [] # such as [shop-redis-master]

serviceAccount:
  annotations: {}

# The three groups of docs/reference/settings.md.
nodeSettings: {} # such as {log-format: json}
initialSettings: {} # used once, such as {strong-reads: read-index}
clusterSettings: {} # applied after each install and upgrade, such as {dead-after: 10m, max-bytes: ["1:1GiB", "2:4GiB"]}

# How long a stopping pod keeps serving, until Services no longer route to it.
shutdownDelaySeconds: 5
# How long a deleted pod keeps running while a quorum depends on it. A day leaves time to repair a host. 0: no wait.
quorumWaitSeconds: 86400
# Lets the pods read their StatefulSet and namespace, so that an uninstall ends that wait. It creates a Role.
apiAccess: true

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
podLabels: {} # also for the pods of Jobs and commands
podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
