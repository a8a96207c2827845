apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  annotations:
    skep.io/blue-green: "{before: [{pause: 1s}], after: [{http: {port: 8080, path: /, count: 2, interval: 30s}}], keepOld: 30s}"
    skep.io/min-healthy-time: 1s
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "app:old"}]}}
  replicas: 2
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: log
  annotations:
    skep.io/canary: "[{pods: 50%}, {pause: 5s}, {http: {port: 8080, path: /, interval: 30s}}]"
    skep.io/auto-rollback: "true"
    skep.io/progress-deadline: 600s
    skep.io/max-failed-pods: "1"
spec:
  selector: {matchLabels: {app: log}}
  template: {metadata: {labels: {app: log}}, spec: {containers: [{name: main, image: "app:old"}]}}
  minReadySeconds: 1
  updateStrategy: {rollingUpdate: {maxUnavailable: 1}}
