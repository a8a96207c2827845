# shellcheck shell=bash disable=SC2154
# The primary of a replicated volume powers off in order: the volume and its pod move, and no device keeps the root file system open.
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
YAML
claim=data-till-0
till() { timeout 60 "$program" exec till-0 -- sh -ec "$1"; }

eventually is_redundant $claim
eventually till 'echo open >/data/state'
leaving=$(primary $claim)
use_server "${other[$leaving]}"
on "$leaving" 'systemctl poweroff' || true
# The emulator removes this file when it ends.
eventually test ! -e "$work/$leaving.pid"
if grep -E 'Failed to remount|Could not detach' "$work/$leaving.console"; then fail "a device has outlived the shutdown"; fi
[ "$(primary $claim)" != "$leaving" ] || fail "the volume was not handed over"
eventually till true
[ "$(till 'cat /data/state')" = closed ] || fail "the hook's last write is lost"
say "the volume was handed over, with the hook's last write"

power_on "$leaving"
eventually is_redundant $claim
eventually has_three_voters
skep delete statefulset/till pvc/$claim
eventually each '! grep -q cs: /proc/drbd'
say "the machine came back, and its copy caught up"
