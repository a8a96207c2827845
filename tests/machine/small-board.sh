# shellcheck shell=bash disable=SC1091
# packages: crun
# memory: 488
# seconds: 1100
# A day's work in 512 MB, with crun and shared shims on cgroup v2: deploy, update, run a Job, outlast a greedy pod, save the state.
. /story/lib.sh
make_image
skep install --crun up
eventually sh -c 'skep status | grep ", crun, shared shims"'
daemon=$(main_pid)

deploy() {
  skep apply -f - <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 12
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: local/box:1
          command: [sh, -c, 'trap exit TERM; echo $1 >/tmp/index.html; busybox httpd -f -h /tmp & wait']
          resources: { limits: { memory: 8Mi } }
---
{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { selector: { app: web }, ports: [{ port: 80 }] } }
YAML
  skep rollout status deployment/web --timeout=400s >/dev/null 2>&1 || fail "the rollout of $1 does not end"
}
deploy v1
deploy v2

skep apply -f - <<'YAML'
apiVersion: batch/v1
kind: Job
metadata: { name: visit }
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{ name: visit, image: "local/box:1", command: [sh, -c, "busybox wget -qO- http://web | busybox grep v2"] }]
---
apiVersion: v1
kind: Pod
metadata: { name: greedy }
spec:
  restartPolicy: Never
  containers: [{ name: greedy, image: "local/box:1", command: [sh, -c, "sleep 5; tail /dev/zero"], resources: { limits: { memory: 16Mi } } }]
YAML
skep wait --for=condition=Complete job/visit --timeout=240s || fail "the Service does not answer"
eventually sh -c 'skep get pod greedy | grep OOMKilled'
eventually sh -c 'skep top pods | grep ^web'
skep exec deployment/web -- cat /proc/self/attr/current | grep docker-default || fail "crun does not apply AppArmor"
skep snapshot save /root/state

[ "$(skep get pods -l app=web | grep -Ec 'Running +0')" = 12 ] || fail "a neighbour of the greedy pod has restarted"
[ "$(docker ps -q | xargs docker inspect -f '{{.HostConfig.Runtime}}' | sort -u)" = crun ] || fail "a container runs without crun"
shims=$(pgrep -c containerd-shim)
# Four groups, of which a machine as slow as this one splits some.
[ "$shims" -lt 12 ] || fail "$shims shims run"
[ "$(main_pid)" = "$daemon" ] || fail "skep has restarted"
if dmesg | grep global_oom; then fail "the machine has run out of memory"; fi
say "12 pods in $shims shims, and $(free -m | awk '/^Mem/ { print $7 " of " $2 }') MiB are available"
