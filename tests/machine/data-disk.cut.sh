# shellcheck shell=bash disable=SC1091,SC2154
# skep's data is on a disk with `nofail`, of which an image is taken on Monday. The power goes off during the backup after Friday's.
# First of three boots: `late-disk.cut` and `old-image` follow.
# packages: restic
# seconds: 1500
. /story/lib.sh
. /story/ledger.sh
make_image
truncate -s 1500M $disk
mkfs.ext4 -q -L skep-data $disk
mkdir -p /var/lib/skep /backup
echo 'LABEL=skep-data /var/lib/skep ext4 nofail,x-systemd.device-timeout=5 0 0' >>/etc/fstab
systemctl daemon-reload
plug_in 1
skep install up
eventually skep wait --for=condition=Ready nodes --all --timeout=60s
skep apply -f - <<'YAML'
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: ledger}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 128Mi}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: ledger, image: 'local/box:1', command: [sleep, '1000000'], volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: ledger}}]
---
{apiVersion: v1, kind: Secret, metadata: {name: backup, namespace: kube-system}, stringData: {RESTIC_PASSWORD: secret}}
---
{apiVersion: skep.io/v1, kind: BackupSchedule, metadata: {name: nightly}, spec: {schedule: '@daily', suspend: true, repository: /backup, secretName: backup}}
YAML
write() { ledger "cd /data; echo $1 >rows; busybox head -c 16m /dev/urandom >pages; busybox md5sum pages >sum; busybox sync"; }
eventually write monday
cluster >/root/cluster
fsfreeze --freeze /var/lib/skep
cp --sparse=always $disk /root/monday.img
fsfreeze --unfreeze /var/lib/skep
write friday
skep backup now nightly || fail "Friday's backup"
write saturday
sync
skep backup now nightly >/dev/null 2>&1 &
eventually sh -c "skep get backupschedule nightly -o 'jsonpath={.status.progress}' | grep 'saving.*ledger'"
echo "cut the power"
sleep 1000
