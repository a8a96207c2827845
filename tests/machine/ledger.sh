# shellcheck shell=bash
# Shared by the stories of a data disk: a ledger on a claim, and skep's data directory on a disk that may come late.
disk=/root/data.img

ledger() { skep exec deployment/ledger -- busybox sh -ec "$1"; }

# True if the ledger has this row, and its pages are whole.
has_row() { ledger "cd /data; busybox grep -x $1 rows; busybox md5sum -c sum"; }

cluster() { skep get namespace kube-system -o 'jsonpath={.metadata.uid}'; }

# The disk appears as this loop device, and is mounted by its line in fstab.
plug_in() {
  losetup "/dev/loop$1" "$disk"
  udevadm settle
  systemctl start var-lib-skep.mount
}
