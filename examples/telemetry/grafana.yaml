# By Grafana Cloud's documentation; not tried against the service. The stack's page "OpenTelemetry" has the endpoint and the instance's id.
#   skep create secret generic grafana -n kube-system --from-literal=authorization="Basic $(printf %s "$INSTANCE:$TOKEN" | base64 -w0)"
apiVersion: skep.io/v1
kind: TelemetryExport
metadata: {name: grafana}
spec:
  endpoint: https://otlp-gateway-prod-eu-west-2.grafana.net/otlp
  headersSecretName: grafana
  metrics: [container_*, kube_deployment_*, kube_node_*, kube_pod_status_*, skep_*]
  attributes: {k8s.cluster.name: store-12}
