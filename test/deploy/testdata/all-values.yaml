# Enables every optional part of the chart. It is only rendered, never run.
image: { repository: registry.example/katakv, tag: 20260101, pullSecrets: [{ name: registry }] }
replicas: 5
auth: { existingSecret: password }
tls: { enabled: true, existingSecret: certificate }
zones: { whenUnsatisfiable: DoNotSchedule }
antiAffinity: preferred
resources: { limits: { memory: 8Gi } }
storage: { size: 1Ti, className: fast }
sentinel: { enabled: true, masterName: shop, auth: true }
archive:
  url: s3://bucket/prefix?endpoint=http://127.0.0.1:1&every=10s
  keep: 30d
  credentialsSecret: s3
  encryptionSecret: archive
  webIdentity: { roleArn: "arn:aws:iam::111111111111:role/katakv", stsEndpoint: "http://127.0.0.1:1" }
  instanceRole: { endpoint: "http://127.0.0.1:1" }
serviceMonitor: { enabled: true, labels: { release: prometheus }, existingSecret: metrics }
networkPolicy: { extraClients: [{ namespaceSelector: { matchLabels: { team: shop } } }] }
serviceAccount: { annotations: { a: b } }
nodeSettings: { log-format: json, copy-rate: 100000000 }
initialSettings: { shards: 24, strong-reads: read-index }
clusterSettings: { feed: true, max-bytes: ["1:1GiB", "2:4GiB"], split-bytes: 8000000000 }
service: { type: NodePort, annotations: { a: b }, aliases: [shop-redis-master] }
metrics: { enabled: true, resources: { limits: { memory: 32Mi } }, extraEnv: [{ name: A, value: b }] }
prometheusRule: { enabled: true, labels: { release: prometheus } }
global: { imagePullSecrets: [mirror, registry] }
commonLabels: { team: shop, app.kubernetes.io/name: db-katakv, app.kubernetes.io/component: nodes }
commonAnnotations: { owner: shop }
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{ matchExpressions: [{ key: disk, operator: Exists }] }]
podLabels: { a: b, app.kubernetes.io/name: ignored }
cli: { memory: 1Gi }
podAnnotations: { a: b }
nodeSelector: { disk: ssd }
tolerations: [{ key: database, operator: Exists }]
priorityClassName: system-cluster-critical
extraEnv: [{ name: AWS_REGION, value: eu-west-1 }]
extraVolumes: [{ name: scratch, emptyDir: {} }]
extraVolumeMounts: [{ name: scratch, mountPath: /scratch }]
