apiVersion: v1
kind: ConfigMap
metadata: {name: web}
data: {size: "1"}
---
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  terminationGracePeriodSeconds: 30
  activeDeadlineSeconds: 600
  securityContext: {runAsUser: 1000}
  tolerations: [{key: spot, operator: Exists, effect: NoExecute, tolerationSeconds: 30}]
  topologySpreadConstraints:
  - {maxSkew: 1, minDomains: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {}}
  volumes: [{name: scratch, emptyDir: {medium: Memory, sizeLimit: "1000"}}]
  containers:
  - name: main
    image: app
    args: [$(SECOND)]
    envFrom: [{configMapRef: {name: web}}]
    env:
    - {name: MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}}
    - {name: FIRST, value: text}
    - {name: SECOND, value: $(FIRST)$(FIRST)}
    ports: [{containerPort: 8080, hostPort: 8080}]
    resources: {limits: {cpu: "1", memory: "100000000"}}
    readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
