{{- $name := include "katakv.name" . }}
{{- $settings := deepCopy (.Values.clusterSettings | default dict) }}
{{- with .Values.archive.url }}{{ $_ := set $settings "archive" . }}{{ end }}
{{- with .Values.archive.keep }}{{ $_ := set $settings "archive-keep" . }}{{ end }}
{{- if $settings }}
{{- $access := list (printf "--addr=%s:7400" $name) "--password-file=/secrets/auth/password" }}
{{- $tls := and .Values.tls.enabled (eq .Values.tls.mode "require") }}
{{- if $tls }}{{ $access = append $access "--tls-ca=/secrets/tls/ca.crt" }}{{ end }}
{{- $mutual := and $tls (include "katakv.mutualTLS" .) }}
{{- if $mutual }}{{ $access = concat $access (list "--tls-cert=/secrets/tls/tls.crt" "--tls-key=/secrets/tls/tls.key") }}{{ end }}
{{- /* An upgrade does not wait: rebalancing can take longer than Helm's timeout. */}}
{{- $steps := ternary (list (list "wait" "status" "--wait" "--timeout=10m")) list .Release.IsInstall }}
{{- range $key, $value := $settings }}
  {{- range $i, $item := ternary $value (list $value) (kindIs "slice" $value) }}
    {{- $steps = append $steps (list (printf "%s-%d" $key $i) "set" (printf "%s=%s" $key (include "katakv.text" $item))) }}
  {{- end }}
{{- end -}}
# Applies the cluster settings. The image has no shell, so each command is a container; they run in order.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-settings
  labels: {{- include "katakv.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template:
    metadata:
      labels: {{- include "katakv.labels" . | nindent 8 }}
    spec:
      {{- include "katakv.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: Never # the Job retries with a new pod, so the logs of failures remain
      {{- range $field, $list := dict "initContainers" (initial $steps) "containers" (list (last $steps)) }}
      {{ $field }}: {{- if not $list }} []{{ end }}
        {{- range $list }}
        - name: {{ first . | quote }}
          {{- include "katakv.container" $ | nindent 10 }}
          args: {{- concat (rest .) $access | toYaml | nindent 12 }}
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 128Mi }
          volumeMounts:
            - { name: auth, mountPath: /secrets/auth, readOnly: true }
            {{- if $tls }}
            - { name: tls, mountPath: /secrets/tls, readOnly: true }
            {{- end }}
        {{- end }}
      {{- end }}
      volumes:
        - { name: auth, secret: { secretName: {{ include "katakv.passwordSecret" . | quote }} } }
        {{- if $tls }}
        - name: tls
          secret:
            secretName: {{ include "katakv.tlsSecret" . | quote }}
            {{- if not $mutual }}
            items: [{ key: ca.crt, path: ca.crt }]
            {{- end }}
        {{- end }}
{{- end }}
