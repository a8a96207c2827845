apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
  annotations: {port: 9090, scrape: true, word: yes, ratio: 1.5}
data: {APPENDONLY: yes, DEBUG: off, ANSWER: n}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  finalizers: [example.com/base, example.com/both]
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata:
      labels: {app: web}
    spec:
      topologySpreadConstraints:
      - {topologyKey: zone, whenUnsatisfiable: DoNotSchedule, maxSkew: 1}
      - {topologyKey: rack, whenUnsatisfiable: DoNotSchedule, maxSkew: 1, minDomains: 2}
      containers:
      - {name: web, image: web, workingDir: /}
      - {name: web-2, image: web, workingDir: /}
      - {name: sidecar, image: side, workingDir: /}
      volumes: [{name: settings, configMap: {name: settings, defaultMode: 0644}}]
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: one, annotations: {dec: 1.10, oct: 010}}
spec: {parts: [{name: a}, {name: b, labels: {x: z}}], enabled: yes, t: True, metadata: {annotations: {a: 1}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 1, protocol: TCP}, {port: 2, protocol: TCP}]}}
