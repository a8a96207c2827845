# A password that changes every 90 days, in the manifests of External Secrets Operator: docs/security/secret-operators.md
apiVersion: generators.external-secrets.io/v1alpha1
kind: Password
metadata: {name: session-key}
spec: {length: 40, symbols: 0, allowRepeat: true}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: session-key}
spec:
  refreshInterval: 2160h
  dataFrom:
    - sourceRef:
        generatorRef: {kind: Password, name: session-key}
