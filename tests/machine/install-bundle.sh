# shellcheck shell=bash disable=SC1091
# From one bundle to running pods, on a machine without an engine and without a network. First of three boots.
. /story/lib.sh
cd /root || exit
make_image
skep create deployment box --image local/box:1 --replicas 5 --dry-run=client -o yaml -- sleep 1000000 >box.yaml
skep bundle create -f box.yaml --engine /var/cache/apt/archives/docker.io_*.deb -o box.bundle
docker rmi local/box:1 >/dev/null
systemctl stop docker.socket docker
dpkg --remove docker.io >/dev/null
rm -f /run/docker.sock /usr/local/bin/skep
export PATH=/opt/skep/bin:$PATH

tar xf box.bundle install.sh
PREFIX=/opt/skep sh install.sh box.bundle up --eviction-hard 'nodefs.available<5%' || fail "install.sh"
systemd-analyze verify skep.service
eventually skep wait --for=condition=Ready nodes --all --timeout=60s
skep bundle install box.bundle --yes || fail "bundle install"
skep rollout status deployment/box --timeout=300s || fail "the pods do not run"
heap_mib=$(($(sed -n 's/^RssAnon:\(.*\) kB/\1/p' "/proc/$(main_pid)/status") / 1024))
say "installed; skep holds $(($(ps -o rss= -p "$(main_pid)") / 1024)) MiB, of which $heap_mib are heap and stacks"
[ "$heap_mib" -lt 32 ] || fail "too much memory: does skep get huge pages?"
free -m
