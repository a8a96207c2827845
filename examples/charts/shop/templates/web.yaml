apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-web
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ .Release.Name }}-web
rules:
- { apiGroups: [shop.example.com], resources: [promotions], verbs: [get, list, watch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ .Release.Name }}-web
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-web }
subjects:
- { kind: ServiceAccount, name: {{ .Release.Name }}-web, namespace: {{ .Release.Namespace }} }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-web
spec:
  selector:
    matchLabels: { app: {{ .Release.Name }}-web }
  template:
    metadata:
      labels: { app: {{ .Release.Name }}-web }
    spec:
      serviceAccountName: {{ .Release.Name }}-web
      containers:
      - name: web
        image: {{ .Values.web.image | quote }}
        ports:
        - { name: http, containerPort: 8080 }
        env:
        - name: DATABASE_PASSWORD
          {{- include "shop.password" . | nindent 10 }}
        resources:
          requests: { cpu: 100m, memory: 16Mi }
        readinessProbe:
          httpGet: { path: /ready, port: http }
          periodSeconds: 1
          timeoutSeconds: 5
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-web
spec:
  selector: { app: {{ .Release.Name }}-web }
  ports:
  - { name: http, port: 80, targetPort: http }
---
{{- if .Capabilities.APIVersions.Has "autoscaling/v2" }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ .Release.Name }}-web
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: {{ .Release.Name }}-web }
  minReplicas: {{ .Values.web.minReplicas }}
  maxReplicas: {{ .Values.web.maxReplicas }}
  metrics:
  - type: Resource
    resource: { name: cpu, target: { type: Utilization, averageUtilization: 70 } }
{{- end }}
