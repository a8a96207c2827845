# A job for each kind of target that charts of Prometheus come with, and no more rights than those charts grant.
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: prometheus } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: prometheus }
rules:
- { apiGroups: ["", discovery.k8s.io], resources: [nodes, pods, services, endpoints, endpointslices], verbs: [list, watch] }
- { apiGroups: [""], resources: [nodes/metrics, nodes/proxy], verbs: [get] }
- { nonResourceURLs: [/metrics], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: prometheus }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: prometheus }
subjects: [{ kind: ServiceAccount, name: prometheus, namespace: prometheus }]
---
apiVersion: v1
kind: ConfigMap
metadata: { name: prometheus }
data:
  prometheus.yaml: |
    global: { scrape_interval: 10s }
    scrape_configs:
    - job_name: api
      scheme: https
      authorization: &token { credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token }
      tls_config: &verified { ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
      kubernetes_sd_configs: [{ role: endpointslice, namespaces: { names: [default] } }]
      relabel_configs: [{ action: keep, source_labels: [__meta_kubernetes_endpointslice_port_name], regex: https }]
    - job_name: kubelet
      scheme: https
      authorization: *token
      tls_config: { insecure_skip_verify: true }
      kubernetes_sd_configs: [{ role: node }]
    - job_name: cadvisor
      scheme: https
      metrics_path: /metrics/cadvisor
      authorization: *token
      tls_config: { insecure_skip_verify: true }
      kubernetes_sd_configs: [{ role: node }]
    - job_name: proxied
      scheme: https
      authorization: *token
      tls_config: *verified
      kubernetes_sd_configs: [{ role: node }]
      relabel_configs:
      - { target_label: __address__, replacement: kubernetes.default.svc }
      - { target_label: __metrics_path__, source_labels: [instance], replacement: /api/v1/nodes/$1/proxy/metrics/cadvisor }
    - job_name: pods
      kubernetes_sd_configs: [{ role: pod, selectors: [{ role: pod, label: app=prometheus }] }]
    - job_name: endpoints
      kubernetes_sd_configs: [{ role: endpoints, namespaces: { own_namespace: true } }]
      relabel_configs: [{ action: keep, source_labels: [__meta_kubernetes_service_name], regex: exporter }]
---
apiVersion: v1
kind: Pod
metadata: { name: prometheus, labels: { app: prometheus } }
spec:
  serviceAccountName: prometheus
  containers:
  - name: prometheus
    image: skep-test/programs:1
    command: [prometheus, --config.file=/config/prometheus.yaml, --storage.tsdb.path=/tmp]
    ports: [{ containerPort: 9090 }]
    resources: { requests: { cpu: 250m } }
    volumeMounts: [{ name: config, mountPath: /config }]
  volumes: [{ name: config, configMap: { name: prometheus } }]
---
apiVersion: v1
kind: Service
metadata: { name: prometheus }
spec: { selector: { app: prometheus }, ports: [{ port: 80, targetPort: 9090 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: exporter, labels: { app: exporter } }
spec:
  hostNetwork: true
  containers:
  - { name: exporter, image: "skep-test/programs:1", command: [prometheus-node-exporter], resources: { requests: { cpu: 100m } } }
---
apiVersion: v1
kind: Service
metadata: { name: exporter }
spec: { selector: { app: exporter }, ports: [{ port: 9100 }] }
