{{/* The bytes of a size such as 0.5Gi, 512M or 4GiB, or 0 if it is none. */}}
{{- define "katakv.bytes" -}}
{{- $text := toString . -}}
{{- $number := regexFind "^[0-9.]+([eE][+]?[0-9]+)?" $text -}}
{{- $units := dict "" 1 "k" 1e3 "m" 1e6 "g" 1e9 "t" 1e12 "ki" 1024 "mi" 1048576 "gi" 1073741824 "ti" 1099511627776 -}}
{{- trimPrefix $number $text | lower | trimSuffix "b" | get $units | float64 | mulf (float64 $number) | int64 -}}
{{- end }}

{{/* Fails for sizes with which the pods could not run. */}}
{{- define "katakv.checkSizes" -}}
{{- with $limit := include "katakv.bytes" ((.Values.resources).limits).memory | int64 -}}
  {{- if lt $limit (include "katakv.bytes" "128Mi" | int64) -}}
    {{- fail "resources.limits.memory must be at least 128Mi" -}}
  {{- end -}}
  {{- range $name, $size := dict "resources.requests" ($.Values.resources.requests).memory "nodeSettings" ($.Values.nodeSettings).memory -}}
    {{- if gt (include "katakv.bytes" $size | int64) $limit -}}
      {{- fail (printf "%s.memory exceeds resources.limits.memory" $name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- range $name := list "initialSettings" "clusterSettings" -}}
  {{- $factor := int (index $.Values $name | default dict).replicas -}}
  {{- if gt $factor (int $.Values.replicas) -}}
    {{- fail (printf "%s.replicas needs at least %d nodes: raise replicas" $name $factor) -}}
  {{- end -}}
{{- end -}}
{{- end }}
