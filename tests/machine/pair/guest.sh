# shellcheck shell=bash disable=SC2120
# Runs at each boot of one of the two machines: sets up its network, and runs the commands that the stories send to port 2323.
set -euo pipefail
for word in $(</proc/cmdline); do
  case $word in
    pair.name=*) hostname "${word#*=}" ;;
    pair.address=*) address=${word#*=} ;;
  esac
done
device=$(basename /sys/class/net/e*)
ip address add "$address/24" dev "$device"
ip link set "$device" up
ip route add default via 192.168.7.3

start_skep() {
  systemd-run --quiet --unit skep --setenv SKEP_CONFIG=/root/.skep/config --property Restart=always /story/program up "$@"
}
export -f start_skep
[ ! -e /var/lib/skep ] || start_skep
exec busybox nc -ll -p 2323 -e bash
