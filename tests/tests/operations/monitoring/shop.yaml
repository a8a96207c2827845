# `web` serves metrics, fills 32 MiB of memory, 4 MiB of its layer and 8 MiB of a volume, and has a container that spins at its
# CPU limit. `client` declares no port.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 64Mi } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata:
      labels: { app: web }
      annotations: { prometheus.io/scrape: "true", prometheus.io/path: /stats }
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{ name: data, persistentVolumeClaim: { claimName: data } }]
      containers:
        - name: main
          image: skep-test/web:v1
          command:
            - sh
            - -c
            - |
              dd if=/dev/zero of=/dev/shm/ballast bs=1M count=32
              dd if=/dev/zero of=/ballast bs=1M count=4
              dd if=/dev/zero of=/data/ballast bs=1M count=8 conv=fsync
              echo shop_orders 42 >/www/stats
              exec /start
          ports: [{ containerPort: 8080 }]
          readinessProbe: { httpGet: { path: /ready, port: 8080 }, periodSeconds: 1, timeoutSeconds: 10 }
          volumeMounts: [{ name: data, mountPath: /data }]
          resources: { limits: { memory: 128Mi } }
        - name: spin
          image: skep-test/sleeper:1
          command: [sh, -c, "while :; do :; done"]
          resources: { limits: { cpu: 50m } }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  selector: { app: web }
  ports: [{ port: 80, targetPort: 8080 }]
---
apiVersion: v1
kind: Pod
metadata: { name: client }
spec:
  terminationGracePeriodSeconds: 1
  containers: [{ name: main, image: "skep-test/sleeper:1" }]
