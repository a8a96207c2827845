# By Datadog's documentation; not tried against the service. Its own intake takes no cumulative metrics, so this sends to a Datadog Agent
# behind the Service `datadog`, which has the API key and these variables:
#   DD_OTLP_CONFIG_RECEIVER_PROTOCOLS_HTTP_ENDPOINT=0.0.0.0:4318 DD_OTLP_CONFIG_LOGS_ENABLED=true DD_LOGS_ENABLED=true
apiVersion: skep.io/v1
kind: TelemetryExport
metadata: {name: datadog}
spec:
  endpoint: http://datadog.monitoring.svc:4318
  metrics: [container_*, kube_deployment_*, kube_node_*, skep_*]
  attributes: {k8s.cluster.name: store-12}
