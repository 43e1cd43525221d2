{{- if and .Values.tls.existingSecret (not .Values.tls.enabled) }}
  {{- fail "tls.existingSecret requires tls.enabled=true" }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $name := include "katakv.name" . }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace (include "katakv.tlsSecret" .)).data }}
{{- if not $data }}
  {{- $hosts := list "localhost" }}
  {{- range list $name (printf "*.%s-nodes" $name) }}
    {{- $qualified := printf "%s.%s" . $.Release.Namespace }}
    {{- $hosts = concat $hosts (list . $qualified (printf "%s.svc" $qualified) (printf "%s.svc.cluster.local" $qualified)) }}
  {{- end }}
  {{- $ca := genCA (printf "%s CA" $name) 3650 }}
  {{- $cert := genSignedCert $name (list "127.0.0.1") $hosts 3650 $ca }}
  {{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $cert.Cert) "tls.key" (b64enc $cert.Key) }}
{{- end -}}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "katakv.tlsSecret" . }}
  labels: {{- include "katakv.labels" . | nindent 4 }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
