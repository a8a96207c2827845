apiVersion: skep.io/v1
kind: Scenario
title: A gateway and a queue's workers through a day, on pools that follow them
duration: 24h
load:
- of: deployment/gateway
  metric: cpu
  ramp: true
  values: [[0s, 2], [6h, 2], [9h, 20], [12h, 14], [19h, 27], [22h, 4], [24h, 2]]
- { of: deployment/gateway, metric: memory, perPod: 300Mi, values: [[0s, 0]] }
- { of: deployment/worker, metric: jobs, values: [[0s, 0], [1h, 400], [2h, 60], [2h30m, 0]] }
---
apiVersion: skep.io/v1
kind: NodePool
metadata: { name: general-pool }
spec:
  zones: [a, b]
  minPerZone: 2
  maxPerZone: 20
  pricePerHour: "0.17"
  autoscaling: { provider: cloud, resources: { cpu: "4", memory: 16Gi } }
---
apiVersion: skep.io/v1
kind: NodePool
metadata: { name: spot-pool }
spec:
  minPerZone: 0
  maxPerZone: 20
  pricePerHour: "0.05"
  onDemandPricePerHour: "0.17"
  autoscaling: { provider: cloud, resources: { cpu: "4", memory: 16Gi } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: gateway }
spec:
  selector: { matchLabels: { app: gateway } }
  template:
    metadata: { labels: { app: gateway } }
    spec:
      containers:
      - { name: main, image: "gateway:1", resources: { requests: { cpu: "3", memory: 1Gi } } }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: gateway }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: gateway }
  minReplicas: 3
  maxReplicas: 12
  metrics:
  - { type: Resource, resource: { name: cpu, target: { type: Utilization, averageUtilization: 70 } } }
  - { type: Resource, resource: { name: memory, target: { type: Utilization, averageUtilization: 80 } } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: worker }
spec:
  selector: { matchLabels: { app: worker } }
  template:
    metadata: { labels: { app: worker } }
    spec:
      nodeSelector: { skep.io/pool: spot-pool }
      containers:
      - { name: main, image: "worker:1", resources: { requests: { cpu: "1", memory: 1Gi } } }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: worker
  annotations:
    skep.io/metrics: "jobs: { service: queue, path: /stats, field: waiting }"
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: worker }
  minReplicas: 0
  maxReplicas: 30
  metrics:
  - { type: External, external: { metric: { name: jobs }, target: { type: AverageValue, averageValue: "20" } } }
