# shellcheck shell=bash disable=SC1091
# Shared by the stories of a whole machine. Each runs as root in the machine, in the order in which `boot` was given them.
set -euo pipefail
export SKEP_CONFIG=/root/.skep/config

say() { printf '# %s\n' "$*"; }
fail() { printf 'FAILED: %s\n' "$*"; describe_all; exit 1; }

describe_all() {
  # Tells an overloaded machine from a part that hangs.
  top -b -n 2 -d 5 -c -w 160 | tac | sed '/^top - /q' | tac | head -n 20 || true
  skep get nodes,pods -A -o wide || true
  skep describe nodes || true
  skep describe pods -A | tail -n 40 || true
  journalctl -u skep --no-pager -n 40 || true
  docker ps -a || true
}

# Waits until a command succeeds; an emulated machine is slow.
eventually() {
  local deadline=$((SECONDS + 240))
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || fail "not within 240 s: $*"
    sleep 0.5
  done
}

# skep as a service that does not wait for Docker, as people install it.
install_skep() {
  cat >/etc/systemd/system/skep.service <<'UNIT'
[Unit]
Description=skep
[Service]
Type=notify
NotifyAccess=all
Environment=SKEP_CONFIG=/root/.skep/config
ExecStart=/usr/local/bin/skep up
Restart=always
TimeoutStartSec=300
[Install]
WantedBy=multi-user.target
UNIT
  systemctl daemon-reload
  systemctl enable --quiet --now skep
  eventually skep wait --for=condition=Ready nodes --all --timeout=60s
}

# An image of busybox alone.
make_image() {
  local root applet
  root=$(mktemp -d)
  mkdir -p "$root"/{bin,tmp,dev,proc,sys}
  cp "$(command -v busybox)" "$root/bin/busybox"
  for applet in sh cat echo sleep tail kill wc; do ln -s busybox "$root/bin/$applet"; done
  chmod 755 "$root"
  tar -C "$root" -c . | docker import -c 'ENV PATH=/bin' - local/box:1 >/dev/null
  rm -rf "$root"
}

running_containers() { docker ps -q --filter label=skep.io/container-kind=app | wc -l; }

main_pid() { systemctl show --value --property MainPID skep; }

# True if the service runs the program $1: itself, or as its child since a trial.
runs_program() {
  local pid
  for pid in $(main_pid) $(pgrep -P "$(main_pid)"); do
    cmp --silent "$1" "/proc/$pid/exe" && return
  done
}

# The Debian packages in /story take over the running service, in which the workload $1 must keep answering. Then the image runs a server.
try_packages() {
  local before version
  before=$(docker ps -q | sort)
  for version in 1 2; do
    dpkg --install "/story/skep-$version.deb"
    [ "$version" = 2 ] || /usr/bin/skep install up
    eventually runs_program "/story/packaged-$version"
    eventually skep exec "$1" -- echo
  done
  ls /usr/share/{man/man1/skep.1.gz,bash-completion/completions/skep,zsh/vendor-completions/_skep} || fail "the package lacks its docs"
  dpkg --remove skep
  systemctl --quiet is-active skep && fail "the service has outlived its package"
  [ "$(docker ps -q | sort)" = "$before" ] || fail "the packages have touched containers"
  say "installed, upgraded and removed as a package; the containers are the same"

  docker load -qi /story/image.tar.gz
  docker run -d --name skep -p 7443:7443 skep:1 server --init --name a --advertise 172.17.0.1
  eventually docker exec skep skep token create --role agent
  say "a server runs in the container image"
}
