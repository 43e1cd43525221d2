apiVersion: v1
kind: Secret
metadata: { name: shop-redis }
stringData: { redis-password: from-redis }
---
apiVersion: v1
kind: Service
metadata: { name: shop-redis-master }
spec:
  selector: { app.kubernetes.io/name: redis, app.kubernetes.io/instance: shop }
  ports: [{ name: tcp-redis, port: 6379, targetPort: redis }]
---
apiVersion: v1
kind: Service
metadata: { name: shop-redis-headless }
spec:
  clusterIP: None
  selector: { app.kubernetes.io/name: redis, app.kubernetes.io/instance: shop }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: shop-redis-master }
spec:
  serviceName: shop-redis-headless
  selector:
    matchLabels: { app.kubernetes.io/name: redis, app.kubernetes.io/instance: shop }
  template:
    metadata:
      labels: { app.kubernetes.io/name: redis, app.kubernetes.io/instance: shop }
    spec:
      securityContext: { runAsNonRoot: true, runAsUser: 1001, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: redis
          image: localhost/tools:test
          command: [redis-server, --dir, /data, --appendonly, "yes", --requirepass, from-redis]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          ports: [{ name: redis, containerPort: 6379 }]
          readinessProbe: { tcpSocket: { port: redis }, periodSeconds: 1 }
          volumeMounts: [{ name: data, mountPath: /data }]
      volumes: [{ name: data, emptyDir: {} }]
