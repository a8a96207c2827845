#!/usr/bin/env bash
# A shop with its database on three machines that have no route outside and empty engines: installed from one bundle,
# upgraded with a delta while a link is cut, and repaired with an empty machine. Machines are network namespaces.
# usage: examples/offline.sh PATH-TO-SKEP     as root, with helm, busybox and redis-server installed
set -euo pipefail

skep_binary=$(realpath "${1:?usage: examples/offline.sh PATH-TO-SKEP}")
repository=$(realpath "$(dirname "$0")/..")
PATH=$PATH:$repository/target/clients/bin
[ "$(id -u)" = 0 ] || { echo "network namespaces need root" >&2; exit 1; }
for program in helm busybox redis-server redis-cli dockerd; do
  command -v "$program" >/dev/null || { echo "$program is missing: ./dev demo --offline installs it" >&2; exit 1; }
done
work=$(mktemp -d /tmp/skep-offline.XXXXXX)
prefix=skep-offline-$$
server=192.168.77.1:7443
declare -A engines=()
cd "$work"

say() { printf '\n\033[1;36m# %s\033[0m\n' "$*"; }
show() { printf '\033[1m$ %s\033[0m\n' "$*"; }
on() { nsenter --net="/run/netns/$prefix-$1" env DOCKER_HOST="unix://$work/$1/docker.sock" SKEP_CONFIG="$work/$1/config" "${@:2}"; }
quiet() { on node-1 "$work/bin/skep" "$@"; }
skep() { show "skep $*"; quiet "$@"; }

until_ok() {
  for _ in $(seq 1 600); do "$@" >/dev/null 2>&1 && return; sleep 0.2; done
  "$@"
}

# Ends skep's processes on a machine, then its containers and its engine.
switch_off() {
  local pid
  for pid in $(ip netns pids "$prefix-$1"); do
    [ ! "/proc/$pid/exe" -ef "$work/bin/skep" ] || kill -KILL "$pid" || true
  done
  on "$1" sh -c 'docker ps -aq | xargs -r docker rm -f' || true
  [ ! -d "$1/agent" ] || on "$1" "$work/bin/skep" reset --data-dir "$work/$1/agent" --yes || true
  kill "$(cat "$1/pid")" || true
  wait "${engines[$1]}" || true
  ip netns delete "$prefix-$1"
  unset "engines[$1]"
} >/dev/null 2>&1

tidy_up() {
  trap - EXIT INT TERM
  for machine in "${!engines[@]}"; do switch_off "$machine"; done
  ip netns delete "$prefix-switch" 2>/dev/null || true
  awk -v dir="$work/" 'index($2, dir) == 1 { print $2 }' /proc/self/mounts | xargs -r -n1 umount -l 2>/dev/null || true
  rm -rf "$work"
}
trap tidy_up EXIT
trap 'exit 130' INT TERM

# A namespace with an empty engine, which a Ctrl-C does not reach: tidy_up needs it.
switch_on() {
  mkdir "$1"
  ip netns add "$prefix-$1"
  on "$1" ip link set lo up
  nsenter --net="/run/netns/$prefix-$1" setsid dockerd --data-root "$work/$1/docker" --exec-root "$work/$1/run" \
    --pidfile "$work/$1/pid" -H "unix://$work/$1/docker.sock" >"$1/docker.log" 2>&1 &
  engines[$1]=$!
  until_ok on "$1" docker version
}

add_machine() {
  switch_on "node-$1"
  on switch ip link add "wire-$1" up master lan type veth peer name eth0 netns "$prefix-node-$1"
  on "node-$1" sh -c "ip address add 192.168.77.$1/24 dev eth0 && ip link set eth0 up"
}

join() {
  on "$1" "$work/bin/skep" agent --node-name "$1" --data-dir "$work/$1/agent" --join "$server" \
    --token "$(quiet token create --role agent 2>/dev/null)" >"$1/agent.log" 2>&1 &
  until_ok quiet wait --for=condition=Ready "node/$1"
}

import() { tar -C "$1" --sort=name -c . | on office docker import -c "CMD $3" -c 'ENV PATH=/bin' - "registry.internal/$1:$2" >/dev/null; }

make_images() {
  mkdir -p shop/{bin,www} redis/bin
  for program in redis-server redis-cli; do
    cp -L "$(command -v "$program")" redis/bin/
    ldd "redis/bin/$program" | grep -o '/[^ ]*' | xargs cp -Lu --parents -t redis
  done
  cp --parents /etc/ld.so.cache redis
  import redis 7 '["redis-server"]'
  cp "$(command -v busybox)" shop/bin/
  for applet in sh httpd wget; do ln -s busybox "shop/bin/$applet"; done
  head -c 20M /dev/urandom >shop/www/catalog
  for version in v1 v2; do
    echo "$version" | tee shop/www/ready >shop/www/version
    import shop "$version" '["sh", "-c", "trap exit TERM; httpd -f -p 8080 -h /www & wait"]'
  done
}

create() { show "skep bundle create $*"; on office "$skep_binary" bundle create "$@"; }

ask() {
  quiet rollout status deployment/shop-web --timeout=180s >/dev/null
  skep exec deployment/shop-web -- wget -qO- http://shop-web/version
}

say "In the office: a chart, its images, Helm and skep become one signed file"
switch_on office
make_images
cp -r "$repository/examples/charts/shop" chart
echo '{web: {minReplicas: 3}, ingress: {enabled: false}}' >site.yaml
create --chart chart --values site.yaml -o shop.bundle

say "On site: three machines with empty engines, and this is their only route"
ip netns add "$prefix-switch"
on switch ip link add lan up type bridge
for number in 1 2 3; do add_machine "$number"; done
on node-1 ip route show dev eth0
show "tar xf shop.bundle install.sh && sh install.sh shop.bundle"
tar xf shop.bundle install.sh
PREFIX=$work on node-1 sh install.sh shop.bundle
quiet server --init --name server --advertise "$server" --data-dir "$work/node-1/server" >node-1/server.log 2>&1 &
until_ok quiet get namespaces
for number in 1 2 3; do join "node-$number"; done
skep image settings --offline

say "From the stick to a running shop"
skep bundle verify shop.bundle --key office/bundle.pub
skep bundle install shop.bundle --key office/bundle.pub --yes
ask
skep exec shop-database-0 -- redis-cli set stock 12

say "The next version is a small delta; a cable is pulled for five seconds while it installs"
create --chart chart --values site.yaml --set web.image=registry.internal/shop:v2 --since shop.bundle -o shop-2.bundle
on switch sh -c 'sleep 1; ip link set wire-3 down; sleep 5; ip link set wire-3 up' &
skep bundle install shop-2.bundle --key office/bundle.pub --yes
wait $!
ask

say "The stick is gone and a machine dies: its empty replacement gets the images from the others"
rm shop.bundle shop-2.bundle
dead='node-3'
[ "$(quiet get pod/shop-database-0 -o 'jsonpath={.spec.nodeName}')" != "$dead" ] || dead='node-2'
switch_off "$dead"
add_machine 4
join node-4
skep node remove "$dead" --yes
skep rollout restart deployment/shop-web
ask
skep get pods -o wide

say "And back to the first version, with the data"
skep app rollback shop
ask
skep exec shop-database-0 -- redis-cli get stock
skep image ls
