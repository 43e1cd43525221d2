{{/*
The spec of a pod that runs commands against the cluster. The image has no shell, so each command is a container; they
run in order. The argument is a list: the root context and the commands, each a list of a name and arguments.
*/}}
{{- define "katakv.commands" -}}
{{- $root := first . -}}
{{- $steps := last . -}}
{{- $access := list (printf "--addr=%s:7400" (include "katakv.name" $root)) -}}
{{- $volumes := list -}}
{{- if include "katakv.passwordSecret" $root -}}
  {{- $access = append $access "--password-file=/secrets/auth/password" -}}
  {{- $volumes = append $volumes (include "katakv.passwordVolume" $root | fromYaml) -}}
{{- end -}}
{{- if and $root.Values.tls.enabled (eq $root.Values.tls.mode "require") -}}
  {{- $access = append $access "--tls-ca=/secrets/tls/ca.crt" -}}
  {{- $secret := dict "secretName" (include "katakv.tlsSecret" $root) -}}
  {{- if include "katakv.mutualTLS" $root -}}
    {{- $access = concat $access (list "--tls-cert=/secrets/tls/tls.crt" "--tls-key=/secrets/tls/tls.key") -}}
  {{- else -}}
    {{- $_ := set $secret "items" (list (dict "key" "ca.crt" "path" "ca.crt")) -}}
  {{- end -}}
  {{- $volumes = append $volumes (dict "name" "tls" "secret" $secret) -}}
{{- end -}}
{{ include "katakv.pod" $root }}
{{- with ($root.Values.affinity).nodeAffinity }}
affinity:
  nodeAffinity: {{- toYaml . | nindent 4 }}
{{- end }}
automountServiceAccountToken: false
restartPolicy: Never # a Job retries with a new pod, so the logs of failures remain
{{- range $field, $list := dict "initContainers" (initial $steps) "containers" (list (last $steps)) }}
{{ $field }}: {{- if not $list }} []{{ end }}
  {{- range $list }}
  - name: {{ first . | quote }}
    {{- include "katakv.container" (list $root $root.Values.image) | nindent 4 }}
    args: {{- concat (rest .) $access | toYaml | nindent 6 }}
    resources:
      requests: { cpu: 50m, memory: 128Mi }
      limits: { memory: 128Mi }
    volumeMounts: {{- if not $volumes }} []{{ end }}
      {{- range $volumes }}
      - { name: {{ .name }}, mountPath: /secrets/{{ .name }}, readOnly: true }
      {{- end }}
  {{- end }}
{{- end }}
volumes: {{- toYaml $volumes | nindent 2 }}
{{- end }}
