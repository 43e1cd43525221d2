{{- $name := include "katakv.name" . -}}
# Gives each pod a DNS name.
apiVersion: v1
kind: Service
{{ include "katakv.metadata" (dict "root" . "name" (printf "%s-nodes" $name) "labels" (dict "app.kubernetes.io/component" "nodes")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other to become ready
  selector: { {{ include "katakv.selector" . }} }
  ports:
    - { name: peer, port: 7100 }
    - { name: cluster, port: 7200 }
    - { name: plain, port: 7300 }
    - { name: http, port: 7400 }
    {{- if .Values.sentinel.enabled }}
    - { name: sentinel, port: 7500 }
    {{- end }}
    {{- if (.Values.metrics).enabled }}
    - { name: metrics, port: 9121 }
    {{- end }}
{{- range $service := prepend (.Values.service.aliases | default list) $name | uniq }}
{{- $options := ternary $.Values.service (dict "type" "ClusterIP") (eq $service $name) }}
---
# For clients: every ready node serves every key.
apiVersion: v1
kind: Service
{{ include "katakv.metadata" (dict "root" $ "name" $service "annotations" $options.annotations) }}
spec:
  type: {{ $options.type }}
  selector: { {{ include "katakv.selector" $ }} }
  ports:
    - { name: redis, port: 6379, targetPort: plain }
    - { name: cluster, port: 7200, targetPort: cluster }
    - { name: http, port: 7400, targetPort: http }
    {{- if $.Values.sentinel.enabled }}
    - { name: sentinel, port: 26379, targetPort: sentinel }
    {{- end }}
{{- end }}
