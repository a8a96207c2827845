# shellcheck shell=bash disable=SC2154
# An Ingress without a class becomes Traefik's, and skep leaves its status alone.
serves() { prints web get "http://$node/hostname" --header "Host: $1.example"; }
address() { skep get ingress "$1" -o 'jsonpath={.status.loadBalancer.ingress[0].ip}'; }
version() { skep get ingress first -o 'jsonpath={.metadata.resourceVersion}'; }
publish() {
  skep apply -f - >/dev/null <<INGRESS
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: $1 }
spec:
  rules:
  - host: $1.example
    http: { paths: [{ path: /, pathType: Prefix, backend: { service: { name: web, port: { number: 80 } } } }] }
INGRESS
  eventually serves "$1"
  eventually prints "$node" address "$1"
}

publish first
prints traefik skep get ingress first -o 'jsonpath={.spec.ingressClassName}' >/dev/null || fail "the Ingress lacks the default class"
before=$(version)
publish second
[ "$(version)" = "$before" ] || fail "the first Ingress is written again and again"
say "Ingresses are routed, and their status is at rest"
