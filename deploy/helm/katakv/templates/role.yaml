{{- if include "katakv.apiAccess" . }}
{{- $name := include "katakv.name" . -}}
# When all running pods are deleted, they read these two objects to distinguish an update from an uninstall.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "katakv.metadata" (dict "root" .) }}
rules:
  - { verbs: [get], apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}] }
  - { verbs: [get], apiGroups: [""], resources: [namespaces] } # a Role covers only its own namespace
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "katakv.metadata" (dict "root" .) }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }} }
{{- end }}
