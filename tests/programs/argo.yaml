# Argo CD's controller and repository server, with their cache and a Git host, in one pod. The definitions have no schemas.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: applications.argoproj.io }
spec:
  group: argoproj.io
  scope: Namespaced
  names: { kind: Application, plural: applications }
  versions:
  - { name: v1alpha1, served: true, storage: true, schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } } }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: appprojects.argoproj.io }
spec:
  group: argoproj.io
  scope: Namespaced
  names: { kind: AppProject, plural: appprojects }
  versions:
  - { name: v1alpha1, served: true, storage: true, schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } } }
---
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: argo } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: argo }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin }
subjects: [{ kind: ServiceAccount, name: argo, namespace: argo }]
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: argocd-cm, labels: { app.kubernetes.io/part-of: argocd } } }
---
apiVersion: v1
kind: Secret
metadata: { name: argocd-secret, labels: { app.kubernetes.io/part-of: argocd } }
stringData: { server.secretkey: unused }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: repository }
data:
  shop.yaml: |
    { apiVersion: v1, kind: ConfigMap, metadata: { name: settings }, data: { version: one } }
    ---
    { apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: web }, ports: [{ port: 80 }] } }
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: { name: web, annotations: { argocd.argoproj.io/sync-wave: "1" } }
    spec:
      selector: { matchLabels: { app: web } }
      template:
        metadata: { labels: { app: web, version: one } }
        spec:
          terminationGracePeriodSeconds: 0
          containers: [{ name: web, image: skep-test/programs:1, command: [sleep, infinity], resources: { requests: { cpu: 0.01 } } }]
    ---
    apiVersion: batch/v1
    kind: Job
    metadata: { name: migrate, annotations: { argocd.argoproj.io/hook: PreSync } }
    spec: { template: { spec: { restartPolicy: Never, containers: [{ name: migrate, image: skep-test/programs:1, command: ["true"] }] } } }
  dropped.yaml: |
    { apiVersion: v1, kind: ConfigMap, metadata: { name: dropped } }
---
apiVersion: v1
kind: Pod
metadata: { name: argo }
spec:
  serviceAccountName: argo
  terminationGracePeriodSeconds: 0
  volumes: [{ name: files, configMap: { name: repository } }]
  containers:
  - name: controller
    image: skep-test/programs:1
    command: [argocd, --redis=localhost:6379, --repo-server=localhost:8081]
    env: [{ name: ARGOCD_BINARY_NAME, value: argocd-application-controller }]
  - name: repositories
    image: skep-test/programs:1
    command: [argocd, --redis=localhost:6379]
    env: [{ name: ARGOCD_BINARY_NAME, value: argocd-repo-server }, { name: ARGOCD_GPG_ENABLED, value: "false" }]
  - { name: cache, image: skep-test/programs:1, command: [redis-server] }
  - name: git
    image: skep-test/programs:1
    command: [git, daemon, --export-all, --base-path=/srv]
    volumeMounts: [{ name: files, mountPath: /files }]
