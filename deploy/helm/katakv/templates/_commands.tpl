{{/* What a command needs to reach the cluster: its flags, and the volumes and mounts with their files. */}}
{{- define "katakv.access" -}}
{{- $flags := dict -}}
{{- $volumes := list -}}
{{- if include "katakv.passwordSecret" . -}}
  {{- $_ := set $flags "password-file" "/secrets/auth/password" -}}
  {{- $volumes = append $volumes (include "katakv.passwordVolume" . | fromYaml) -}}
{{- end -}}
{{- if and .Values.tls.enabled (eq .Values.tls.mode "require") -}}
  {{- $_ := set $flags "tls-ca" "/secrets/tls/ca.crt" -}}
  {{- $secret := dict "secretName" (include "katakv.tlsSecret" .) -}}
  {{- if include "katakv.mutualTLS" . -}}
    {{- $_ := merge $flags (dict "tls-cert" "/secrets/tls/tls.crt" "tls-key" "/secrets/tls/tls.key") -}}
  {{- else -}}
    {{- $_ := set $secret "items" (list (dict "key" "ca.crt" "path" "ca.crt")) -}}
  {{- end -}}
  {{- $volumes = append $volumes (dict "name" "tls" "secret" $secret) -}}
{{- end -}}
{{- $mounts := list -}}
{{- range $volumes -}}
  {{- $mounts = append $mounts (dict "name" .name "mountPath" (printf "/secrets/%s" .name) "readOnly" true) -}}
{{- end -}}
{{- dict "flags" $flags "volumes" $volumes "mounts" $mounts | toYaml -}}
{{- end }}

{{/* Fields of every pod that runs commands and no node. */}}
{{- define "katakv.commandPod" -}}
{{ include "katakv.pod" . }}
{{- with (.Values.affinity).nodeAffinity }}
affinity:
  nodeAffinity: {{- toYaml . | nindent 4 }}
{{- end }}
automountServiceAccountToken: false
{{- end }}

{{/*
The spec of a pod that runs commands against the cluster. The image has no shell, so each command is a container; they
run in order. The argument is a list: the root context and the commands, each a list of a name and arguments.
*/}}
{{- define "katakv.commands" -}}
{{- $root := first . -}}
{{- $steps := last . -}}
{{- $access := include "katakv.access" $root | fromYaml -}}
{{- $flags := list (printf "--addr=%s:7400" (include "katakv.name" $root)) -}}
{{- range $flag, $value := $access.flags -}}
  {{- $flags = append $flags (printf "--%s=%s" $flag $value) -}}
{{- end -}}
{{ include "katakv.commandPod" $root }}
restartPolicy: Never # a Job retries with a new pod, so the logs of failures remain
{{- range $field, $list := dict "initContainers" (initial $steps) "containers" (list (last $steps)) }}
{{ $field }}: {{- if not $list }} []{{ end }}
  {{- range $list }}
  - name: {{ first . | quote }}
    {{- include "katakv.container" (list $root $root.Values.image) | nindent 4 }}
    args: {{- concat (rest .) $flags | toYaml | nindent 6 }}
    resources:
      requests: { cpu: 50m, memory: 128Mi }
      limits: { memory: 128Mi }
    volumeMounts: {{- toYaml $access.mounts | nindent 6 }}
  {{- end }}
{{- end }}
volumes: {{- toYaml $access.volumes | nindent 2 }}
{{- end }}

{{/* A Job that Helm runs as a hook. The argument is a list: the root context, its name's suffix, its hooks and its commands. */}}
{{- define "katakv.job" -}}
{{- $root := first . -}}
{{- $hook := dict "helm.sh/hook" (index . 2) "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}
apiVersion: batch/v1
kind: Job
{{ include "katakv.metadata" (dict "root" $root "name" (printf "%s-%s" (include "katakv.name" $root) (index . 1)) "annotations" $hook) }}
spec:
  template:
    metadata:
      labels: {{- include "katakv.labels" (list $root (include "katakv.commandLabels" $root | fromYaml)) | nindent 8 }}
    spec: {{- include "katakv.commands" (list $root (last .)) | nindent 6 }}
{{- end }}
