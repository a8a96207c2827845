# The brokers find each other in the Endpoints of a Service that is not headless, and connect by the names below it.
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: broker } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: broker }
rules:
- { apiGroups: [""], resources: [endpoints, events], verbs: [get, create] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: broker }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: broker }
subjects: [{ kind: ServiceAccount, name: broker, namespace: rabbitmq }]
---
apiVersion: v1
kind: Service
metadata: { name: broker }
spec: { selector: { app: broker }, ports: [{ port: 5672 }] }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: broker }
data:
  enabled_plugins: "[rabbitmq_peer_discovery_k8s]."
  rabbitmq.conf: |
    cluster_formation.peer_discovery_backend = k8s
    cluster_formation.k8s.service_name = broker
    cluster_formation.k8s.address_type = hostname
    cluster_formation.k8s.hostname_suffix = .broker.rabbitmq.svc.cluster.local
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: broker }
spec:
  replicas: 2
  serviceName: broker
  selector: { matchLabels: { app: broker } }
  template:
    metadata: { labels: { app: broker } }
    spec:
      serviceAccountName: broker
      terminationGracePeriodSeconds: 1
      containers:
      - name: rabbitmq
        image: skep-test/programs:1
        command: [rabbitmq-server]
        env:
        - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
        - { name: RABBITMQ_NODENAME, value: "rabbit@$(POD).broker.rabbitmq.svc.cluster.local" }
        - { name: RABBITMQ_USE_LONGNAME, value: "true" }
        - { name: RABBITMQ_ERLANG_COOKIE, value: shared }
        - { name: RABBITMQ_LOGS, value: "-" }
        readinessProbe: { tcpSocket: { port: 5672 }, periodSeconds: 3 }
        resources: { requests: { cpu: 500m } }
        volumeMounts: [{ name: config, mountPath: /etc/rabbitmq }]
      volumes: [{ name: config, configMap: { name: broker } }]
