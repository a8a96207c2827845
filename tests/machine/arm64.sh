# shellcheck shell=bash disable=SC1091
# The static program on an ARM machine, installed from a bundle. The gate and the holder of a pod's namespaces have their own machine code for it.
# seconds: 1800
# before: for n in 1 2; do { cat skep; echo $n; } >packaged-$n; packaging/deb packaged-$n arm64 $n skep-$n.deb; done
# before: packaging/image skep arm64 1 image.tar.gz
. /story/lib.sh
cd /root || exit
make_image
cat >web.yaml <<'YAML'
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: web }, ports: [{ port: 80, targetPort: 8080 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: web, labels: { app: web } }
spec:
  terminationGracePeriodSeconds: 1
  nodeSelector: { kubernetes.io/arch: arm64 }
  containers:
  - { name: server, image: local/box:1, command: [sh, -c, "busybox uname -m >/tmp/cpu; exec busybox httpd -f -p 8080 -h /tmp"] }
  - { name: helper, image: local/box:1, command: [sleep, "1000000"] }
YAML
skep bundle create -f web.yaml -o web.bundle
docker rmi local/box:1 >/dev/null
rm /usr/local/bin/skep
tar xf web.bundle install.sh
sh install.sh web.bundle up || fail "install.sh"
eventually skep wait --for=condition=Ready nodes --all --timeout=60s
skep bundle install web.bundle --yes || fail "bundle install"

skep run client --image local/box:1 -- sleep 1000000
skep wait --for=condition=Ready pods --all --timeout=240s || fail "the pods do not run"
is_served() { [ "$(skep exec client -- busybox timeout 20 busybox wget -qO- http://web/cpu)" = aarch64 ]; }
eventually is_served
say "a pod reaches a Service by its name"

skep run typo --image local/box:1 --restart Never --command -- no-such-command
is_explained() { [[ $(skep get pod typo -o jsonpath='{.status}') == *no-such-command* ]]; }
eventually is_explained
skep delete pod web --timeout=120s || fail "the pod does not end"
say "a missing command is named, and a pod ends; skep holds $(($(ps -o rss= -p "$(main_pid)") / 1024)) MiB"

try_packages client
