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
{{- if $steps -}}
# Applies the cluster settings, and keeps an upgrade from succeeding before a new password works.
{{ include "katakv.job" (list . "settings" "post-install,post-upgrade" $steps) }}
{{- end }}
