{{- if .Values.scaleDownPolicy }}
{{- $name := include "katakv.name" . }}
{{- $policy := printf "%s.%s.scale-down" $name .Release.Namespace -}}
# Rejects a scale-down, by any tool, unless an annotation on the live object allows it. It also covers the peer list,
# which is applied first: a pod that is missing there could not restart. Scaling to zero removes no member.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
{{ include "katakv.metadata" (dict "root" . "name" $policy) }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ quote .Release.Namespace }} }
    resourceRules:
      - apiGroups: ["", apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [configmaps, statefulsets, statefulsets/scale]
        resourceNames: [{{ $name }}]
  variables:
    {{- range $variable, $object := dict "before" "dyn(oldObject)" "after" "dyn(object)" }}
    - name: {{ $variable }}
      expression: "has({{ $object }}.data) ? size({{ $object }}.data.peers.split(',')) : {{ $object }}.?spec.?replicas.orValue(0)"
    {{- end }}
  validations:
    - expression: >-
        variables.after >= variables.before || variables.after == 0 ||
        oldObject.metadata.?annotations[?'katakv/drained-to'].orValue('') == string(variables.after)
      messageExpression: >-
        'scaling down needs drained nodes: run katakv drain, then kubectl annotate --overwrite
        statefulset/{{ $name }} configmap/{{ $name }} katakv/drained-to=' + string(variables.after) +
        ', then lower the Helm value replicas'
    - expression: >-
        variables.after <= variables.before || !oldObject.metadata.?annotations[?'katakv/drained-to'].hasValue()
      message: >-
        an annotation would allow undoing this scale-up: run kubectl annotate
        statefulset/{{ $name }} configmap/{{ $name }} katakv/drained-to-
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
{{ include "katakv.metadata" (dict "root" . "name" $policy) }}
spec:
  policyName: {{ $policy }}
  validationActions: [Deny]
{{- end }}
