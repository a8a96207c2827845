# shellcheck shell=bash disable=SC1091
# The data disk comes late, under another device name: skep waits for it, and backs up again. The power goes off during a restore.
# seconds: 1500
. /story/lib.sh
. /story/ledger.sh
eventually sh -c "journalctl -b -u skep | grep 'not mounted'"
[ -z "$(ls -A /var/lib/skep)" ] || fail "skep has written below the mount point: $(ls -A /var/lib/skep)"
plug_in 5
eventually has_row saturday
[ "$(cluster)" = "$(cat /root/cluster)" ] || fail "this is another cluster"
say "skep has waited for its disk"
eventually sh -c "! skep get backupschedule nightly -o 'jsonpath={.status.progress}' | grep ."
skep backup now nightly || fail "no backup follows the interrupted one"
say "a backup follows the interrupted one"
ledger 'echo mistake >/data/rows; busybox sync'
volume() { skep get pvc ledger -o 'jsonpath={.spec.volumeName}'; }
before=$(volume)
is_replaced() { volume | grep -vx "$before"; }
skep backup restore nightly -n default --replace >/dev/null 2>&1 &
eventually is_replaced
echo "cut the power"
sleep 1000
