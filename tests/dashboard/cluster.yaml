# What views.test.js expects in the cluster. Pods with the image v2 become ready once /tmp/go exists.
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: skep-test/web:v1
          command: [sh, -c, 'echo "<i>started</i> $HOSTNAME"; exec /start']
          resources: { requests: { cpu: 150m, memory: 256Mi } }
          readinessProbe:
            exec: { command: [sh, -c, "grep -q v1 /www/version || test -e /tmp/go"] }
            periodSeconds: 1
            timeoutSeconds: 30
---
apiVersion: v1
kind: Pod
metadata: { name: trainer }
spec:
  containers:
    - { name: main, image: "skep-test/sleeper:1", resources: { requests: { cpu: 4000 } } }
---
apiVersion: v1
kind: Secret
metadata: { name: database }
stringData: { password: swordfish }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: reader }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view }
subjects: [{ apiGroup: rbac.authorization.k8s.io, kind: User, name: reader }]
