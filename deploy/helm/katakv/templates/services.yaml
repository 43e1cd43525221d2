# Gives each pod a DNS name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "katakv.name" . }}-nodes
  labels: {{- include "katakv.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other to become ready
  selector: { {{ include "katakv.selector" . }} }
  ports:
    - { name: peer, port: 7100 }
    - { name: cluster, port: 7200 }
    - { name: plain, port: 7300 }
    - { name: http, port: 7400 }
    {{- if .Values.sentinel.enabled }}
    - { name: sentinel, port: 7500 }
    {{- end }}
---
# For clients: every ready node serves every key.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "katakv.name" . }}
  labels: {{- include "katakv.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: { {{ include "katakv.selector" . }} }
  ports:
    - { name: redis, port: 6379, targetPort: plain }
    - { name: cluster, port: 7200, targetPort: cluster }
    - { name: http, port: 7400, targetPort: http }
    {{- if .Values.sentinel.enabled }}
    - { name: sentinel, port: 26379, targetPort: sentinel }
    {{- end }}
