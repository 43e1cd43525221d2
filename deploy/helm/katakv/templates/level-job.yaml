{{- $name := include "katakv.name" . }}
{{- $level := get (.Values.clusterSettings | default dict) "max-feature-level" | int }}
{{- $replacesImage := true }}
{{- /* An upgrade that keeps the image may be the repair of a cluster that cannot answer. `helm template` cannot tell. */}}
{{- if and $level (lookup "v1" "ConfigMap" .Release.Namespace $name) }}
  {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "template" "spec" "containers" list }}
  {{- $wanted := (include "katakv.container" (list . .Values.image) | fromYaml).image }}
  {{- $replacesImage = and $live (ne (first $live).image $wanted) }}
{{- end }}
{{- if and $level $replacesImage -}}
# The feature level rises as soon as the last pod has the new image, so its limit must be set before the rollout.
{{ include "katakv.job" (list . "level" "pre-upgrade" (list (list "limit" "set" (printf "max-feature-level=%d" $level)))) }}
{{- end }}
