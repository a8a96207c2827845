# Ingresses with the annotations that carry over to routes, and with some that do not.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
  annotations:
    nginx.ingress.kubernetes.io/app-root: /page
    nginx.ingress.kubernetes.io/server-alias: alias.shop.test
    nginx.ingress.kubernetes.io/from-to-www-redirect: "true"
    nginx.ingress.kubernetes.io/proxy-body-size: 8m
    nginx.ingress.kubernetes.io/configuration-snippet: |
      more_set_headers "X-Frame-Options: DENY";
      proxy_set_header X-One shop;
      proxy_set_header X-Two "";
spec:
  tls: [{hosts: [shop.test, '*.shop.test'], secretName: cert}]
  rules:
  - host: shop.test
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: a, port: {name: main}}}}
      - {path: /cart, pathType: Exact, backend: {service: {name: b, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop-next
  annotations: {nginx.ingress.kubernetes.io/canary: "true", nginx.ingress.kubernetes.io/canary-by-header: x-try}
spec:
  rules: [{host: shop.test, http: {paths: [{path: /cart, pathType: Exact, backend: {service: {name: c, port: {number: 80}}}}]}}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: blog
  annotations: {nginx.ingress.kubernetes.io/rewrite-target: /$2, nginx.ingress.kubernetes.io/upstream-vhost: inner.test}
spec:
  rules: [{host: blog.test, http: {paths: [{path: '/api(/|$)(.*)', pathType: ImplementationSpecific, backend: {service: {name: b, port: {number: 80}}}}]}}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: old
  annotations: {nginx.ingress.kubernetes.io/permanent-redirect: 'https://shop.test$request_uri'}
spec:
  rules: [{host: old.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: a, port: {number: 80}}}}]}}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: wide}
spec:
  rules:
  - {host: x.wide.test, http: {paths: [{path: /only, pathType: Prefix, backend: {service: {name: a, port: {number: 80}}}}]}}
  - {host: '*.wide.test', http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: b, port: {number: 80}}}}]}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: through
  annotations: {nginx.ingress.kubernetes.io/ssl-passthrough: "true"}
spec:
  rules: [{host: backend.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: tls-a, port: {number: 80}}}}]}}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: private
  annotations: {nginx.ingress.kubernetes.io/allowlist-source-range: 192.0.2.0/24}
spec:
  rules: [{host: private.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: a, port: {number: 80}}}}]}}]
