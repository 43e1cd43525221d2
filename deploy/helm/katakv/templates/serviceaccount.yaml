apiVersion: v1
kind: ServiceAccount
{{ include "katakv.metadata" (dict "root" . "annotations" .Values.serviceAccount.annotations) }}
