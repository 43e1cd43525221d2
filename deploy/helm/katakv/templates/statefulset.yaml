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
{{- $secrets := dict "auth" (include "katakv.passwordSecret" .) }}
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
{{- /* These two checks see nothing in a rollback or in `helm template`. The pods and scaleDownPolicy cover those. */}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $running := dig "spec" "replicas" 0 $live | int }}
{{- $serving := dig "status" "readyReplicas" 0 $live | int }}
{{- if and $quorumWait $serving (lt $serving $running) (not (contains "KATAKV_SHUTDOWN_QUORUM_WAIT" (toJson $live.spec))) }}
  {{- fail "a pod is not ready, and the running pods do not wait for a quorum before they stop: repair it first, or accept an outage with quorumWaitSeconds=0" }}
{{- end }}
{{- if gt (sub $running .Values.replicas) 1 }}
  {{- fail (printf "going from %v to %v replicas at once can lose a quorum: drain and remove one node at a time" $running .Values.replicas) }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "katakv.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # no node becomes ready without the others
  minReadySeconds: 5
  selector:
    matchLabels: { {{ $selector }} }
  template:
    metadata:
      labels: {{- include "katakv.labels" . | nindent 8 }}
        {{ $selector }}
        {{- with omit (.Values.podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/part-of" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "katakv.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ include "katakv.apiAccess" . | default "false" }}
      {{- if .Values.sentinel.enabled }}
      shareProcessNamespace: true # the Sentinel watchdog cannot kill process 1
      {{- end }}
      # Updates and scale-downs ignore the disruption budget, so a deleted pod keeps running while a quorum needs it.
      terminationGracePeriodSeconds: {{ add $stopSeconds $quorumWait }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { {{ $selector }} } }
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { {{ $selector }} } }
          {{- end }}
      {{- if .Values.zones.enabled }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zones.whenUnsatisfiable }}
          labelSelector: { matchLabels: { {{ $selector }} } }
      {{- end }}
      containers:
        - name: katakv
          {{- include "katakv.container" . | nindent 10 }}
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
