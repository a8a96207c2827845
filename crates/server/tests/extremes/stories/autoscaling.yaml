apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "app:old", resources: {requests: {cpu: "40"}}}]}}
  replicas: 2
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: web
  annotations:
    skep.io/metrics: "jobs: {service: queue, port: 8080, path: /stats, field: waiting}"
    skep.io/windows: "[{start: '08:00', end: '20:00', minReplicas: 2}]"
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  maxReplicas: 6
  minReplicas: 1
  behavior: {scaleUp: {stabilizationWindowSeconds: 0, policies: [{type: Percent, value: 100, periodSeconds: 15}]}}
  metrics:
  - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
  - {type: External, external: {metric: {name: jobs}, target: {type: AverageValue, averageValue: "20"}}}
---
apiVersion: skep.io/v1
kind: NodePool
metadata: {name: cloud}
spec:
  maxPerZone: 2
  pricePerHour: "1"
  autoscaling: {provider: cloud, resources: {cpu: "64", memory: 16Gi}, scaleUpAfterSeconds: 1, provisionTimeoutSeconds: 900}
