# shellcheck shell=bash disable=SC2154
# A copy that is rebuilt on its own node keeps its files while the primary cannot be reached, and is made anew if DRBD refuses them.
use_server a
for claim in books notes; do
  skep apply -f - <<<"{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $claim}, spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}}"
done
skep apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: {name: library}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - {name: library, image: 'local/postgres:1', command: [sleep, '1000000'], volumeMounts: [{name: books, mountPath: /books}, {name: notes, mountPath: /notes}]}
  volumes: [{name: books, persistentVolumeClaim: {claimName: books}}, {name: notes, persistentVolumeClaim: {claimName: notes}}]
YAML
eventually is_redundant books
eventually is_redundant notes
eventually timeout 60 "$program" exec library -- sh -ec 'echo catalogue >/books/index; echo margin >/notes/index; sync'
second=${other[$(primary books)]}
books=/var/lib/skep/agent/volumes/$(of_volume books .metadata.name)
notes=/var/lib/skep/agent/volumes/$(of_volume notes .metadata.name)
cut_ports "$second" 17000:17499
eventually says books '(outdated)'
eventually says notes '(outdated)'
[ "$(primary books)" != "$second" ] || fail "the primary has changed"

# With the generation of another volume, the copy of `notes` is as unrelated as one that has missed several rebuilds.
on "$second" 'systemctl stop skep; sed -n "s/^ *\([0-9]*\): cs.*/skep-\1/p" /proc/drbd | xargs -n 1 drbdsetup down'
on "$second" "cp $books/drbd.meta $notes/drbd.meta; cp $books/disk.img $notes/disk.img"
use_server "${other[$second]}"
skep delete node "$second"
on "$second" start_skep
eventually skep wait --for=condition=Ready "node/$second" --timeout=10s
eventually on "$second" '[ "$(grep -c cs:WFConnection /proc/drbd)" = 2 ]'
on "$second" "grep -qa catalogue $books/disk.img" || fail "the copy was erased while its primary could not be reached"
say "the old files have stayed"

mend "$second"
eventually is_redundant books
eventually is_redundant notes
on "$second" "grep -qa margin $notes/disk.img" || fail "the unrelated copy was not replaced"
say "both copies are current"
skep delete pod/library pvc/books pvc/notes
eventually each '! grep -q cs: /proc/drbd'
