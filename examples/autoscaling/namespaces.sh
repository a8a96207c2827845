#!/usr/bin/env bash
# A hook program whose machines are network namespaces of this host, each with a Docker engine and an agent.
# usage: namespaces.sh SETTINGS list|create|delete
#
# SETTINGS is a file of shell variables:
#   state=/var/lib/skep-machines   a directory for the machines; a short path, as it holds sockets
#   bridge=br0                     the bridge that they are plugged into, from which the servers are reached
#   network=192.168.99             its /24: the gateway is .254, machines get .100 to .199
#   skep=/usr/local/bin/skep
#   images=/srv/images.tar         optional: loaded into each engine
#   agent_flags=(--max-pods 20)    optional
set -euo pipefail
images='' agent_flags=()
# shellcheck source=/dev/null
. "$1"
: "${state:?}" "${bridge:?}" "${network:?}" "${skep:?}"
dir=$state/$MACHINE_POOL/$MACHINE_NAME
namespace=skep-$MACHINE_NAME

list() {
  local separator='' machine
  printf '{"machines": ['
  for machine in "$state/$MACHINE_POOL"/*/started; do
    [ -e "$machine" ] || continue
    printf '%s{"name": "%s"}' "$separator" "$(basename "$(dirname "$machine")")"
    separator=', '
  done
  echo ']}'
}

# Daemons get a session and a log of their own, and not the lock.
start() { setsid nsenter --net="/run/netns/$namespace" "$@" </dev/null >>"$dir/log" 2>&1 9>&- & }
engine() { docker -H "unix://$dir/docker.sock" "$@"; }

plug_in() {
  local host=100
  ip netns add "$namespace"
  # The name of the link reserves the address.
  until ip link add "machine$host" type veth peer name eth0 netns "$namespace"; do
    ((++host < 200)) || { echo "no address is free in $network.0/24" >&2; exit 1; }
  done
  ip link set "machine$host" master "$bridge" up
  ip -n "$namespace" link set lo up
  ip -n "$namespace" link set eth0 up
  ip -n "$namespace" address add "$network.$host/24" dev eth0
  ip -n "$namespace" route add default via "$network.254"
}

create() {
  [ ! -e "$dir/started" ] || return 0
  delete # what an interrupted attempt has left
  mkdir -p "$dir"
  plug_in
  start dockerd --data-root "$dir/data" --exec-root "$dir/x" --pidfile "$dir/pid" -H "unix://$dir/docker.sock"
  until engine version >/dev/null 2>&1; do
    kill -0 $! || { tail -n 1 "$dir/log" >&2; exit 1; }
    sleep 0.2
  done
  [ -z "$images" ] || engine load -q -i "$images"
  SKEP_TOKEN=$JOIN_TOKEN start "$skep" agent --join "$JOIN_SERVERS" --node-name "$MACHINE_NAME" --pool "$MACHINE_POOL" \
    ${MACHINE_ZONE:+--zone "$MACHINE_ZONE"} --data-dir "$dir/agent" --docker-host "unix://$dir/docker.sock" "${agent_flags[@]}"
  echo $! >"$dir/started"
}

processes() { ip netns pids "$namespace"; }

delete() {
  if [ -e "/run/netns/$namespace" ]; then
    # The agent first, or it would start the containers again; then the engine, which stops them.
    for file in "$dir/started" "$dir/pid"; do
      pid=$(cat "$file" 2>/dev/null) || continue
      if grep -qx "$pid" <<<"$(processes)"; then kill "$pid"; fi
      while grep -qx "$pid" <<<"$(processes)"; do sleep 0.2; done
    done
    processes | xargs -r kill -KILL || true
    ip netns delete "$namespace"
  fi
  awk -v dir="$dir/" 'index($2, dir) == 1 { print $2 }' /proc/self/mounts | sort -r | xargs -r -n1 umount -l
  rm -rf --one-file-system "$dir"
}

case $2 in
list) list ;;
create | delete)
  # A new leader may repeat a call while the old one's is still running.
  mkdir -p "$state"
  exec 9>"$state/${MACHINE_NAME:?}.lock"
  flock 9
  "$2"
  ;;
*) echo "unknown action $2" >&2; exit 2 ;;
esac
