apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "katakv.metadata" (dict "root" .) }}
spec:
  maxUnavailable: 1 # a shard needs two of its three replicas
  selector:
    matchLabels: { {{ include "katakv.selector" . }} }
