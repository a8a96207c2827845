# shellcheck shell=bash disable=SC1091
# The interrupted restore is repeated. Then the disk goes back to Monday's image, which is not saved as the latest.
# seconds: 1500
. /story/lib.sh
. /story/ledger.sh
plug_in 1
# The node is recorded as ready from before the power cut, so the restore itself shows when it is.
eventually skep backup restore nightly -n default --replace
eventually has_row saturday
say "the interrupted restore was repeated"

systemctl stop skep
docker ps -q | xargs -r docker kill >/dev/null
pkill skep || true
eventually umount --recursive /var/lib/skep
losetup --detach /dev/loop1
disk=/root/monday.img plug_in 2
systemctl start skep
eventually has_row monday
skep backup now nightly && fail "Monday was saved as the latest"
eventually sh -c "skep status | grep -- --take-over"
skep backup restore nightly -A --replace || fail "the restore on the old image"
eventually has_row saturday
skep backup now nightly || fail "no backup follows the restore"
say "the old image saved nothing until its data was back"
