# shellcheck shell=bash disable=SC2034,SC2154
# Shared by the stories of two machines. `run` sets $work, $directory and $program.
declare -A address=([a]=192.168.7.1 [b]=192.168.7.2) other=([a]=b [b]=a)

say() { printf '# %s\n' "$*"; }
skep() { "$program" "$@"; }
# In a process group of its own, the command would miss Ctrl-C, and the machines would run on.
timeout() { command timeout --foreground "$@"; }
fail() { printf 'FAILED: %s\n' "$*"; describe_all; exit 1; }

describe_all() {
  skep get nodes,pods -o wide || true
  skep volume ls || true
  skep events | tail -n 20 || true
  each 'cat /proc/drbd; dmesg | grep drbd | tail -n 30; journalctl -u skep --no-pager -n 30' || true
}

# Waits until a command succeeds; two emulated machines are slow.
eventually() {
  local deadline=$((SECONDS + 400))
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$deadline" ] || fail "not within 400 s: $*"
    sleep 1
  done
}

power_on() {
  qemu-system-x86_64 -cpu Nehalem -accel tcg -m 2048 -nodefaults -display none -no-reboot -kernel "$directory/kernel" -initrd "$directory/initrd" \
    -append "root=/dev/vda rw console=ttyS0 quiet mitigations=off norandmaps init_on_alloc=0 cryptomgr.notests pair.name=$1 pair.address=${address[$1]}" \
    -drive "file=$work/$1.disk,if=virtio,format=qcow2" -drive "file=$work/luggage.disk,if=virtio,format=raw,readonly=on" \
    -nic "tap,ifname=to-$1,script=no,downscript=no,model=virtio-net-pci,mac=52:54:00:00:00:0$1" \
    -device qemu-xhci -monitor "tcp:127.0.0.1:440${address[$1]##*.},server,nowait" \
    -serial "file:$work/$1.console" -serial "file:$work/$1.output" -daemonize -pidfile "$work/$1.pid"
}

power_off() {
  local name pids=()
  for name; do pids+=("$(<"$work/$name.pid")") && rm "$work/$name.pid"; done
  kill -9 "${pids[@]}"
  # The emulator has a lock on its disk until it is gone.
  for name in "${pids[@]}"; do tail --pid "$name" --sleep-interval 0.1 --follow /dev/null; done
}

await() { eventually on "$1" true; }

# Runs a command on a machine, with its output and its success.
on() {
  local answer
  answer=$(printf '(set -e; %s) </dev/null 2>&1; echo "ended: $?"; exit\n' "$2" | timeout 300 busybox nc -w 3 "${address[$1]}" 2323)
  printf '%s' "${answer%ended: *}"
  [ "${answer##*ended: }" = 0 ]
}

each() { on a "$1" && on b "$1"; }

# Has `skep` talk to the server of this machine.
use_server() {
  export SKEP_CONFIG=$work/config
  [ "$1" = a ] || SKEP_CONFIG=$work/b.config
}

has_three_voters() { [ "$(skep member list | grep -Ec '(leader|voter|witness) +Ready')" = 3 ]; }

# The field of the volume of a claim.
of_volume() { skep get pv "$(skep get pvc "$1" -o 'jsonpath={.spec.volumeName}')" -o "jsonpath={$2}"; }
primary() { of_volume "$1" .status.replication.primary; }
is_redundant() { [ "$(of_volume "$1" '.status.replication.copies[*].state')" = 'Current Current' ]; }
says() { skep volume ls "$1" | grep -q "$2"; }

# Drops the packets of these ports on a machine, until `mend`.
cut_ports() {
  on "$1" "for chain in 'INPUT -i' 'OUTPUT -o'; do iptables -t mangle -A \$chain e+ -p tcp -m multiport --ports $2 -j DROP; done"
}
mend() { on "$1" 'iptables -t mangle -F INPUT; iptables -t mangle -F OUTPUT'; }
