# Traefik serves the default IngressClass behind a LoadBalancer, and writes that address into its Ingresses.
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: traefik } }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: { name: traefik }
rules:
- { apiGroups: ["", discovery.k8s.io, networking.k8s.io], resources: ["*"], verbs: [get, list, watch] }
- { apiGroups: [networking.k8s.io], resources: [ingresses/status], verbs: [update] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: { name: traefik }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: traefik }
subjects: [{ kind: ServiceAccount, name: traefik, namespace: traefik }]
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: { name: traefik, annotations: { ingressclass.kubernetes.io/is-default-class: "true" } }
spec: { controller: traefik.io/ingress-controller }
---
apiVersion: v1
kind: Pod
metadata: { name: traefik, labels: { app: traefik } }
spec:
  serviceAccountName: traefik
  containers:
  - name: traefik
    image: skep-test/programs:1
    command:
    - traefik
    - --entrypoints.web.address=:8000
    - --providers.kubernetesingress.ingressendpoint.publishedservice=traefik/traefik
    - --global.checknewversion=false
    - --log.level=INFO
    resources: { requests: { cpu: 250m } }
---
apiVersion: v1
kind: Service
metadata: { name: traefik }
spec: { type: LoadBalancer, selector: { app: traefik }, ports: [{ port: 80, targetPort: 8000 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: web, labels: { app: web } }
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - { name: web, image: "skep-test/programs:1", command: [busybox, httpd, -f, -h, /etc] }
---
{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: web }, ports: [{ port: 80 }] } }
