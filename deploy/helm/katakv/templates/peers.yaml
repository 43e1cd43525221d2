{{- $name := include "katakv.name" . }}
{{- $peers := list }}
{{- range until (int .Values.replicas) }}
  {{- $peers = append $peers (printf "%s-%d.%s-nodes:7100" $name . $name) }}
{{- end -}}
# The peer list is outside the pod template, so scaling restarts no pod. Each container reads it when it starts.
apiVersion: v1
kind: ConfigMap
{{ include "katakv.metadata" (dict "root" .) }}
data:
  peers: {{ join "," $peers | quote }}
