{{/* The environment of a node. The image sets the data directory and the four listen addresses. */}}
{{- define "katakv.env" -}}
{{- $name := include "katakv.name" . -}}
{{- $host := printf "$(NAME).%s-nodes.$(NAMESPACE).svc" $name -}}
{{- $passwordFile := and (include "katakv.passwordSecret" .) "/secrets/auth/password" -}}
{{- $settings := dict
  "advertise-peer" (printf "$(NAME).%s-nodes:7100" $name)
  "advertise-cluster" (printf "%s:7200" $host)
  "advertise-plain" (printf "%s:7300" $host)
  "advertise-http" (printf "%s:7400" $host)
  "watch-password-file" ($passwordFile | default "none")
  "shutdown-quorum-wait" (printf "%ss" (include "katakv.quorumWait" .))
  "shutdown-delay" (printf "%ds" (int .Values.shutdownDelaySeconds)) -}}
{{- with $passwordFile -}}
  {{- $_ := set $settings "initial-password-file" . -}}
{{- end -}}
{{- if include "katakv.apiAccess" . -}}
  {{- $_ := set $settings "statefulset" $name -}}
{{- end -}}
{{- if .Values.tls.enabled -}}
  {{- $_ := merge $settings (dict "tls-mode" .Values.tls.mode
    "tls-cert" "/secrets/tls/tls.crt" "tls-key" "/secrets/tls/tls.key" "tls-ca" "/secrets/tls/ca.crt") -}}
{{- end -}}
{{- if or (not .Values.tls.enabled) (eq .Values.tls.mode "prefer") (not $passwordFile) -}}
  {{- $_ := set $settings "insecure-listen" "true" -}}
{{- end -}}
{{- if include "katakv.clusterSecret" . -}}
  {{- $_ := merge $settings (dict "cluster-secret-file" "/secrets/cluster-secret/secret"
    "cluster-secret-mode" (.Values.clusterSecret.mode | default "require")) -}}
{{- end -}}
{{- if .Values.sentinel.enabled -}}
  {{- $_ := merge $settings (dict "sentinel-listen" "0.0.0.0:7500" "advertise-sentinel" (printf "%s:7500" $host)
    "sentinel-master-name" .Values.sentinel.masterName "sentinel-auth" (toString .Values.sentinel.auth)) -}}
{{- end -}}
{{- if .Values.archive.encryptionSecret -}}
  {{- $_ := set $settings "archive-key-file" "/secrets/archive/keys" -}}
{{- end -}}
{{- $initial := list -}}
{{- $initialSettings := deepCopy .Values.initialSettings -}}
{{- if .Values.shards -}}
  {{- if hasKey $initialSettings "shards" -}}
    {{- fail "set either shards or initialSettings.shards" -}}
  {{- end -}}
  {{- $_ := set $initialSettings "shards" .Values.shards -}}
{{- end -}}
{{- range $key, $value := $initialSettings -}}
  {{- $initial = append $initial (printf "%s=%s" $key (include "katakv.text" $value)) -}}
  {{- $_ := set $settings "initial-settings" (join "," $initial) -}}
{{- end -}}
{{- range $key, $value := .Values.nodeSettings -}}
  {{- if eq $key "tls-auth-clients" -}}
    {{- if and (include "katakv.mutualTLS" $) (not $.Values.tls.enabled) -}}
      {{- fail "nodeSettings.tls-auth-clients requires tls.enabled=true" -}}
    {{- end -}}
  {{- else if or (hasKey $settings $key) (regexMatch "^(peers|join|zone|data|tls-.*|.*-listen)$" $key) -}}
    {{- fail (printf "nodeSettings.%s is managed by the chart: see values.yaml" $key) -}}
  {{- end -}}
  {{- $_ := set $settings $key (include "katakv.text" $value) -}}
{{- end -}}
- name: NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: NAMESPACE
  valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
- name: KATAKV_PEERS
  valueFrom: { configMapKeyRef: { name: {{ $name }}, key: peers } }
{{- if .Values.zones.enabled }}
- name: KATAKV_ZONE # empty before Kubernetes 1.35
  valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
{{- end }}
{{- range $key, $value := $settings }}
- { name: KATAKV_{{ $key | upper | replace "-" "_" }}, value: {{ quote $value }} }
{{- end }}
{{- with $passwordFile }}
- { name: KATAKV_PASSWORD_FILE, value: {{ . }} } # for commands run by kubectl exec
{{- end }}
{{- with .Values.archive.webIdentity }}
{{- if .roleArn }}
- { name: AWS_ROLE_ARN, value: {{ quote .roleArn }} }
- { name: AWS_ROLE_SESSION_NAME, value: "$(NAME)" }
- { name: AWS_WEB_IDENTITY_TOKEN_FILE, value: /secrets/identity/token }
{{- end }}
{{- with .stsEndpoint }}
- { name: AWS_ENDPOINT_URL_STS, value: {{ quote . }} }
{{- end }}
{{- end }}
{{- with .Values.archive.instanceRole.endpoint }}
- { name: AWS_EC2_METADATA_SERVICE_ENDPOINT, value: {{ quote . }} }
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}
