# `helm test`: passes if the Service accepts the password and all shards are available.
apiVersion: v1
kind: Pod
{{ include "katakv.metadata" (dict "root" . "name" (printf "%s-test" (include "katakv.name" .)) "labels" (include "katakv.commandLabels" . | fromYaml) "annotations" (dict "helm.sh/hook" "test")) }}
spec: {{- include "katakv.commands" (list . (list (list "status" "status"))) | nindent 2 }}
