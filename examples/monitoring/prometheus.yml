# Scrapes a skep cluster through a server. The jobs have the names that Kubernetes' boards and alerts select.
# Needs the files `token` and `ca.crt` beside it: see docs/operate/monitoring.md.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # List every server here.
  - job_name: apiserver
    metrics_path: /metrics/server
    static_configs: [{ targets: ["127.0.0.1:7443"] }]
    scheme: https
    authorization: &token { type: Bearer, credentials_file: token }
    tls_config: &ca { ca_file: ca.crt }

  # The other jobs cover the whole cluster: name one server, or a load balancer in front of all.
  - job_name: kube-state-metrics
    metrics_path: /metrics/state
    static_configs: &any-server [{ targets: ["127.0.0.1:7443"] }]
    scheme: https
    authorization: *token
    tls_config: *ca

  - job_name: cadvisor
    metrics_path: /metrics/cadvisor
    static_configs: *any-server
    scheme: https
    authorization: *token
    tls_config: *ca
    metric_relabel_configs: &node-as-instance [{ source_labels: [node], target_label: instance }]

  - job_name: kubelet
    metrics_path: /metrics/kubelet
    static_configs: *any-server
    scheme: https
    authorization: *token
    tls_config: *ca
    metric_relabel_configs: *node-as-instance

  - job_name: mesh
    metrics_path: /metrics/mesh
    static_configs: *any-server
    scheme: https
    authorization: *token
    tls_config: *ca
    metric_relabel_configs: *node-as-instance

  # Pods and Services with prometheus.io/scrape: "true". Prometheus has to run on a node or in a pod to reach them.
  - job_name: pods
    http_sd_configs:
      - url: https://127.0.0.1:7443/metrics/targets
        refresh_interval: 15s
        authorization: *token
        tls_config: *ca
    relabel_configs:
      - { action: labelmap, regex: "__meta_kubernetes_(?:pod|service)_label_(app.*)" }
