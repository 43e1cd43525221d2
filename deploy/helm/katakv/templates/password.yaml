{{- if and .Values.auth.existingSecret .Values.auth.password }}
  {{- fail "set auth.password or auth.existingSecret, not both" }}
{{- end }}
{{- if not .Values.auth.existingSecret }}
{{- $name := include "katakv.passwordSecret" . }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace $name | dig "data" "password" "" | b64dec -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "katakv.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # the volumes outlive the release too, and need this password
data:
  password: {{ coalesce .Values.auth.password $stored (randAlphaNum 32) | b64enc | quote }}
{{- end }}
