# Patroni keeps its leader lock in the Endpoints of the Service `db`, and finds the API through the Endpoints default/kubernetes.
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: db } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: patroni }
rules:
- { apiGroups: [""], resources: [pods, endpoints, services], verbs: [get, list, watch, create, patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: patroni }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: patroni }
subjects: [{ kind: ServiceAccount, name: db, namespace: patroni }]
---
{ apiVersion: v1, kind: Service, metadata: { name: db }, spec: { ports: [{ port: 5432 }] } }
---
apiVersion: v1
kind: Service
metadata: { name: replicas }
spec: { selector: { role: replica }, ports: [{ port: 5432 }] }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: db }
data:
  patroni.yaml: |
    scope: db
    kubernetes: { namespace: patroni, labels: { app: db }, use_endpoints: true, bypass_api_service: true }
    restapi: { listen: "0.0.0.0:8008" }
    postgresql:
      listen: 0.0.0.0:5432
      data_dir: /tmp/data
      pgpass: /tmp/pgpass
      authentication: { superuser: { username: postgres }, replication: { username: postgres } }
      pg_hba: [local all all trust, host all all all trust, host replication all all trust]
    bootstrap: { dcs: { ttl: 30 }, initdb: [no-sync] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: db }
spec:
  replicas: 2
  serviceName: db
  selector: { matchLabels: { app: db } }
  template:
    metadata: { labels: { app: db, cluster-name: db } }
    spec:
      serviceAccountName: db
      containers:
      - name: patroni
        image: skep-test/programs:1
        command: [setpriv, --reuid=postgres, --regid=postgres, --init-groups, patroni, /config/patroni.yaml]
        env:
        - { name: PATRONI_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
        - { name: PATRONI_KUBERNETES_POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
        - { name: PATRONI_POSTGRESQL_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):5432" }
        - { name: PATRONI_RESTAPI_CONNECT_ADDRESS, value: "$(PATRONI_KUBERNETES_POD_IP):8008" }
        readinessProbe: { httpGet: { path: /readiness, port: 8008 }, periodSeconds: 3, timeoutSeconds: 10 }
        resources: { requests: { cpu: 250m } }
        volumeMounts: [{ name: config, mountPath: /config }]
      volumes: [{ name: config, configMap: { name: db } }]
