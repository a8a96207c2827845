apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: urgent}
value: 1000
---
apiVersion: v1
kind: LimitRange
metadata: {name: defaults}
spec: {limits: [{type: Container, default: {cpu: "1", memory: "1000000"}, maxLimitRequestRatio: {cpu: "2"}}]}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: team}
spec: {hard: {pods: "5", limits.cpu: "10"}}
---
apiVersion: skep.io/v1
kind: WorkloadTier
metadata: {name: gold}
spec: {priorityClassName: urgent, requestsPercentOfLimits: 80, disruptionBudget: {minAvailable: 1}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web, skep.io/tier: gold}}, spec: {containers: [{name: main, image: "app:old"}]}}
  replicas: 2
