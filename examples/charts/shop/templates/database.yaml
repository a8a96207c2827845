{{- $name := printf "%s-database" .Release.Name }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
data:
  # Generated at the first installation, and kept by upgrades.
  password: {{ dig "data" "password" (randAlphaNum 24 | b64enc) $secret | quote }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  clusterIP: None
  selector: { app: {{ $name }} }
  ports:
  - { name: redis, port: 6379 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  serviceName: {{ $name }}
  selector:
    matchLabels: { app: {{ $name }} }
  template:
    metadata:
      labels: { app: {{ $name }} }
    spec:
      containers:
      - name: redis
        image: {{ .Values.database.image | quote }}
        command: [redis-server, --dir, /data, --appendonly, "yes", --requirepass, $(REDISCLI_AUTH)]
        env:
        - name: REDISCLI_AUTH
          {{- include "shop.password" . | nindent 10 }}
        readinessProbe:
          tcpSocket: { port: 6379 }
          periodSeconds: 1
        volumeMounts:
        - { name: data, mountPath: /data }
  volumeClaimTemplates:
  - metadata: { name: data }
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: { storage: {{ .Values.database.size }} }
