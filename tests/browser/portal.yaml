# portal.py, from the ConfigMap `portal`, behind an Ingress as it is written for ingress-nginx and cert-manager.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: portal}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: portal}
spec:
  selector: {matchLabels: {app: portal}}
  strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  # The proxy learns of the new pod before the old one ends.
  minReadySeconds: 2
  template:
    metadata: {labels: {app: portal}}
    spec:
      containers:
      - name: main
        image: skep-test/django:1
        imagePullPolicy: Never
        # Idle connections outlast the test: a POST that meets the closing of one is not repeated.
        command: [python3, -m, gunicorn, --bind=:8000, --threads=4, --keep-alive=600, --timeout=0, --access-logfile=-, 'portal:application']
        workingDir: /app
        env: [{name: RELEASE, value: v1}]
        readinessProbe:
          httpGet: {path: /login, port: 8000, httpHeaders: [{name: Host, value: portal.test}]}
          periodSeconds: 1
          timeoutSeconds: 30
        volumeMounts: [{name: app, mountPath: /app}, {name: data, mountPath: /data}]
      volumes:
      - {name: app, configMap: {name: portal}}
      - {name: data, persistentVolumeClaim: {claimName: portal}}
---
apiVersion: v1
kind: Service
metadata: {name: portal}
spec: {selector: {app: portal}, ports: [{port: 80, targetPort: 8000}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: portal
  annotations:
    cert-manager.io/cluster-issuer: skep
    nginx.ingress.kubernetes.io/proxy-body-size: 8m
    nginx.ingress.kubernetes.io/proxy-read-timeout: '600'
    nginx.ingress.kubernetes.io/proxy-send-timeout: '600'
spec:
  ingressClassName: nginx
  tls: [{hosts: [portal.test], secretName: portal-tls}]
  rules:
  - host: portal.test
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: portal, port: {number: 80}}}}]}
