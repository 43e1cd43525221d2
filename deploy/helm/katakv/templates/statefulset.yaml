{{- $name := include "katakv.name" . }}
{{- $selector := include "katakv.selector" . }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.tls.enabled }}
{{- $alive := printf "httpGet: { path: /healthz, port: http, scheme: %s }" $scheme }}
{{- $ready := printf "httpGet: { path: /readyz, port: http, scheme: %s }" $scheme }}
{{- if include "katakv.mutualTLS" . }}
  {{- /* The kubelet has no client certificate. The command takes the node's from the environment. */}}
  {{- $alive = "exec: { command: [katakv, health, --password-file=] }" }}
  {{- $ready = "exec: { command: [katakv, health, --password-file=, --ready] }" }}
{{- end }}
{{- $stopSeconds := add .Values.shutdownDelaySeconds 70 }}
{{- $quorumWait := include "katakv.quorumWait" . | int }}
{{- $secrets := dict }}
{{- if .Values.tls.enabled }}
  {{- $_ := set $secrets "tls" (include "katakv.tlsSecret" .) }}
{{- end }}
{{- with include "katakv.clusterSecret" . }}
  {{- $_ := set $secrets "cluster-secret" . }}
{{- end }}
{{- with .Values.archive.encryptionSecret }}
  {{- $_ := set $secrets "archive" . }}
{{- end }}
{{- include "katakv.checkSizes" . }}
{{- if and (hasPrefix "/" .Values.archive.url) (not .Values.extraVolumeMounts) }}
  {{- fail "archive.url is a directory: mount a shared volume there with extraVolumes and extraVolumeMounts" }}
{{- end }}
{{- /* This check sees nothing in a rollback or in `helm template`. scaleDownPolicy covers those. */}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $running := dig "spec" "replicas" 0 $live | int }}
{{- if gt (sub $running .Values.replicas) 1 }}
  {{- fail (printf "going from %v to %v replicas at once can lose a quorum: drain and remove one node at a time" $running .Values.replicas) }}
{{- end }}
{{- $annotations := dict "katakv/if-pending" "each pod needs its own host, and a local volume ties it to one that a surplus pod may have taken: see Pending pods in the Kubernetes guide" }}
{{- if (.Values.metrics).enabled }}
  {{- $_ := merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9121") }}
{{- end }}
{{- /* Restarted pods see a new password at once. A checksum in place of the revision would help to guess it. */}}
{{- if include "katakv.passwordChanges" . }}
  {{- if and (eq (include "katakv.passwordChanges" .) "removed") (gt $running 1) }}
    {{- fail "pods that have started with a password refuse all clients once it is removed: uninstall, and install with auth.enabled=false. The volumes keep the data" }}
  {{- end }}
  {{- $_ := set $annotations "katakv/password-revision" (toString .Release.Revision) }}
{{- else }}
  {{- $_ := merge $annotations (pick (dig "spec" "template" "metadata" "annotations" dict $live) "katakv/password-revision") }}
{{- end }}
{{- $term := printf "{ topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { %s } } }" $selector | fromYaml }}
{{- $antiAffinity := dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term) }}
{{- if eq .Values.antiAffinity "preferred" }}
  {{- $antiAffinity = dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) }}
{{- end }}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- $_ := set $affinity "podAntiAffinity" ($affinity.podAntiAffinity | default $antiAffinity) -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "katakv.metadata" (dict "root" .) }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # no node becomes ready without the others
  minReadySeconds: 5
  selector:
    matchLabels: { {{ $selector }} }
  template:
    metadata:
      labels: {{- include "katakv.labels" (list . .Values.podLabels (dict "app.kubernetes.io/name" $name)) | nindent 8 }}
      annotations: {{- mergeOverwrite $annotations (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      {{- include "katakv.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ include "katakv.apiAccess" . | default "false" }}
      {{- if .Values.sentinel.enabled }}
      shareProcessNamespace: true # the Sentinel watchdog cannot kill process 1
      {{- end }}
      # Updates and scale-downs ignore the disruption budget, so a deleted pod keeps running while a quorum needs it.
      terminationGracePeriodSeconds: {{ add $stopSeconds $quorumWait }}
      affinity: {{- toYaml $affinity | nindent 8 }}
      {{- if .Values.zones.enabled }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
          labelSelector: { matchLabels: { {{ $selector }} } }
      {{- end }}
      {{- if (.Values.metrics).enabled }}
      initContainers:
        - {{ include "katakv.exporter" . | indent 10 | trim }}
      {{- end }}
      containers:
        - name: katakv
          {{- include "katakv.container" (list . .Values.image) | nindent 10 }}
          args: [serve]
          env: {{- include "katakv.env" . | nindent 12 }}
          {{- with .Values.archive.credentialsSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          ports:
            - { name: peer, containerPort: 7100 }
            - { name: cluster, containerPort: 7200 }
            - { name: plain, containerPort: 7300 }
            - { name: http, containerPort: 7400 }
            {{- if .Values.sentinel.enabled }}
            - { name: sentinel, containerPort: 7500 }
            {{- end }}
          startupProbe: # a node replays its log before it answers
            {{ $alive }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
            terminationGracePeriodSeconds: {{ $stopSeconds }}
          livenessProbe: # not /readyz, which depends on other nodes
            {{ $alive }}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: {{ $stopSeconds }} # a node that hangs helps no quorum
          readinessProbe:
            {{ $ready }}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- if include "katakv.passwordSecret" . }}
            - { name: auth, mountPath: /secrets/auth, readOnly: true }
            {{- end }}
            {{- range $volume, $_ := $secrets }}
            - { name: {{ $volume }}, mountPath: /secrets/{{ $volume }}, readOnly: true }
            {{- end }}
            {{- if .Values.archive.webIdentity.roleArn }}
            - { name: identity, mountPath: /secrets/identity, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- if include "katakv.passwordSecret" . }}
        - {{ include "katakv.passwordVolume" . | indent 10 | trim }}
        {{- end }}
        {{- range $volume, $secret := $secrets }}
        - { name: {{ $volume }}, secret: { secretName: {{ quote $secret }} } }
        {{- end }}
        {{- if .Values.archive.webIdentity.roleArn }}
        - name: identity
          projected:
            sources:
              - serviceAccountToken: { path: token, audience: {{ quote .Values.archive.webIdentity.audience }} }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
