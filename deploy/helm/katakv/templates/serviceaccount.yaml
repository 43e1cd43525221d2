apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "katakv.name" . }}
  labels: {{- include "katakv.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
