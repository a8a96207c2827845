# shellcheck shell=bash disable=SC1091
# Two bare pods stop in order when the machine powers off, under a unit without any ordering. Runs in three boots: the first ends through
# logind, whose delay the hooks outlast, the second without logind, and in the third logind calls a reboot off.
. /story/lib.sh
echo >>/root/boots
boot=$(wc -l </root/boots)

# The limit of the whole pod puts its container into a slice, which systemd stops at a shutdown.
make_pod() {
  skep apply -f - <<YAML
{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: $1}, value: $2}
---
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  priorityClassName: $1
  resources: {limits: {memory: 64Mi}}
  containers:
  - name: main
    image: local/box:1
    command: [sh, -c, 'trap "echo $1-term >>/notes/order; exit" TERM; sleep 1000000 & wait']
    lifecycle: {preStop: {exec: {command: [sh, -c, 'sleep 6; echo $1-hook >>/notes/order']}}}
    volumeMounts: [{name: notes, mountPath: /notes}]
  volumes: [{name: notes, hostPath: {path: /srv/notes, type: DirectoryOrCreate}}]
YAML
}
both_run() { skep exec shop -- echo && skep exec db -- echo; }
inhibits() { systemd-inhibit --list | grep '^skep .*delay'; }
logged() { journalctl --boot -1 --unit skep --no-pager | grep "$1"; }

if [ "$boot" = 1 ]; then
  mkdir -p /var/log/journal && journalctl --flush
  make_image
  install_skep
  make_pod shop 0
  make_pod db 1000
  eventually both_run
  before=$(docker ps -q)
  systemctl restart skep
  eventually both_run
  [ "$(docker ps -q)" = "$before" ] || fail "a restart of skep has touched containers"
  eventually inhibits
  say "a restart leaves the containers alone, and skep holds an inhibitor"
  exit
fi

order=$(xargs </srv/notes/order)
[ "$order" = 'shop-hook shop-term db-hook db-term' ] || fail "the pods stopped as: $order"
rm /srv/notes/order
logged 'the node has shut down' || fail "the shutdown was incomplete: $(logged .)"
eventually both_run
say "the pods stopped by priority after their hooks, and are back"

if [ "$boot" = 2 ]; then
  logged 'logind announces' || fail "skep has missed logind's signal"
  eventually inhibits
  systemctl mask --quiet --runtime --now systemd-logind
  exit
fi

# logind announces the reboot, and takes that back when systemd refuses to start its target.
mkdir -p /run/systemd/system/reboot.target.d
printf '[Unit]\nRefuseManualStart=yes\n' >/run/systemd/system/reboot.target.d/refuse.conf
systemctl daemon-reload
eventually inhibits
systemctl reboot
eventually grep db-term /srv/notes/order
eventually both_run
eventually skep wait --for=condition=Ready nodes --all --timeout=60s
eventually inhibits
say "after a reboot that was called off, the pods are back, and skep holds a new inhibitor"
