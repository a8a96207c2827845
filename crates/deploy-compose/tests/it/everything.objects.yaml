apiVersion: v1
kind: Namespace
metadata:
  labels:
    skep.io/stack: shop
  name: shop
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  labels:
    skep.io/stack: shop
  name: shop.data
parameters:
  limit: none
provisioner: skep.io/local
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  labels:
    skep.io/stack: shop
  name: shop.backup
parameters:
  driver: local
  opt.device: ":/backup"
  opt.o: addr=10.0.0.9
  opt.type: nfs
  scope: cluster
provisioner: skep.io/docker
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    skep.io/all-ports: "true"
  labels:
    skep.io/stack: shop
  name: my-db-vip
  namespace: shop
spec:
  ports:
  - name: all
    port: 9
  publishNotReadyAddresses: true
  selector:
    name.skep.io/my-db: "true"
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    skep.io/compose-name: my_db,-my_db-,._back,_my_db_
    skep.io/networks: shop_back
    skep.io/stable-address: my-db-vip
  labels:
    skep.io/stack: shop
  name: my-db
  namespace: shop
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    name.skep.io/my-db: "true"
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    skep.io/compose-name: sql,._back
    skep.io/networks: shop_back
    skep.io/stable-address: my-db-vip
  labels:
    skep.io/stack: shop
  name: sql
  namespace: shop
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    name.skep.io/sql: "true"
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    skep.io/all-ports: balanced
  labels:
    skep.io/stack: shop
  name: web-vip
  namespace: shop
spec:
  ports:
  - name: all
    port: 9
  selector:
    name.skep.io/web: "true"
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    skep.io/compose-name: web,-web-,._back,._default,_web_
    skep.io/networks: shop_back,shop_default
    skep.io/stable-address: web-vip
  labels:
    skep.io/stack: shop
  name: web
  namespace: shop
spec:
  clusterIP: None
  selector:
    name.skep.io/web: "true"
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    skep.io/compose-volume: data
    skep.io/copy-from-image: "true"
  labels:
    skep.io/stack: shop
  name: data
  namespace: shop
spec:
  accessModes:
  - ReadWriteOnce
  resources:
    requests:
      storage: 1Gi
  storageClassName: shop.data
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  annotations:
    skep.io/compose-volume: backup
  labels:
    skep.io/stack: shop
  name: backup
  namespace: shop
spec:
  accessModes:
  - ReadWriteMany
  resources:
    requests:
      storage: 1Gi
  storageClassName: shop.backup
---
apiVersion: v1
data:
  site: hello
immutable: true
kind: ConfigMap
metadata:
  labels:
    skep.io/stack: shop
  name: site-a51dbcca09
  namespace: shop
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    skep.io/service: my-db
    skep.io/stack: shop
  name: my-db
  namespace: shop
spec:
  egress:
  - to:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          network.skep.io/shop_back: "true"
  ingress:
  - from:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          network.skep.io/shop_back: "true"
  podSelector:
    matchLabels:
      skep.io/service: my-db
      skep.io/stack: shop
  policyTypes:
  - Ingress
  - Egress
---
apiVersion: v1
kind: Service
metadata:
  labels:
    skep.io/service: web
    skep.io/stack: shop
  name: web-published
  namespace: shop
spec:
  allocateLoadBalancerNodePorts: false
  ports:
  - name: udp-53
    port: 53
    protocol: UDP
    targetPort: 53
  - name: tcp-80
    port: 80
    protocol: TCP
    targetPort: 8080
  - name: tcp-81
    port: 81
    protocol: TCP
    targetPort: 8081
  selector:
    skep.io/service: web
    skep.io/stack: shop
  type: LoadBalancer
---
apiVersion: v1
kind: Service
metadata:
  labels:
    skep.io/service: web
    skep.io/stack: shop
  name: web-node-ports
  namespace: shop
spec:
  ports:
  - name: tcp-9000
    port: 9000
    protocol: TCP
    targetPort: 9000
  selector:
    skep.io/service: web
    skep.io/stack: shop
  type: NodePort
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    skep.io/service: web
    skep.io/stack: shop
  name: web
  namespace: shop
spec:
  ingress:
  - from:
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          network.skep.io/shop_back: "true"
    - namespaceSelector: {}
      podSelector:
        matchLabels:
          network.skep.io/shop_default: "true"
  - ports:
    - port: 8080
      protocol: TCP
    - port: 8081
      protocol: TCP
    - port: 53
      protocol: UDP
    - port: 9000
      protocol: TCP
  podSelector:
    matchLabels:
      skep.io/service: web
      skep.io/stack: shop
  policyTypes:
  - Ingress
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    skep.io/service: my-db
    skep.io/stack: shop
  name: my-db
  namespace: shop
spec:
  ordinals:
    start: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      skep.io/service: my-db
      skep.io/stack: shop
  serviceName: my-db
  template:
    metadata:
      annotations:
        skep.io/container-options: "{\"my-db\":{\"imageVolumes\":\"stack\",\"restart\":{\"onFailure\":null}}}"
        skep.io/stays-with: volume data
      labels:
        name.skep.io/my-db: "true"
        name.skep.io/sql: "true"
        network.skep.io/shop_back: "true"
        skep.io/service: my-db
        skep.io/stack: shop
    spec:
      automountServiceAccountToken: false
      containers:
      - image: registry.internal/app:1
        imagePullPolicy: IfNotPresent
        name: my-db
        ports:
        - containerPort: 5432
          hostIP: "127.0.0.1"
          hostPort: 5432
          protocol: TCP
        readinessProbe:
          exec:
            command:
            - /bin/sh
            - -c
            - pg_isready
          failureThreshold: 3
          periodSeconds: 10
          timeoutSeconds: 30
        startupProbe:
          exec:
            command:
            - /bin/sh
            - -c
            - pg_isready
          failureThreshold: 2147483647
          periodSeconds: 1
          timeoutSeconds: 30
        volumeMounts:
        - mountPath: /backup
          name: persistentvolumeclaim-d4e8981bbc
        - mountPath: /data
          name: persistentvolumeclaim-48564a9e31
        - mountPath: /etc/ssl
          name: hostpath-8058eb93dd
          readOnly: true
        - mountPath: /run/secrets/password
          name: secret-6ecd9bcfdb
          readOnly: true
          subPath: content
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90
      volumes:
      - hostPath:
          path: /etc/ssl
        name: hostpath-8058eb93dd
      - name: persistentvolumeclaim-48564a9e31
        persistentVolumeClaim:
          claimName: data
      - name: persistentvolumeclaim-d4e8981bbc
        persistentVolumeClaim:
          claimName: backup
      - name: secret-6ecd9bcfdb
        secret:
          items:
          - key: password
            mode: 292
            path: content
          secretName: password
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 1
    type: RollingUpdate
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    skep.io/auto-rollback: "true"
    skep.io/max-failed-pods: 30%
    skep.io/min-healthy-time: 20s
  labels:
    skep.io/service: web
    skep.io/stack: shop
  name: web
  namespace: shop
spec:
  minReadySeconds: 5
  progressDeadlineSeconds: 620
  replicas: 4
  selector:
    matchLabels:
      skep.io/service: web
      skep.io/stack: shop
  strategy:
    rollingUpdate:
      maxSurge: 2
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        skep.io/container-options: "{\"web\":{\"imageHealth\":{\"restarts\":true},\"imageVolumes\":\"pod\",\"labels\":{\"team\":\"shop\"}}}"
        team: shop
      labels:
        name.skep.io/web: "true"
        network.skep.io/shop_back: "true"
        network.skep.io/shop_default: "true"
        skep.io/service: web
        skep.io/stack: shop
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: disk
                operator: NotIn
                values:
                - hdd
              - key: kubernetes.io/arch
                operator: In
                values:
                - amd64
      automountServiceAccountToken: false
      containers:
      - args:
        - echo $$(date) $$HOME
        command:
        - sh
        - -c
        env:
        - name: SKEP_NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: FORMAT
          value: "{{.Level}}"
        - name: NODE
          value: $(SKEP_NODE_NAME)
        image: registry.internal/app:1
        imagePullPolicy: IfNotPresent
        name: web
        ports:
        - containerPort: 53
          protocol: UDP
        - containerPort: 8080
          protocol: TCP
        - containerPort: 8081
          protocol: TCP
        - containerPort: 9000
          protocol: TCP
        resources:
          limits:
            cpu: 500m
            memory: 1536Mi
          requests:
            cpu: "0"
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          runAsGroup: 0
          runAsUser: 1000
        volumeMounts:
        - mountPath: /site
          name: configmap-ee7b3f806c
          readOnly: true
          subPath: content
        - mountPath: /tmp
          name: emptydir-d869986e81
      enableServiceLinks: false
      hostAliases:
      - hostnames:
        - mail
        - smtp
        ip: "10.0.0.5"
      schedulingGates:
      - name: healthy.skep.io/my-db
      terminationGracePeriodSeconds: 90
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            skep.io/service: web
            skep.io/stack: shop
        maxSkew: 1
        topologyKey: zone
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            skep.io/service: web
            skep.io/stack: shop
        maxSkew: 2
        minDomains: 2147483647
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: DoNotSchedule
      volumes:
      - configMap:
          items:
          - key: site
            mode: 288
            path: content
          name: site-a51dbcca09
        name: configmap-ee7b3f806c
      - emptyDir:
          medium: Memory
          sizeLimit: 16Mi
        name: emptydir-d869986e81
