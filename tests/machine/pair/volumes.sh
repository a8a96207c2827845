# shellcheck shell=bash disable=SC2154
# A local claim becomes replicated, and is then drained, expanded, copied, filled, encrypted, damaged, lost and erased. Another one becomes local.
use_server a
shop_set=$(cat <<'YAML'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: shop, image: 'local/postgres:1', command: [sleep, '1000000'], volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
YAML
)
skep apply -f - <<<"$shop_set"
claim=data-shop-0
shop() { skep exec shop-0 -- sh -ec "$1"; }
runs_on() { [ "$(skep get pod shop-0 -o 'jsonpath={.spec.nodeName}')" = "$1" ] && shop true; }
has_word() { [ "$(shop 'cat /data/word')" = "$1" ] || fail "the volume lacks the word $1"; }
is_in_step() { is_redundant $claim && each 'grep -q "cs:Connected .* ds:UpToDate/UpToDate" /proc/drbd'; }

eventually shop 'echo local >/data/word'
skep volume move $claim --class replicated --node a
eventually runs_on a && has_word local
eventually is_in_step
skep status | grep 'Replicated volumes: 1 (all' || fail "$(skep status)"
say "a local claim became replicated"

skep drain a --timeout 300s
eventually runs_on b && has_word local
skep uncordon a
say "the volume followed its pod"

skep patch pvc $claim -p '{"spec":{"resources":{"requests":{"storage":"64Mi"}}}}'
skep wait pvc/$claim '--for=jsonpath={.status.capacity.storage}=64Mi' --timeout=300s
shop 'dd if=/dev/zero of=/data/large bs=1M count=32 conv=fsync; rm /data/large'
say "it grew while in use"

skep apply -f - <<YAML
{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: before}, spec: {source: {persistentVolumeClaimName: $claim}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: clone}
spec:
  storageClassName: replicated
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 64Mi}}
  dataSource: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: before}
YAML
eventually is_redundant clone
skep volume backup clone "$work/clone.tar.gz"
[ "$(tar -xOf "$work/clone.tar.gz" ./word)" = local ] || fail "the backup of the clone lacks the word"
skep delete volumesnapshot/before pvc/clone
say "a snapshot became a replicated claim, and that a backup"

on a 'fallocate -l "$(($(stat -f -c "%f * %S" /) - 1048576))" /filler || true; cat /dev/zero >>/filler || true' >/dev/null
use_server b
eventually shop 'dd if=/dev/urandom of=/data/large bs=1M count=8 conv=fsync'
on a 'grep -q ds:UpToDate/UpToDate /proc/drbd; rm /filler' || fail "a full disk has stopped the copy"
say "a full disk did not stop the copy on it"

eventually has_three_voters
on a "rm -r /var/lib/skep/agent/volumes/$(of_volume $claim .metadata.name)"
eventually on a "test -e /var/lib/skep/agent/volumes/$(of_volume $claim .metadata.name)/disk.img"
eventually is_in_step
say "a copy whose files were removed was made again"

skep wireguard on
is_tunnelled() { [[ $(of_volume $claim '.status.replication.copies[*].observed.address') =~ ^10\..*\ 10\. ]] && is_in_step; }
eventually is_tunnelled
say "the copies connect through WireGuard"

first=$(primary $claim)
second=${other[$first]}
use_server "$first"
eventually runs_on "$first"
shop 'echo older >/data/word; sync'
on "$second" 'systemctl stop skep; iptables -t mangle -A INPUT -p tcp -m multiport --ports 17000:17499 -j DROP'
eventually says $claim "$second(outdated)"
shop 'echo newer >/data/word; sync'
power_off "$first"
mend "$second" && on "$second" start_skep
use_server "$second"
eventually says $claim "the copy on node $second is outdated; if that is for good"
skep volume lost $claim --use-copy "$second"
eventually runs_on "$second" && has_word older
power_on "$first"
eventually is_in_step
skep drain "$second" --timeout 300s
eventually runs_on "$first" && has_word older
skep uncordon "$second"
say "an outdated copy waited for a person, and then replaced the other one"

skep delete statefulset/shop pvc/$claim
eventually each '! grep -q cs: /proc/drbd && [ -z "$(losetup)" ] && ! ls /var/lib/skep/agent/volumes/*/disk.img'
skep wireguard off
say "both copies were erased"

skep apply -f - <<<"${shop_set/accessModes/storageClassName: replicated, accessModes}"
eventually shop 'echo replicated >/data/word'
target=${other[$(primary $claim)]}
skep volume move $claim --class local --node "$target"
eventually runs_on "$target" && has_word replicated
skep delete statefulset/shop pvc/$claim
say "a replicated claim became local"
