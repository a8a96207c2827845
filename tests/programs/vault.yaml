# Vault checks the tokens of pods with TokenReviews, or with the keys that the issuer publishes.
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: vault } }
---
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: shop } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: vault }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator" }
subjects: [{ kind: ServiceAccount, name: vault, namespace: vault }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: vault-discovery }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:service-account-issuer-discovery" }
subjects: [{ apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:unauthenticated" }]
---
apiVersion: v1
kind: Pod
metadata: { name: vault }
spec:
  serviceAccountName: vault
  containers:
  - name: vault
    image: skep-test/programs:1
    command: [vault, server, -dev, -dev-root-token-id=root]
    env: [{ name: VAULT_ADDR, value: "http://127.0.0.1:8200" }, { name: VAULT_TOKEN, value: root }]
    resources: { requests: { cpu: 250m } }
