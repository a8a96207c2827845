# shellcheck shell=bash disable=SC1091
# Storage that needs a full kernel: project quotas, NFS, a loop file that grows while it is mounted, and a rate for buffered writes.
. /story/lib.sh
make_image
mkdir -p /disk /export
truncate -s 256M /disk.img
mkfs.ext4 -q -O quota,project /disk.img
mount -o loop,prjquota /disk.img /disk
echo '/export 127.0.0.1(rw,no_root_squash,no_subtree_check)' >/etc/exports
systemctl restart nfs-server
install_skep

claim() {
  skep apply -f - <<YAML
{ apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: { name: $1 }, provisioner: $2, parameters: { $3 }, allowVolumeExpansion: true }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: $1 }
spec: { storageClassName: $1, accessModes: [ReadWriteOnce], resources: { requests: { storage: 16Mi } } }
YAML
}
claim quota skep.io/local 'path: /disk'
claim loop skep.io/local 'limit: loop'
claim slow skep.io/local 'limit: loop, throughput: 1Mi'
claim nfs skep.io/nfs 'server: 127.0.0.1, share: /export'
skep apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: { name: writer }
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: writer
    image: local/box:1
    command: [sleep, "1000000"]
    volumeMounts:
    - { name: quota, mountPath: /quota }
    - { name: loop, mountPath: /loop }
    - { name: slow, mountPath: /slow }
    - { name: nfs, mountPath: /nfs }
    - { name: export, mountPath: /export }
  volumes:
  - { name: quota, persistentVolumeClaim: { claimName: quota } }
  - { name: loop, persistentVolumeClaim: { claimName: loop } }
  - { name: slow, persistentVolumeClaim: { claimName: slow } }
  - { name: nfs, persistentVolumeClaim: { claimName: nfs } }
  - { name: export, nfs: { server: 127.0.0.1, path: /export, readOnly: true } }
YAML
skep wait --for=condition=Ready pod/writer --timeout=240s || fail "the pod does not start"

fill() { skep exec writer -- busybox dd if=/dev/zero "of=/$1/file" bs=1M count=24 conv=fsync; }
for name in quota loop; do
  fill $name && fail "24 MiB fit into 16 MiB of the class $name"
  skep patch pvc $name -p '{"spec":{"resources":{"requests":{"storage":"64Mi"}}}}'
  skep wait pvc/$name '--for=jsonpath={.status.capacity.storage}=64Mi' --timeout=120s || fail "$(skep volume ls)"
  fill $name || fail "the volume of the class $name has not grown"
done
skep volume usage | tee /tmp/usage
grep -q 'project quota' /tmp/usage || fail "the quota is not reported"

# Prints the milliseconds that 10 MiB take through the page cache.
time_write() {
  skep exec writer -- sh -ec "cat /proc/uptime; busybox dd if=/dev/zero of=/$1/rate bs=1M count=10 conv=fsync; cat /proc/uptime" |
    awk 'NR == 2 { print int(1000 * ($1 - start)) } { start = $1 }'
}
limited=$(time_write slow)
free=$(time_write loop)
say "10 MiB take $limited ms at 1 MiB/s, and $free ms without a limit"
[ "$limited" -ge 8000 ] || fail "buffered writes escape the limit"
[ "$free" -lt 8000 ] || fail "a volume without a limit is slow too"

skep exec writer -- sh -c 'echo shared >/nfs/word'
[ "$(skep exec writer -- sh -c 'cat /export/pvc-*/data/word')" = shared ] || fail "the file is not in the export"
skep exec writer -- sh -c 'echo no >/export/word' && fail "a read-only export took a file"
skep volume backup nfs /tmp/nfs.tar.gz
skep volume restore /tmp/nfs.tar.gz copy
[ "$(cat /export/pvc-*/data/word | wc -l)" = 2 ] || fail "the backup did not come back"

claim missing skep.io/nfs 'server: 127.0.0.1, share: /not-exported'
eventually sh -c "skep describe pvc missing | grep -q 'mount failed.*not-exported'"
skep volume ls

skep delete pod writer
skep delete pvc quota loop slow nfs copy
eventually sh -c '! ls -A /export /disk /var/lib/skep/agent/volumes | grep -q pvc-'
say "sizes were enforced and grew, NFS was shared, and everything was erased"
