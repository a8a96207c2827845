apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  strategy: {$patch: delete}
  template:
    spec:
      initContainers: [{$patch: replace}, {name: check, image: "web-tools:2"}]
      containers:
        - name: web
          ports: [{containerPort: 9090}]
          env:
            - {name: THIRD, value: changed}
            - {name: NEW, value: added}
            - {name: SECOND, $patch: delete}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {ports: [{port: 80, targetPort: 8080}, {name: metrics, port: 9090}]}
