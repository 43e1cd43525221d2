{{- if .Values.networkPolicy.enabled -}}
# Only nodes may reach the peer port. The network plugin must enforce policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "katakv.metadata" (dict "root" .) }}
spec:
  podSelector:
    matchLabels: { {{ include "katakv.selector" . }} }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { {{ include "katakv.selector" . }} }
    {{- if .Values.networkPolicy.allowExternal }}
    - from: [] # all sources
    {{- else }}
    - from:
        - podSelector: {} # this namespace
        {{- with .Values.networkPolicy.extraClients }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    {{- end }}
      ports:
        - { port: 7200 }
        - { port: 7300 }
        - { port: 7400 }
        {{- if .Values.sentinel.enabled }}
        - { port: 7500 }
        {{- end }}
        {{- if (.Values.metrics).enabled }}
        - { port: 9121 }
        {{- end }}
{{- end }}
