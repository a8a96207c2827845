apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: web
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "app:old"}]}}
  replicas: 2
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{name: http, port: 80, targetPort: 8080}]
  sessionAffinity: ClientIP
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 60}}
---
apiVersion: skep.io/v1
kind: AddressPool
metadata: {name: office}
spec: {addresses: [192.0.2.0/28]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec:
  podSelector: {}
  ingress: [{from: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}], ports: [{port: 80, endPort: 90}]}]
---
apiVersion: skep.io/v1
kind: EgressPolicy
metadata: {name: web}
spec: {podSelector: {}, egress: [{names: ["*.example.com"], ports: [{port: 443}]}]}
