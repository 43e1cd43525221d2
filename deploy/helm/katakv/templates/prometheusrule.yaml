{{- if (.Values.prometheusRule).enabled }}
{{- $pods := printf "(.*katakv.*|%s)-[0-9]+" (include "katakv.name" .) -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "katakv.metadata" (dict "root" . "labels" .Values.prometheusRule.labels) }}
spec: {{- .Files.Get "alerts.yaml" | replace ".*katakv.*-[0-9]+" $pods | nindent 2 }}
{{- end }}
