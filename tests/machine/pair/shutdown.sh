# shellcheck shell=bash disable=SC2154
# The primary of a replicated volume powers off in order: the volume and its pod move, and no device keeps the root file system open.
# Meanwhile the other machine sends requests to a Service with a pod on each, and loses none.
use_server a
skep apply -f - <<'YAML'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: till}
spec:
  selector: {matchLabels: {app: till}}
  template:
    metadata: {labels: {app: till}}
    spec:
      containers:
      - name: till
        image: local/postgres:1
        command: [sh, -c, 'trap exit TERM; sleep 1000000 & wait']
        lifecycle: {preStop: {exec: {command: [sh, -c, 'echo closed >/data/state']}}}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: local/postgres:1
        command: [sh, -c, 'trap exit TERM; echo $NODE >/tmp/index.html; busybox httpd -f -p 8080 -h /tmp & wait']
        env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 5, timeoutSeconds: 5}
        lifecycle: {preStop: {exec: {command: [sleep, '1']}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 8080}]}}
YAML
claim=data-till-0
till() { timeout 60 "$program" exec till-0 -- sh -ec "$1"; }

eventually is_redundant $claim
eventually till 'echo open >/data/state'
leaving=$(primary $claim)
staying=${other[$leaving]}
use_server "$staying"
request="timeout 20 busybox wget -qO- http://$(skep get service web -o 'jsonpath={.spec.clusterIP}'):8080/"
for node in a b; do eventually on "$staying" "$request | grep -x $node"; done
on "$staying" "systemd-run --quiet --unit requests sh -c 'while sleep 0.2; do $request || echo lost; done >/run/answers'"
eventually on "$staying" "grep -x $leaving /run/answers"

on "$leaving" 'systemctl poweroff' || true
# The emulator removes this file when it ends.
eventually test ! -e "$work/$leaving.pid"
if grep -E 'Failed to remount|Could not detach' "$work/$leaving.console"; then fail "a device has outlived the shutdown"; fi
[ "$(primary $claim)" != "$leaving" ] || fail "the volume was not handed over"
eventually till true
[ "$(till 'cat /data/state')" = closed ] || fail "the hook's last write is lost"
say "the volume was handed over, with the hook's last write"

sent=$(on "$staying" 'wc -l </run/answers')
power_on "$leaving"
eventually is_redundant $claim
eventually has_three_voters
eventually on "$staying" "tail -n +$((sent + 1)) /run/answers | grep -x $leaving"
answers=$(on "$staying" 'cat /run/answers; systemctl stop --quiet requests')
if grep -nvx '[ab]' <<<"$answers"; then
  fail "requests were lost, and $sent were sent before the boot: $(on "$staying" 'journalctl -u requests --no-pager -n 20')"
fi
say "none of $(wc -l <<<"$answers") requests was lost"
skep delete daemonset/web service/web statefulset/till pvc/$claim
eventually each '! grep -q cs: /proc/drbd'
say "the machine came back, and its copy caught up"
