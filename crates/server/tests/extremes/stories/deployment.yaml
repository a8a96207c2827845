apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  annotations:
    deployment.kubernetes.io/revision: "1"
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "app:old"}]}}
  replicas: 2
  minReadySeconds: 1
  progressDeadlineSeconds: 60
  revisionHistoryLimit: 1
  strategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 25%}}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: api
spec:
  selector: {matchLabels: {app: api}}
  template: {metadata: {labels: {app: api}}, spec: {containers: [{name: main, image: "app:old"}]}}
  replicas: 2
  minReadySeconds: 1
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: api}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: api}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 50%, selector: {matchLabels: {app: web}}}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: adopted, labels: {app: web}, annotations: {deployment.kubernetes.io/revision: "1", deployment.kubernetes.io/max-replicas: "1"}}
spec:
  replicas: 1
  selector: {matchLabels: {app: web, old: "yes"}}
  template: {metadata: {labels: {app: web, old: "yes"}}, spec: {containers: [{name: main, image: "app:old"}]}}
