#!/bin/sh
# Installs skep from a bundle, without a network; and the container engine, if the machine has none and the bundle has one.
# A bundle's crun is installed too, and registered with the engine. So are the programs that render its sources.
set -eu

usage() {
  cat <<'TEXT'
usage: sh install.sh BUNDLE [[--tpm] up|server|agent [FLAG...]]

  sh install.sh shop.bundle                  only the program, the engine and crun
  sh install.sh shop.bundle up               a cluster of this machine, as a service
  sh install.sh shop.bundle server --init    the first server; `agent --join ...` for a node

PREFIX: where programs go, /usr/local unless set.
TEXT
}

say() { printf '%s\n' "$*" >&2; }
fail() { say "install.sh: $*"; exit 1; }
has() { command -v "$1" >/dev/null 2>&1; }

architecture() {
  case $(uname -m) in
    x86_64) echo amd64 ;;
    aarch64 | arm64) echo arm64 ;;
    *) fail "skep runs on x86_64 and aarch64, not on $(uname -m)" ;;
  esac
}

# The lines of SHA256SUMS whose member begins with $1.
members() { grep -F "  $1" "$work/SHA256SUMS"; }

# Unpacks the members that begin with $1 into the directory $2, and checks them. A member is a link to the blob of its digest.
unpack() {
  mkdir "$2"
  members "$1" | while read -r digest member; do
    file=$2/${member##*/}
    tar -xOf "$bundle" "blobs/sha256/$digest" >"$file" ||
      fail "cannot unpack $member: is the disk full, or is $bundle a delta or cut short?"
    [ "$(sha256sum <"$file")" = "$digest  -" ] || fail "$member is damaged: copy $bundle again"
  done
}

install_program() {
  members "bin/skep-$arch.gz" >/dev/null || fail "$bundle has no program for $arch: add one with skep bundle create --program FILE"
  unpack "bin/skep-$arch.gz" "$work/bin"
  gzip -dc "$work/bin/skep-$arch.gz" >"$work/skep"
  chmod 755 "$work/skep"
  version=$("$work/skep" --version) || fail "the bundle's program does not run on this machine: bundle a static one"
  sync "$work/skep"
  mv -f "$work/skep" "$bin/skep"
  say "installed $version as $bin/skep"
}

# Docker's archive of static programs comes without a unit.
install_static_engine() {
  tar -xzf "$1" -C "$bin" --strip-components 1 --no-same-owner
  has iptables || say "Docker needs the package iptables, which this machine lacks"
  [ -d /run/systemd/system ] || return 0
  cat >/etc/systemd/system/docker.service <<UNIT
[Unit]
Description=Docker engine
After=network.target

[Service]
Type=notify
Environment="PATH=$bin:/usr/sbin:/usr/bin:/sbin:/bin"
ExecStart="$bin/dockerd"
Restart=always
Delegate=yes
KillMode=process
TasksMax=infinity
TimeoutStartSec=0

[Install]
WantedBy=multi-user.target
UNIT
  systemctl daemon-reload
}

install_engine() {
  say "installing the container engine from the bundle"
  engine=$work/engine
  unpack "engine/$arch/" "$engine"
  if has dpkg && [ -n "$(find "$engine" -name '*.deb')" ]; then
    DEBIAN_FRONTEND=noninteractive dpkg --install --refuse-downgrade "$engine"/*.deb ||
      fail "the engine needs the packages named above: add them with skep bundle create --engine FILE"
  elif has rpm && [ -n "$(find "$engine" -name '*.rpm')" ]; then
    rpm --upgrade --replacepkgs "$engine"/*.rpm ||
      fail "the engine needs the packages named above: add them with skep bundle create --engine FILE"
  else
    set -- "$engine"/*gz
    [ -f "$1" ] || fail "the bundle's engine is packaged for another distribution: Docker's static archive suits all"
    install_static_engine "$1"
  fi
  if [ -d /run/systemd/system ]; then systemctl enable --quiet --now docker; else say "start the engine: dockerd"; fi
}

# Pods run without crun too, so only a damaged bundle ends the installation.
install_crun() {
  unpack "bin/crun-$arch.gz" "$work/runtime"
  gzip -dc "$work/runtime/crun-$arch.gz" >"$work/crun"
  chmod 755 "$work/crun"
  if ! "$work/crun" --version >/dev/null; then
    say "the bundle's crun does not run on this machine, and is left out: bundle a static one"
    return
  fi
  sync "$work/crun"
  mv -f "$work/crun" "$bin/crun"
  say "installed $bin/crun"
  "$bin/skep" install --crun || say "crun is not registered: pods run with the engine's default runtime"
}

# Servers run it as the user nobody. A program that the machine has stays.
install_renderer() {
  if [ -x "$bin/$1" ] || [ -x "/usr/bin/$1" ] || ! members "bin/$1-$arch.gz" >/dev/null; then return; fi
  unpack "bin/$1-$arch.gz" "$work/$1"
  gzip -dc "$work/$1/$1-$arch.gz" >"$work/$1/$1"
  chmod 755 "$work/$1/$1"
  sync "$work/$1/$1"
  mv -f "$work/$1/$1" "$bin/$1"
  say "installed $bin/$1"
}

case ${1:-} in
  -h | --help) usage; exit ;;
  '') usage >&2; exit 2 ;;
esac
[ -f "$1" ] || fail "there is no file $1"
# With a colon before the first slash, tar would look for another host.
case $1 in /*) bundle=$1 ;; *) bundle=./$1 ;; esac
shift
bin=${PREFIX:-/usr/local}/bin
PATH=$bin:$PATH:/usr/sbin:/sbin
arch=$(architecture)
# Not in /tmp, which may be in memory or forbid programs.
{ mkdir -p "$bin" && work=$(mktemp -d "$bin/.skep.XXXXXX"); } || fail "cannot write to $bin: run as root, or set PREFIX"
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
tar -xOf "$bundle" SHA256SUMS >"$work/SHA256SUMS" || fail "$bundle is not a bundle, or is cut short: copy it again"

role=
wants_crun=true
for word; do
  case $word in
    up | server | agent) role=${role:-$word} ;;
    --no-crun | --docker-host | --docker-host=*) wants_crun=false ;;
  esac
done

install_program
if [ "$role" != agent ] && tar -xOf "$bundle" index.json 2>/dev/null | grep -qF skep.io/snapshots/sources@; then
  for renderer in helm kustomize sops; do install_renderer "$renderer"; done
fi
if [ "$role" != server ] && ! has dockerd && [ -z "${DOCKER_HOST:-}" ] && [ ! -S /run/docker.sock ]; then
  if members "engine/$arch/" >/dev/null; then
    install_engine
  else
    say "neither this machine nor the bundle has a container engine: install the package docker.io (Debian, Ubuntu),"
    say "moby-engine (Fedora), docker-ce (RHEL) or docker (SUSE, Alpine, Arch); skep waits for it"
  fi
fi
if [ "$role" != server ] && "$wants_crun" && [ -z "${DOCKER_HOST:-}" ] && members "bin/crun-$arch.gz" >/dev/null; then
  install_crun
fi
[ $# -eq 0 ] || "$bin/skep" install "$@"
