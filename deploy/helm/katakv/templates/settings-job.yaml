{{- $settings := deepCopy (.Values.clusterSettings | default dict) }}
{{- with .Values.archive.url }}{{ $_ := set $settings "archive" . }}{{ end }}
{{- with .Values.archive.keep }}{{ $_ := set $settings "archive-keep" . }}{{ end }}
{{- $steps := list }}
{{- /* An upgrade does not wait: rebalancing can take longer than Helm's timeout. */}}
{{- if and $settings .Release.IsInstall }}
  {{- $steps = append $steps (list "wait" "status" "--wait" "--timeout=10m") }}
{{- end }}
{{- if include "katakv.passwordChanges" . }}
  {{- $steps = append $steps (list "password" "status") }}
{{- end }}
{{- range $key, $value := $settings }}
  {{- range $i, $item := ternary $value (list $value) (kindIs "slice" $value) }}
    {{- $steps = append $steps (list (printf "%s-%d" $key $i) "set" (printf "%s=%s" $key (include "katakv.text" $item))) }}
  {{- end }}
{{- end }}
{{- if $steps }}
{{- $hook := dict "helm.sh/hook" "post-install,post-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}
# Applies the cluster settings, and keeps an upgrade from succeeding before a new password works.
apiVersion: batch/v1
kind: Job
{{ include "katakv.metadata" (dict "root" . "name" (printf "%s-settings" (include "katakv.name" .)) "annotations" $hook) }}
spec:
  template:
    metadata:
      labels: {{- include "katakv.labels" (list .) | nindent 8 }}
    spec: {{- include "katakv.commands" (list . $steps) | nindent 6 }}
{{- end }}
