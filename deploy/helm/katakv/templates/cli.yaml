{{- with (.Values.cli).memory }}
{{- $name := printf "%s-cli" (include "katakv.name" $) }}
{{- $access := include "katakv.access" $ | fromYaml -}}
# An idle pod for `kubectl exec`. In a node's pod, an import would compete with the node for its memory.
apiVersion: apps/v1
kind: Deployment
{{ include "katakv.metadata" (dict "root" $ "name" $name) }}
spec:
  selector:
    matchLabels: { katakv/cli: {{ include "katakv.name" $ }} }
  template:
    metadata:
      labels: {{- include "katakv.labels" (list $ (include "katakv.commandLabels" $ | fromYaml) (dict "katakv/cli" (include "katakv.name" $))) | nindent 8 }}
    spec: {{- include "katakv.commandPod" $ | nindent 6 }}
      containers:
        - name: cli
          {{- include "katakv.container" (list $ $.Values.image) | nindent 10 }}
          args: [recover, idle]
          env: {{- if not $access.flags }} []{{ end }}
            {{- range $flag, $value := $access.flags }}
            - { name: KATAKV_{{ $flag | upper | replace "-" "_" }}, value: {{ $value }} }
            {{- end }}
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: {{ . }} }
          volumeMounts: {{- append $access.mounts (dict "name" "data" "mountPath" "/data") | toYaml | nindent 12 }}
      volumes: {{- append $access.volumes (dict "name" "data" "emptyDir" dict) | toYaml | nindent 8 }}
{{- end }}
