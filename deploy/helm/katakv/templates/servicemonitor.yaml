{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "katakv.name" . }}
{{- $secret := .Values.serviceMonitor.existingSecret -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- include "katakv.labels" . | fromYaml | merge dict (.Values.serviceMonitor.labels | default dict) | toYaml | nindent 4 }}
spec:
  jobLabel: app.kubernetes.io/part-of # the alert rules and the dashboard expect job="katakv"
  selector:
    matchLabels: {{- include "katakv.labels" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      basicAuth:
        username: { name: {{ $secret | default (printf "%s-metrics" $name) | quote }}, key: username }
        password: { name: {{ $secret | default (include "katakv.passwordSecret" .) | quote }}, key: password }
      scheme: {{ ternary "https" "http" .Values.tls.enabled }}
      {{- if .Values.tls.enabled }}
      tlsConfig:
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        ca:
          secret: { name: {{ include "katakv.tlsSecret" . | quote }}, key: ca.crt }
        {{- if include "katakv.mutualTLS" . }}
        {{- $client := .Values.serviceMonitor.tlsSecret | default (include "katakv.tlsSecret" .) | quote }}
        cert:
          secret: { name: {{ $client }}, key: tls.crt }
        keySecret: { name: {{ $client }}, key: tls.key }
        {{- end }}
      {{- end }}
{{- if not $secret }}
---
# A ServiceMonitor reads even the user name from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-metrics
  labels: {{- include "katakv.labels" . | nindent 4 }}
data:
  username: {{ b64enc "default" }}
{{- end }}
{{- end }}
