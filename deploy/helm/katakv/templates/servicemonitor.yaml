{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "katakv.name" . }}
{{- $secret := .Values.serviceMonitor.existingSecret }}
{{- $asDefaultUser := and (not $secret) (include "katakv.passwordSecret" .) -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "katakv.metadata" (dict "root" . "labels" .Values.serviceMonitor.labels) }}
spec:
  jobLabel: app.kubernetes.io/part-of # the alert rules and the dashboard expect job="katakv"
  selector:
    matchLabels:
      app.kubernetes.io/part-of: katakv
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if $secret }}
      basicAuth:
        username: { name: {{ quote $secret }}, key: username }
        password: { name: {{ quote $secret }}, key: password }
      {{- else if $asDefaultUser }}
      basicAuth:
        username: { name: {{ $name }}-metrics, key: username }
        password: { name: {{ include "katakv.passwordSecret" . | quote }}, key: {{ include "katakv.passwordKey" . | quote }} }
      {{- end }}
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
    {{- if (.Values.metrics).enabled }}
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings: # the alert rules take every target of the job katakv for a node
        - { action: replace, targetLabel: job, replacement: {{ $name }}-metrics }
    {{- end }}
{{- if $asDefaultUser }}
---
# A ServiceMonitor reads even the user name from a Secret.
apiVersion: v1
kind: Secret
{{ include "katakv.metadata" (dict "root" . "name" (printf "%s-metrics" $name)) }}
data:
  username: {{ b64enc "default" }}
{{- end }}
{{- end }}
