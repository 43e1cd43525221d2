# Generated from the Helm chart by deploy/helm/manifest. See docs/guides/kubernetes.md.
# Set the image, create the Secret katakv with the key password, then: kubectl apply --server-side -f kubernetes.yaml
# To scale, change both the StatefulSet's replicas and the ConfigMap's peers.
---
# Only nodes may reach the peer port. The network plugin must enforce policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: katakv
  labels:
    app.kubernetes.io/instance: katakv
    app.kubernetes.io/part-of: katakv
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: katakv }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: katakv }
    - from:
        - podSelector: {} # this namespace
      ports:
        - { port: 7200 }
        - { port: 7300 }
        - { port: 7400 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: katakv
  labels:
    app.kubernetes.io/instance: katakv
    app.kubernetes.io/part-of: katakv
spec:
  maxUnavailable: 1 # a shard needs two of its three replicas
  selector:
    matchLabels: { app.kubernetes.io/name: katakv }
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: katakv
  labels:
    app.kubernetes.io/instance: katakv
    app.kubernetes.io/part-of: katakv
---
# The peer list is outside the pod template, so scaling restarts no pod. Each container reads it when it starts.
apiVersion: v1
kind: ConfigMap
metadata:
  name: katakv
  labels:
    app.kubernetes.io/instance: katakv
    app.kubernetes.io/part-of: katakv
data:
  peers: "katakv-0.katakv-nodes:7100,katakv-1.katakv-nodes:7100,katakv-2.katakv-nodes:7100"
---
# When all running pods are deleted, they read these two objects to distinguish an update from an uninstall.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: katakv
  labels:
    app.kubernetes.io/instance: katakv
    app.kubernetes.io/part-of: katakv
rules:
  - { verbs: [get], apiGroups: [apps], resources: [statefulsets], resourceNames: [katakv] }
  - { verbs: [get], apiGroups: [""], resources: [namespaces] } # a Role covers only its own namespace
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: katakv
  labels:
    app.kubernetes.io/instance: katakv
    app.kubernetes.io/part-of: katakv
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: katakv }
subjects:
  - { kind: ServiceAccount, name: katakv }
---
# Gives each pod a DNS name.
apiVersion: v1
kind: Service
metadata:
  name: katakv-nodes
  labels:
    app.kubernetes.io/component: nodes
    app.kubernetes.io/instance: katakv
    app.kubernetes.io/part-of: katakv
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes must find each other to become ready
  selector: { app.kubernetes.io/name: katakv }
  ports:
    - { name: peer, port: 7100 }
    - { name: cluster, port: 7200 }
    - { name: plain, port: 7300 }
    - { name: http, port: 7400 }
---
# For clients: every ready node serves every key.
apiVersion: v1
kind: Service
metadata:
  name: katakv
  labels:
    app.kubernetes.io/instance: katakv
    app.kubernetes.io/part-of: katakv
spec:
  type: ClusterIP
  selector: { app.kubernetes.io/name: katakv }
  ports:
    - { name: redis, port: 6379, targetPort: plain }
    - { name: cluster, port: 7200, targetPort: cluster }
    - { name: http, port: 7400, targetPort: http }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: katakv
  labels:
    app.kubernetes.io/instance: katakv
    app.kubernetes.io/part-of: katakv
spec:
  replicas: 3
  serviceName: katakv-nodes
  podManagementPolicy: Parallel # no node becomes ready without the others
  minReadySeconds: 5
  selector:
    matchLabels: { app.kubernetes.io/name: katakv }
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: katakv
        app.kubernetes.io/name: katakv
        app.kubernetes.io/part-of: katakv
      annotations:
        katakv/if-pending: 'each pod needs its own host, and a local volume ties it to one
          that a surplus pod may have taken: see Pending pods in the Kubernetes guide'
    spec:
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: katakv
      automountServiceAccountToken: true
      # Updates and scale-downs ignore the disruption budget, so a deleted pod keeps running while a quorum needs it.
      terminationGracePeriodSeconds: 86475
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/name: katakv
            topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: katakv } }
      containers:
        - name: katakv
          image: "katakv:0.10.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          args: [serve]
          env:
            - name: NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: KATAKV_PEERS
              valueFrom: { configMapKeyRef: { name: katakv, key: peers } }
            - name: KATAKV_ZONE # empty before Kubernetes 1.35
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - { name: KATAKV_ADVERTISE_CLUSTER, value: "$(NAME).katakv-nodes.$(NAMESPACE).svc:7200" }
            - { name: KATAKV_ADVERTISE_HTTP, value: "$(NAME).katakv-nodes.$(NAMESPACE).svc:7400" }
            - { name: KATAKV_ADVERTISE_PEER, value: "$(NAME).katakv-nodes:7100" }
            - { name: KATAKV_ADVERTISE_PLAIN, value: "$(NAME).katakv-nodes.$(NAMESPACE).svc:7300" }
            - { name: KATAKV_INITIAL_PASSWORD_FILE, value: "/secrets/auth/password" }
            - { name: KATAKV_INSECURE_LISTEN, value: "true" }
            - { name: KATAKV_SHUTDOWN_DELAY, value: "5s" }
            - { name: KATAKV_SHUTDOWN_QUORUM_WAIT, value: "86400s" }
            - { name: KATAKV_STATEFULSET, value: "katakv" }
            - { name: KATAKV_WATCH_PASSWORD_FILE, value: "/secrets/auth/password" }
            - { name: KATAKV_PASSWORD_FILE, value: /secrets/auth/password } # for commands run by kubectl exec
          ports:
            - { name: peer, containerPort: 7100 }
            - { name: cluster, containerPort: 7200 }
            - { name: plain, containerPort: 7300 }
            - { name: http, containerPort: 7400 }
          startupProbe: # a node replays its log before it answers
            httpGet: { path: /healthz, port: http, scheme: HTTP }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
            terminationGracePeriodSeconds: 75
          livenessProbe: # not /readyz, which depends on other nodes
            httpGet: { path: /healthz, port: http, scheme: HTTP }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 75 # a node that hangs helps no quorum
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTP }
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: "1"
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: auth, mountPath: /secrets/auth, readOnly: true }
      volumes:
        - name: auth
          secret:
            secretName: "katakv"
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
