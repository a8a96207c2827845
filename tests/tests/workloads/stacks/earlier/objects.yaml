apiVersion: v1
kind: Namespace
metadata:
  labels:
    skep.io/stack: earlier
  name: earlier
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  labels:
    skep.io/stack: earlier
  name: earlier.rows
parameters:
  limit: none
provisioner: skep.io/local
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    skep.io/compose-name: db
  labels:
    skep.io/stack: earlier
  name: db
  namespace: earlier
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    name.skep.io/db: "true"
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    skep.io/compose-name: seed
  labels:
    skep.io/stack: earlier
  name: seed
  namespace: earlier
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    name.skep.io/seed: "true"
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    skep.io/compose-name: web
  labels:
    skep.io/stack: earlier
  name: web
  namespace: earlier
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    name.skep.io/web: "true"
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    skep.io/compose-volume: rows
    skep.io/copy-from-image: "true"
  labels:
    skep.io/stack: earlier
  name: rows
  namespace: earlier
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 1Gi
  storageClassName: earlier.rows
---
apiVersion: v1
data:
  file-0: IyBvYmplY3RzLnlhbWwgaXMgd2hhdCBgc2tlcCBjb252ZXJ0IC1mIGNvbXBvc2UueWFtbCBlYXJsaWVyYCBvZiBmb3JtYXQgNiBoYXMgbWFkZSBvZiB0aGlzIGZpbGUuCngtd2ViOiAmd2ViIHtpbWFnZTogInNrZXAtdGVzdC93ZWI6djEiLCBzdG9wX2dyYWNlX3BlcmlvZDogMHN9CnZvbHVtZXM6IHtkYXRhOiB7bmFtZTogcm93c319CnNlcnZpY2VzOgogIGRiOgogICAgPDw6ICp3ZWIKICAgIHZvbHVtZXM6IFsiZGF0YTovZGF0YSIsICIuL2NvbXBvc2UueWFtbDovZXRjL2RiLnlhbWwiLCAvY2FjaGVdCiAgICBsYWJlbHM6IHtiYWNrdXA6IGRhaWx5fQogICAgaGVhbHRoY2hlY2s6IHt0ZXN0OiBbQ01ELCBzaCwgLWMsICI6Il0sIGludGVydmFsOiA1c30KICB3ZWI6CiAgICA8PDogKndlYgogICAgZW52aXJvbm1lbnQ6IHtWRVJTSU9OOiAiJHtWRVJTSU9OOi0xfSJ9CiAgICBkZXBlbmRzX29uOiB7ZGI6IHtjb25kaXRpb246IHNlcnZpY2VfaGVhbHRoeX19CiAgc2VlZDoKICAgIDw8OiAqd2ViCiAgICByZXN0YXJ0OiAibm8iCiAgICB2b2x1bWVzOiBbImRhdGE6L2RhdGEiXQogICAgZW50cnlwb2ludDogW3NoLCAtYywgImVjaG8gcm93ID4+L2RhdGEvcm93cyJdCg==
immutable: true
kind: Secret
metadata:
  labels:
    skep.io/stack: earlier
  name: db-files-09b3ee45bb
  namespace: earlier
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    skep.io/service: db
    skep.io/stack: earlier
  name: db
  namespace: earlier
spec:
  ingress:
  - from:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          network.skep.io/earlier_default: "true"
  podSelector:
    matchLabels:
      skep.io/service: db
      skep.io/stack: earlier
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    skep.io/service: seed
    skep.io/stack: earlier
  name: seed
  namespace: earlier
spec:
  ingress:
  - from:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          network.skep.io/earlier_default: "true"
  podSelector:
    matchLabels:
      skep.io/service: seed
      skep.io/stack: earlier
  policyTypes:
  - Ingress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    skep.io/service: web
    skep.io/stack: earlier
  name: web
  namespace: earlier
spec:
  ingress:
  - from:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          network.skep.io/earlier_default: "true"
  podSelector:
    matchLabels:
      skep.io/service: web
      skep.io/stack: earlier
  policyTypes:
  - Ingress
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    skep.io/service: db
    skep.io/stack: earlier
  name: db
  namespace: earlier
spec:
  ordinals:
    start: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      skep.io/service: db
      skep.io/stack: earlier
  serviceName: db
  template:
    metadata:
      annotations:
        backup: daily
      labels:
        name.skep.io/db: "true"
        network.skep.io/earlier_default: "true"
        skep.io/service: db
        skep.io/stack: earlier
    spec:
      containers:
      - image: skep-test/web:v1
        imagePullPolicy: IfNotPresent
        livenessProbe:
          exec:
            command:
            - sh
            - -c
            - ":"
          failureThreshold: 3
          periodSeconds: 5
          timeoutSeconds: 30
        name: db
        startupProbe:
          exec:
            command:
            - sh
            - -c
            - ":"
          failureThreshold: 16
          periodSeconds: 1
          timeoutSeconds: 30
        volumeMounts:
        - mountPath: /data
          name: persistentvolumeclaim-040209805c
        - mountPath: /etc/db.yaml
          name: secret-91f03fea3e
          readOnly: true
          subPath: content
      enableServiceLinks: false
      terminationGracePeriodSeconds: 0
      volumes:
      - name: persistentvolumeclaim-040209805c
        persistentVolumeClaim:
          claimName: rows
      - name: secret-91f03fea3e
        secret:
          items:
          - key: file-0
            mode: 292
            path: content
          secretName: db-files-09b3ee45bb
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 1
    type: RollingUpdate
---
apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    skep.io/runs-once: "true"
    skep.io/spec-hash: d75e4dd582
  labels:
    skep.io/service: seed
    skep.io/stack: earlier
  name: seed
  namespace: earlier
spec:
  backoffLimit: 0
  completions: 1
  parallelism: 1
  template:
    metadata:
      labels:
        name.skep.io/seed: "true"
        network.skep.io/earlier_default: "true"
        skep.io/service: seed
        skep.io/stack: earlier
    spec:
      containers:
      - command:
        - sh
        - -c
        - echo row >>/data/rows
        image: skep-test/web:v1
        imagePullPolicy: IfNotPresent
        name: seed
        volumeMounts:
        - mountPath: /data
          name: persistentvolumeclaim-040209805c
      enableServiceLinks: false
      restartPolicy: Never
      terminationGracePeriodSeconds: 0
      volumes:
      - name: persistentvolumeclaim-040209805c
        persistentVolumeClaim:
          claimName: rows
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    skep.io/service: web
    skep.io/stack: earlier
  name: web
  namespace: earlier
spec:
  selector:
    matchLabels:
      skep.io/service: web
      skep.io/stack: earlier
  strategy:
    type: Recreate
  template:
    metadata:
      labels:
        name.skep.io/web: "true"
        network.skep.io/earlier_default: "true"
        skep.io/service: web
        skep.io/stack: earlier
    spec:
      containers:
      - env:
        - name: VERSION
          value: "1"
        image: skep-test/web:v1
        imagePullPolicy: IfNotPresent
        name: web
      enableServiceLinks: false
      schedulingGates:
      - name: healthy.skep.io/db
      terminationGracePeriodSeconds: 0
