apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {app: web}}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      enableServiceLinks: true
      tolerations: [{key: dedicated, operator: Equal, value: web}]
      containers:
      - name: main
        image: skep-test/web:v1
        ports: [{name: http, containerPort: 8080}]
        resources: {requests: {cpu: 10m}}
        securityContext: {privileged: false}
        readinessProbe: {httpGet: {path: /ready, port: http, scheme: HTTP}, periodSeconds: 1, timeoutSeconds: 10}
---
apiVersion: v1
kind: Service
metadata: {name: web, labels: {app: web}}
spec:
  selector: {app: web}
  sessionAffinity: None
  ports: [{port: 80, targetPort: http}]
