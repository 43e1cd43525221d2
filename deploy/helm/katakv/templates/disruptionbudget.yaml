apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "katakv.name" . }}
  labels: {{- include "katakv.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1 # a shard needs two of its three replicas
  selector:
    matchLabels: { {{ include "katakv.selector" . }} }
