{{- if and .Values.tls.existingSecret (not .Values.tls.enabled) }}
  {{- fail "tls.existingSecret requires tls.enabled=true" }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $name := include "katakv.name" . }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace (include "katakv.tlsSecret" .)).data }}
{{- if not $data }}
  {{- include "katakv.mayGenerate" (list . "certificate and its CA" "tls.existingSecret") }}
  {{- $hosts := list "localhost" }}
  {{- range concat (list $name (printf "*.%s-nodes" $name)) (.Values.service.aliases | default list) }}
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
{{- /* Clients still trust this CA after a reinstallation. */}}
{{ include "katakv.metadata" (dict "root" . "name" (include "katakv.tlsSecret" .) "annotations" (dict "helm.sh/resource-policy" "keep")) }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
