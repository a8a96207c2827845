#!/usr/bin/env bash
# skep's main job on real manifests: deploy a gateway, serve it over TLS while it rolls to a new version and back, and keep strangers out.
# Then a stack from a Compose file, the gateway growing under load, and the cluster as its status, its dashboard and kubectl show it.
# usage: examples/demo.sh PATH-TO-SKEP
set -euo pipefail
cd "$(dirname "$0")/.."

skep_binary=$(realpath "${1:?usage: examples/demo.sh PATH-TO-SKEP}")
work=$(mktemp -d /tmp/skep-demo.XXXXXX)
node=demo-$$
export SKEP_CONFIG=$work/config
host=api.company.com
https_port=18443
up_pid=
client_pid=

say() { printf '\n\033[1;36m# %s\033[0m\n' "$*"; }
skep() { printf '\033[1m$ skep %s\033[0m\n' "$*"; "$skep_binary" "$@"; }
quiet() { "$skep_binary" "$@"; }

tidy_up() {
  trap - EXIT INT TERM
  [ -n "$client_pid" ] && kill "$client_pid" 2>/dev/null || true
  if [ -n "$up_pid" ] && kill -0 "$up_pid" 2>/dev/null; then
    quiet delete namespace production staging hello --timeout=60s >/dev/null 2>&1 || true
    kill "$up_pid" 2>/dev/null || true
    wait "$up_pid" 2>/dev/null || true
  fi
  quiet reset --data-dir "$work/data" --yes >/dev/null 2>&1 || true
  docker ps -aq --filter "label=skep.io/node=$node" | xargs -r docker rm -f >/dev/null 2>&1 || true
  docker network ls -q --filter "label=skep.io/node=$node" | xargs -r docker network rm >/dev/null 2>&1 || true
  awk -v dir="$work/" 'index($2, dir) == 1 { print $2 }' /proc/self/mounts | xargs -r -n1 umount -l 2>/dev/null || true
  rm -rf "$work"
}
trap tidy_up EXIT
trap 'exit 130' INT TERM

# An image from busybox alone: /health, /ready and /api/version on port 8080.
make_image() {
  local version=$1 root busybox
  root=$(mktemp -d "$work/image.XXXXXX")
  busybox=$(command -v busybox)
  mkdir -p "$root"/{bin,www/api,tmp,etc,dev,proc,sys}
  cp "$busybox" "$root/bin/busybox"
  for applet in sh httpd cat ls env wget kill sleep ps timeout; do ln -s busybox "$root/bin/$applet"; done
  echo ok | tee "$root/www/health" >"$root/www/ready"
  echo "$version" >"$root/www/api/version"
  cat >"$root/start" <<'START'
#!/bin/sh
echo "api-gateway $(cat /www/api/version): $GREETING"
httpd -f -p 8080 -h /www &
trap 'kill $!; sleep 1; exit 0' TERM INT
wait $!
START
  chmod 755 "$root" "$root/start"
  tar -C "$root" -c . | docker import -c 'CMD ["/start"]' -c 'ENV PATH=/bin' - "registry.internal/api-gateway:$version" >/dev/null
}

# Asks the gateway for its version, as a client outside the cluster that trusts the cluster's CA.
ask() {
  curl -sf --max-time 5 --cacert "$work/ca.crt" --resolve "$host:$https_port:127.0.0.1" "https://$host:$https_port/api/version"
}

# Asks 20 times a second; writes a line with the version, or "lost".
keep_asking() {
  while sleep 0.05; do
    ask || echo lost
  done >>"$work/answers"
}

asked() {
  sort "$work/answers" | uniq -c | awk '{ printf "%s%s: %d", (NR > 1 ? ", " : ""), $2, $1 } END { print "" }'
}

say "Two images, made here: no registry is asked"
make_image v2.1.0
make_image v2.2.0
docker images registry.internal/api-gateway

say "One machine becomes a cluster"
printf '\033[1m$ skep up --data-dir %s\033[0m\n' "$work/data"
"$skep_binary" up --data-dir "$work/data" --node-name "$node" --listen 127.0.0.1:17443 --metrics-interval 2s --pod-cidr 10.231.0.0/16 \
  --ingress-http 127.0.0.1:18080 --ingress-https "127.0.0.1:$https_port" >"$work/log" 2>&1 &
up_pid=$!
for _ in $(seq 1 300); do
  [ -e "$SKEP_CONFIG" ] && quiet wait --for=condition=Ready "node/$node" --timeout=30s >/dev/null 2>&1 && break
  kill -0 "$up_pid" 2>/dev/null || { cat "$work/log"; exit 1; }
  sleep 0.1
done
skep get nodes -o wide

say "A deployment with its namespace, configuration and secrets"
skep apply -f examples/api-gateway.yaml
skep rollout status deployment/api-gateway -n production --timeout=120s
skep get deployments,pods -n production -o wide
skep logs deployment/api-gateway -n production

say "Services, an Ingress with a certificate of the cluster's CA, and policies that deny all other connections"
skep apply -f examples/api-gateway-network.yaml
skep wait --for=condition=Ready certificate/api-gateway-tls -n production --timeout=60s
skep get services,ingresses,networkpolicies -n production
quiet ca services >"$work/ca.crt"
for _ in $(seq 1 100); do ask >/dev/null && break || sleep 0.1; done
printf '\033[1m$ curl --cacert ca.crt https://%s/api/version\033[0m\n' "$host"
ask

say "A new version, never fewer than three ready, while a client keeps asking"
keep_asking &
client_pid=$!
skep set image deployment/api-gateway api-gateway=registry.internal/api-gateway:v2.2.0 -n production
skep rollout status deployment/api-gateway -n production --timeout=180s
skep rollout history deployment/api-gateway -n production

say "And back"
skep rollout undo deployment/api-gateway -n production
skep rollout status deployment/api-gateway -n production --timeout=180s
kill "$client_pid"
wait "$client_pid" 2>/dev/null || true
client_pid=
printf 'The client was answered by version, times: %s\n' "$(asked)"
lost=$(grep -c lost "$work/answers" || true)
[ "$lost" -eq 0 ] || { echo "$lost requests were lost"; exit 1; }
echo "No request was lost."
skep get pods -n production

say "A pod of another namespace is kept out, and skep says why"
quiet create namespace staging
quiet apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: { name: client, namespace: staging }
spec:
  containers:
  - { name: client, image: "registry.internal/api-gateway:v2.1.0" }
YAML
quiet wait --for=condition=Ready pod/client -n staging --timeout=60s
if skep exec pod/client -n staging -- timeout 2 wget -qO- http://api-gateway-service.production:8080/api/version; then
  echo "The policy does not hold."
  exit 1
fi
skep can-reach pod/staging/client service/production/api-gateway-service || true

say "A Compose file: the site starts once the API is healthy, and finds it by its name"
skep stack up -f examples/compose/hello/compose.yaml --wait --timeout=120s
skep stack services hello
printf '\033[1m$ curl http://127.0.0.1:18081\033[0m\n'
curl -sSf --max-time 5 http://127.0.0.1:18081

say "Under load the gateway grows, and skep says why"
# An absolute target: a busy machine may not have 70 % of the pods' requests to spare.
skep autoscale deployment/api-gateway -n production --min=3 --max=6 --cpu=20m --memory=80%
"$skep_binary" exec deployment/api-gateway -n production -- \
  timeout 90 sh -c 'while :; do wget -qO /dev/null http://127.0.0.1:8080/health; done' >/dev/null 2>&1 &
client_pid=$!
skep wait deployment/api-gateway -n production '--for=jsonpath={.spec.replicas}=6' --timeout=90s
skep top pods -n production --sort-by cpu
skep describe hpa api-gateway -n production
skep rollout status deployment/api-gateway -n production --timeout=120s

say "The cluster at a glance, its recent past, and what it has room for"
skep status
skep changes deployment/api-gateway -n production --limit 1
skep what-if scale deployment/api-gateway=400 -n production

say "The dashboard: this link signs in once"
skep dashboard

say "kubectl and Helm take the same config"
printf '\033[1m$ export KUBECONFIG=%s\033[0m\n' "$SKEP_CONFIG"
if kubectl=$(command -v kubectl || command -v target/clients/bin/kubectl); then
  printf '\033[1m$ kubectl get deployments,hpa -n production\033[0m\n'
  "$kubectl" --kubeconfig "$SKEP_CONFIG" --cache-dir "$work/cache" get deployments,hpa -n production
fi

say "What to try next"
cat <<TEXT
  skep describe deployment/api-gateway -n production    why it is as it is
  skep explain deployment.spec.strategy                 what a field means
  skep logs -f deployment/api-gateway -n production     what it writes
  skep exec -it deployment/api-gateway -n production -- sh
  skep events -n production                             what happened
  skep resolve api-gateway-service -n production        what a name stands for in a pod
  skep stack logs hello                                 what the stack writes
  skep --help all                                       everything else

On a machine of your own: \`skep up\` as root, then \`skep apply -f examples/api-gateway.yaml -f examples/api-gateway-network.yaml\`.
TEXT
if [ -t 0 ] && [ -t 1 ]; then
  printf '\nThe cluster still runs. In another terminal:\n  export SKEP_CONFIG=%s KUBECONFIG=%s PATH=%s:$PATH\n' "$SKEP_CONFIG" "$SKEP_CONFIG" "$(dirname "$skep_binary")"
  read -r -p "Enter ends the demo and removes everything it made. "
fi
