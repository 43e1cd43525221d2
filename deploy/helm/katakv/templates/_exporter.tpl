{{/*
The container with redis_exporter. It is a sidecar, which stops after the node: an ordinary container would stop first,
and make a pod unready that still waits for a quorum. The defaults are here because of `helm upgrade --reuse-values`.
*/}}
{{- define "katakv.exporter" -}}
{{- if semverCompare "<1.29-0" .Capabilities.KubeVersion.Version -}}
  {{- fail "metrics.enabled needs the sidecar containers of Kubernetes 1.29" -}}
{{- end -}}
{{- $password := include "katakv.storedPassword" (list .Release.Namespace .Values.auth.existingSecret (include "katakv.passwordKey" .)) -}}
{{- if and (include "katakv.passwordSecret" .) (hasSuffix "\n" $password) -}}
  {{- fail "the password in auth.existingSecret ends in a newline, which nodes ignore but redis_exporter sends: remove it" -}}
{{- end -}}
{{- $image := merge dict (.Values.metrics.image | default dict) (dict "repository" "oliver006/redis_exporter" "tag" "v1.66.0") -}}
{{- $resources := dict "requests" (dict "cpu" "10m") "limits" (dict "memory" "64Mi") -}}
{{- $files := dict -}}
{{- if .Values.tls.enabled }}{{ $_ := set $files "CA_CERT" "ca.crt" }}{{ end -}}
{{- if include "katakv.mutualTLS" . }}{{ $_ := merge $files (dict "CLIENT_CERT" "tls.crt" "CLIENT_KEY" "tls.key") }}{{ end -}}
name: metrics
{{ include "katakv.container" (list . $image) }}
restartPolicy: Always
env:
  - { name: REDIS_ADDR, value: "{{ ternary "rediss" "redis" .Values.tls.enabled }}://127.0.0.1:7300" }
  {{- with include "katakv.passwordSecret" . }}
  - name: REDIS_PASSWORD
    valueFrom: { secretKeyRef: { name: {{ quote . }}, key: {{ include "katakv.passwordKey" $ | quote }} } }
  {{- end }}
  {{- range $variable, $file := $files }}
  - { name: REDIS_EXPORTER_TLS_{{ $variable }}_FILE, value: /secrets/tls/{{ $file }} }
  {{- end }}
  {{- with .Values.metrics.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
ports:
  - { name: metrics, containerPort: 9121 }
resources: {{- .Values.metrics.resources | default $resources | toYaml | nindent 2 }}
{{- if $files }}
volumeMounts:
  - { name: tls, mountPath: /secrets/tls, readOnly: true }
{{- end }}
{{- end }}
