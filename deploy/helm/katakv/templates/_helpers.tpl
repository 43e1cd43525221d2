{{/* The name of the StatefulSet, and the prefix of all other names. Kubernetes appends 11 characters in a label of 63. */}}
{{- define "katakv.name" -}}
{{- $name := ternary .Release.Name (printf "%s-katakv" .Release.Name) (contains "katakv" .Release.Name) -}}
{{- $name = .Values.fullnameOverride | default $name -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) -}}
{{- fail (printf "%s must start with a letter and have at most 52 letters, digits or hyphens: choose another release name or fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/*
Selectors are immutable. This one also matches installations from the manifest of earlier releases. A name such as
redis needs a second label, or it would match the pods of another chart.
*/}}
{{- define "katakv.selector" -}}
{{- $name := include "katakv.name" . -}}
app.kubernetes.io/name: {{ $name }}{{ if not (contains "katakv" $name) }}, app.kubernetes.io/part-of: katakv{{ end }}
{{- end }}

{{/* The labels of an object. The argument is a list: the root context, then further labels from the chart or the user. */}}
{{- define "katakv.labels" -}}
{{- $root := first . -}}
{{- $labels := omit ($root.Values.commonLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/component" -}}
{{- range rest . }}{{ $labels = mergeOverwrite $labels (. | default dict) }}{{ end -}}
{{- $own := dict "app.kubernetes.io/part-of" "katakv" "app.kubernetes.io/instance" $root.Release.Name -}}
{{- mergeOverwrite $labels $own | toYaml -}}
{{- end }}

{{/* The user's labels for pods that run commands. The Services must not select those. */}}
{{- define "katakv.commandLabels" -}}
{{ omit (.Values.podLabels | default dict) "app.kubernetes.io/name" | toYaml }}
{{- end }}

{{/* The metadata of an object. The argument is a dict with root, and optionally name, labels and annotations. */}}
{{- define "katakv.metadata" -}}
metadata:
  name: {{ .name | default (include "katakv.name" .root) }}
  labels: {{- include "katakv.labels" (list .root .labels) | nindent 4 }}
  {{- with mergeOverwrite dict (.root.Values.commonAnnotations | default dict) (.annotations | default dict) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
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
{{ if and (kindIs "float64" .) (eq (floor .) .) }}{{ int64 . }}{{ else }}{{ . }}{{ end }}
{{- end }}

{{/* Fields of every pod. */}}
{{- define "katakv.pod" -}}
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with concat ((.Values.global).imagePullSecrets | default list) (.Values.image.pullSecrets | default list) }}
{{- $secrets := list }}
{{- range . }}{{ $secrets = append $secrets (ternary (dict "name" .) . (kindIs "string" .)) }}{{ end }}
imagePullSecrets: {{- uniq $secrets | toYaml | nindent 2 }}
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

{{/* The registry at the start of a repository, or empty. */}}
{{- define "katakv.registryOf" -}}
{{ regexFind "^([^/]*[.:][^/]*|localhost)/" . | trimSuffix "/" }}
{{- end }}

{{/*
Fields of every container. The argument is a list: the root context and the values of an image. A repository that names
its registry keeps it, as in releases that ignored global.imageRegistry.
*/}}
{{- define "katakv.container" -}}
{{- $root := first . -}}
{{- $image := last . -}}
{{- $reference := $image.repository -}}
{{- if not (include "katakv.registryOf" $reference) -}}
  {{- with ($root.Values.global).imageRegistry | default $image.registry -}}
    {{- $reference = printf "%s/%s" (trimSuffix "/" .) $reference -}}
  {{- end -}}
{{- else if $image.registry -}}
  {{- fail (printf "the repository %s names a registry already: remove it there, or unset the value registry" $reference) -}}
{{- end -}}
{{- if $image.digest -}}
image: "{{ $reference }}@{{ $image.digest }}"
{{- else -}}
image: "{{ $reference }}:{{ include "katakv.text" ($image.tag | default $root.Chart.AppVersion) }}"
{{- end }}
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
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
