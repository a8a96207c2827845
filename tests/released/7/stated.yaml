# Format 7 has dropped or derived fields of these templates. The data folder has them as it applied them.
apiVersion: apps/v1
kind: Deployment
metadata: { name: stated }
spec:
  selector: { matchLabels: { app: stated-deployment } }
  template:
    metadata: { labels: { app: stated-deployment } }
    spec:
      nodeSelector: { site: none }
      hostNetwork: true
      shareProcessNamespace: false
      enableServiceLinks: true
      serviceAccountName: default
      securityContext: {}
      tolerations: [{ key: dedicated, operator: Equal, value: shop }]
      volumes: [{ name: settings, configMap: { name: settings, optional: false } }]
      containers:
        - name: main
          image: registry.internal/app:v1
          ports: [{ containerPort: 8080 }]
          resources: { limits: { cpu: 100m, memory: 16Mi } }
          securityContext: { privileged: false, readOnlyRootFilesystem: false, seLinuxOptions: {} }
          volumeMounts: [{ name: settings, mountPath: /etc/app, mountPropagation: None }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: stated }
spec:
  serviceName: stated
  selector: { matchLabels: { app: stated-set } }
  template:
    metadata: { labels: { app: stated-set } }
    spec:
      nodeSelector: { site: none }
      hostNetwork: true
      shareProcessNamespace: false
      enableServiceLinks: true
      serviceAccountName: default
      securityContext: {}
      tolerations: [{ key: dedicated, operator: Equal, value: shop }]
      volumes: [{ name: settings, configMap: { name: settings, optional: false } }]
      containers:
        - name: main
          image: registry.internal/app:v1
          ports: [{ containerPort: 8080 }]
          resources: { limits: { cpu: 100m, memory: 16Mi } }
          securityContext: { privileged: false, readOnlyRootFilesystem: false, seLinuxOptions: {} }
          volumeMounts: [{ name: settings, mountPath: /etc/app, mountPropagation: None }]
