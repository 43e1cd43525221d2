{{- if and .Values.auth.existingSecret .Values.auth.password }}
  {{- fail "set auth.password or auth.existingSecret, not both" }}
{{- end }}
{{- $name := include "katakv.passwordSecret" . }}
{{- if and $name (not .Values.auth.existingSecret) }}
{{- $stored := include "katakv.storedPassword" (list .Release.Namespace $name "password") }}
{{- if not (or .Values.auth.password $stored) }}
  {{- include "katakv.mayGenerate" (list . "password" "auth.existingSecret or auth.password") }}
{{- end -}}
apiVersion: v1
kind: Secret
{{- /* The volumes outlive the release too, and need this password. */}}
{{ include "katakv.metadata" (dict "root" . "annotations" (dict "helm.sh/resource-policy" "keep")) }}
data:
  password: {{ coalesce .Values.auth.password $stored (randAlphaNum 32) | b64enc | quote }}
{{- end }}
