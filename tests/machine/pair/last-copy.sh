# shellcheck shell=bash disable=SC2154
# After a power cut, only the machine of the second copy comes back. Its data outlasts the deletion of its Node.
use_server a
skep apply -f - <<'YAML'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: ledger, image: 'local/postgres:1', command: [sleep, '1000000'], volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
YAML
claim=data-ledger-0
ledger() { timeout 60 "$program" exec ledger-0 -- sh -ec "$1"; }

eventually is_redundant $claim
eventually ledger 'echo 42 >/data/balance; sync'
dead=$(primary $claim)
survivor=${other[$dead]}
on "$survivor" sync
power_off a b
power_on "$survivor"
use_server "$survivor"
eventually says $claim "node $survivor has restarted since"

skep delete node "$survivor"
eventually skep wait --for=condition=Ready "node/$survivor" --timeout=10s
# An agent replaces files only while their device is down, as after a boot.
on "$survivor" sync
power_off "$survivor"
power_on "$survivor"
eventually on "$survivor" 'grep -q ds: /proc/drbd'
eventually skep volume lost $claim --use-copy "$survivor"
eventually ledger true
[ "$(ledger 'cat /data/balance')" = 42 ] || fail "the last copy has lost the balance"
say "the last copy outlasted the deletion of its Node"

power_on "$dead"
eventually is_redundant $claim
eventually has_three_voters
skep delete statefulset/ledger pvc/$claim
eventually each '! grep -q cs: /proc/drbd'
say "the other machine came back, and got a copy of it"
