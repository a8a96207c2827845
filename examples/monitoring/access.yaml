# An account that may read /metrics and nothing of the objects. Its token: skep create token prometheus -n monitoring
apiVersion: v1
kind: Namespace
metadata: { name: monitoring }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: prometheus, namespace: monitoring }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: prometheus }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:monitoring" }
subjects:
  - { kind: ServiceAccount, name: prometheus, namespace: monitoring }
