{{/* The Secret with the password, or empty without one. After `helm upgrade --reuse-values`, enabled may be missing. */}}
{{- define "katakv.passwordSecret" -}}
{{ if dig "enabled" true .Values.auth }}{{ .Values.auth.existingSecret | default (include "katakv.name" .) }}{{ end }}
{{- end }}

{{- define "katakv.passwordKey" -}}
{{ and .Values.auth.existingSecret .Values.auth.existingSecretPasswordKey | default "password" }}
{{- end }}

{{/* The volume with the file password. */}}
{{- define "katakv.passwordVolume" -}}
name: auth
secret:
  secretName: {{ include "katakv.passwordSecret" . | quote }}
  {{- if ne (include "katakv.passwordKey" .) "password" }}
  items: [{ key: {{ include "katakv.passwordKey" . | quote }}, path: password }]
  {{- end }}
{{- end }}

{{/*
Fails unless Helm can read Secrets. Without that, every rendering would generate another one, and replace the live one.
The argument is a list: the root context, what would be generated, and the values to set instead.
*/}}
{{- define "katakv.mayGenerate" -}}
{{- if not (lookup "v1" "Secret" (first .).Release.Namespace "") -}}
  {{- fail (printf "`helm template` and Argo CD would replace the %s at every rendering: set %s. For a running release, name the Secret that it has. To preview an installation, add --dry-run=server" (index . 1) (index . 2)) -}}
{{- end -}}
{{- end }}

{{/* The password in a live Secret, or empty. The argument is a list: namespace, name and key. */}}
{{- define "katakv.storedPassword" -}}
{{ if index . 1 }}{{ lookup "v1" "Secret" (index . 0) (index . 1) | dig "data" (index . 2) "" | b64dec }}{{ end }}
{{- end }}

{{/* What this upgrade does to the running pods' password: added, removed, changed, or empty. `helm template` cannot tell. */}}
{{- define "katakv.passwordChanges" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "katakv.name" .) -}}
  {{- $before := "" -}}
  {{- range .spec.template.spec.volumes -}}
    {{- if eq .name "auth" -}}
      {{- $key := (first (.secret.items | default list) | default dict).key | default "password" -}}
      {{- $before = include "katakv.storedPassword" (list $.Release.Namespace .secret.secretName $key) -}}
    {{- end -}}
  {{- end -}}
  {{- $after := "" -}}
  {{- with $secret := include "katakv.passwordSecret" $ -}}
    {{- $stored := include "katakv.storedPassword" (list $.Release.Namespace $secret (include "katakv.passwordKey" $)) -}}
    {{- $after = coalesce $.Values.auth.password $stored "not generated yet" -}}
  {{- end -}}
  {{- if eq $before $after }}{{ else if not $before }}added{{ else if not $after }}removed{{ else }}changed{{ end -}}
{{- end -}}
{{- end }}
