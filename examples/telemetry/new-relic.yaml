# By New Relic's documentation; not tried against the service. Accounts in the EU use https://otlp.eu01.nr-data.net.
#   skep create secret generic new-relic -n kube-system --from-file=api-key
apiVersion: skep.io/v1
kind: TelemetryExport
metadata: {name: new-relic}
spec:
  endpoint: https://otlp.nr-data.net
  headersSecretName: new-relic
  attributes: {k8s.cluster.name: store-12}
