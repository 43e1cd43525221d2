{{- if .Values.networkPolicy.enabled -}}
# Only nodes may reach the peer port. The network plugin must enforce policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "katakv.name" . }}
  labels: {{- include "katakv.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: { {{ include "katakv.selector" . }} }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { {{ include "katakv.selector" . }} }
    - from:
        - podSelector: {} # this namespace
        {{- with .Values.networkPolicy.extraClients }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - { port: 7200 }
        - { port: 7300 }
        - { port: 7400 }
        {{- if .Values.sentinel.enabled }}
        - { port: 7500 }
        {{- end }}
{{- end }}
