{{/* The name of the StatefulSet, and the prefix of all other names. Kubernetes appends 11 characters in a label of 63. */}}
{{- define "katakv.name" -}}
{{- $name := ternary .Release.Name (printf "%s-katakv" .Release.Name) (contains "katakv" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) -}}
{{- fail (printf "%s must start with a letter and have at most 52 letters, digits or hyphens: choose another release name" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* Selectors are immutable. This one also matches installations from the manifest of earlier releases. */}}
{{- define "katakv.selector" -}}
app.kubernetes.io/name: {{ include "katakv.name" . }}
{{- end }}

{{- define "katakv.labels" -}}
app.kubernetes.io/part-of: katakv
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "katakv.passwordSecret" -}}
{{ .Values.auth.existingSecret | default (include "katakv.name" .) }}
{{- end }}

{{- define "katakv.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "katakv.name" .)) }}
{{- end }}

{{/* The Secret with the cluster secret, or empty. After `helm upgrade --reuse-values` the group may be missing. */}}
{{- define "katakv.clusterSecret" -}}
{{ get (.Values.clusterSecret | default dict) "existingSecret" }}
{{- end }}

{{/* A value as text. Helm reads numbers as floats, and would print large ones with an exponent. */}}
{{- define "katakv.text" -}}
{{ if kindIs "float64" . }}{{ int64 . }}{{ else }}{{ . }}{{ end }}
{{- end }}

{{/* Fields of every pod. */}}
{{- define "katakv.pod" -}}
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* Fields of every container. */}}
{{- define "katakv.container" -}}
image: "{{ .Values.image.repository }}:{{ include "katakv.text" (.Values.image.tag | default .Chart.AppVersion) }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The default is repeated here because `helm upgrade --reuse-values` ignores the defaults of a new chart. */}}
{{- define "katakv.quorumWait" -}}
{{ ternary .Values.quorumWaitSeconds 86400 (hasKey .Values "quorumWaitSeconds") | int }}
{{- end }}

{{/* Not empty if the nodes use the API server. */}}
{{- define "katakv.apiAccess" -}}
{{ if and (include "katakv.quorumWait" . | int) (ternary .Values.apiAccess true (hasKey .Values "apiAccess")) }}true{{ end }}
{{- end }}

{{/* Not empty if clients need certificates. It accepts the spellings of true that a node accepts. */}}
{{- define "katakv.mutualTLS" -}}
{{ get (.Values.nodeSettings | default dict) "tls-auth-clients" | toString | regexFind "^(?i:1|t|true)$" }}
{{- end }}
