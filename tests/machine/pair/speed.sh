# shellcheck shell=bash disable=SC2154
# Writes to a replicated volume, beside DRBD with its defaults on loop files, set up by hand. Prints the seconds of each, five runs in turn.
use_server a
skep apply -f - <<'YAML'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: speed, annotations: {volume.kubernetes.io/selected-node: a}}
spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 64Mi}}}
YAML
eventually is_redundant speed
by_hand() {
  on "$1" "truncate -s 64M /by-hand.img; truncate -s 2M /by-hand.meta; fallocate -l 64M /by-hand.img
    drbdmeta --force - v08 /by-hand.meta flex-external create-md
    drbdsetup new-resource by-hand; drbdsetup new-minor by-hand 1 0
    drbdsetup attach 1 \$(losetup --find --show /by-hand.img) \$(losetup --find --show /by-hand.meta) flexible
    drbdsetup connect by-hand ipv4:${address[$1]}:7789 ipv4:${address[${other[$1]}]}:7789 --protocol=C"
}
by_hand a
by_hand b
eventually on a 'grep -q " 1: cs:Connected" /proc/drbd'
port=$(of_volume speed '.status.replication.copies[0].observed.address')
on a "drbdsetup new-current-uuid 1 --clear-bitmap; drbdsetup primary 1; mkfs.ext4 -q -b 4096 -E nodiscard /dev/drbd1
  mkdir -p /mnt/by-hand /mnt/skep; mount /dev/drbd1 /mnt/by-hand; mount /dev/drbd${port##*:} /mnt/skep"

# Under emulation, idle servers take a good part of the processors. The copies do not need them.
each 'systemctl kill --signal STOP skep'
for job in 'bs=4k count=200 oflag=dsync' 'bs=1M count=32 conv=fsync'; do
  on a "for run in 1 2 3 4 5; do for name in skep by-hand; do
      echo \$name \$(dd if=/dev/zero of=/mnt/\$name/file $job 2>&1 | sed -n 's/.*copied, \([0-9.]*\) s.*/\1/p')
    done; done" | sort -k 1,1 -k 2n |
    awk -v job="$job" '++n[$1] == 3 { median[$1] = $2 }
      END { printf "%s: skep %.2f s, by hand %.2f s; speed %.2f\n", job, median["skep"], median["by-hand"], median["by-hand"] / median["skep"] }'
done
each 'systemctl kill --signal CONT skep'
on a 'umount /mnt/by-hand /mnt/skep; drbdsetup secondary 1'
each 'drbdsetup down by-hand; for file in /by-hand.*; do losetup --detach $(losetup --noheadings --output NAME --associated $file); rm $file; done'
eventually has_three_voters
skep delete pvc speed
