# shellcheck shell=bash disable=SC1091
# WireGuard between four nodes in network namespaces; this machine is the router between them, and c and d are behind NAT. Connections last
# and no ping is lost while it is switched on, rotated and switched off, and the router sees no plain text while it is on.
# seconds: 2400
# program: wg
. /story/lib.sh
trap describe_all ERR
server=192.168.1.1:7443 secret=for-pods-only
declare -A pid ip

at() { nsenter --net="/run/netns/$1" "${@:2}"; }
# In the network namespace of a pod: `skep exec` takes seconds under emulation.
pod() { nsenter --net --target "${pid[$1]}" "${@:2}"; }
pid_of() { docker inspect --format '{{.State.Pid}}' "$(docker ps -q --filter "label=skep.io/pod-name=$1")"; }
pings() { pod "$1" busybox ping -c 1 -W 3 "${ip[$2]}" >/dev/null 2>&1; }
downloads() { [ "$(pod "$1" curl -s --max-time 60 "http://${ip[$2]}:8080/large" | wc -c)" = 1048576 ]; }
devices() { at "$1" ip -o link show type wireguard | cut -d: -f2 | xargs; }
keys() { cat /root/[abcd]/wireguard.* | md5sum; }
has_mtu() { pod "$1" ip link show eth0 | grep -q "mtu $2 "; }
# The packets that have matched a counting rule of the router since the last `iptables -Z`.
seen() { iptables -t mangle -L FORWARD -nvx | awk -v rule="$1" '$0 ~ rule { print $1 }'; }

# Makes the namespace $1 with the address $2.2, behind the router that the other arguments run commands on.
plug() {
  local name=$1 network=$2
  shift 2
  ip netns add "$name"
  "$@" ip link add "to-$name" type veth peer name eth0 netns "$name"
  "$@" sh -ec "ip address add $network.1/24 dev to-$name; ip link set to-$name up"
  at "$name" sh -ec "ip link set lo up; ip address add $network.2/24 dev eth0; ip link set eth0 up; ip route add default via $network.1"
}

start_agent() {
  systemd-run --quiet --collect --unit "skep-$1" nsenter --net="/run/netns/$1" \
    skep agent --join "$server" --token "$token" --node-name "$1" --data-dir "/root/$1" --no-ingress "${@:2}"
}

manifest() {
  cat <<YAML
---
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {app: $1}}
spec:
  nodeName: $1
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    image: local/box:1
    command: [sh, -c, 'busybox head -c 1048576 /dev/zero >/tmp/large; busybox httpd -p 8080 -h /tmp; exec busybox nc -ll -p 9000 -e cat']
YAML
}

chatter() { while echo "$secret"; do sleep 0.5; done; }
has_grown() { [ "$(wc -l <"$1")" -gt "$(($2 + 2))" ]; }

# The connections that were opened at the start still carry data, and each ping since then has its answer.
check_traffic() {
  local file lost
  for file in /root/{direct,node-port,pings}; do eventually has_grown "$file" "$(wc -l <"$file")"; done
  # The last answers may still be on their way.
  lost=$(awk -F '[= ]' '/seq=.*ttl/ { seen[$6]; if ($6 > last) last = $6 } END { for (n = 0; n < last - 9; n++) if (!(n in seen)) print n }' /root/pings | xargs)
  [ -z "$lost" ] || fail "$1: pings were lost: $lost"
  say "$1: connections last, no ping is lost"
}

check_encrypted() {
  local node
  iptables -t mangle -Z
  check_traffic "$1"
  for node in b c d; do
    eventually pings a "$node"
    downloads a "$node" || fail "$1: a does not download from $node"
    downloads "$node" a || fail "$1: $node does not download from a"
  done
  ! pings c d || fail "$1: two nodes behind NAT reach each other"
  [ "$(seen STRING) $(seen dpt:8472)" = "0 0" ] || fail "$1: plain text on the wire"
  for node in a b c d; do
    has_mtu "$node" 1440 || fail "$1: the MTU of pod $node"
    [ "$(stat -c %a /root/"$node"/wireguard.*)" = 600 ] || fail "$1: $node has not one key that only root reads"
  done
  say "$1: no plain text, also to nodes behind NAT"
}

# Prints the throughput from node b to node a through skep's tunnel and through one that is set up by hand, and that between their pods.
compare_with_own_tunnel() {
  local name number=0 speeds=() first server
  for name in a b; do
    /story/wg genkey | tee "/root/$name.key" | /story/wg pubkey >"/root/$name.public"
    number=$((number + 1))
    at "$name" sh -ec "ip link add own mtu 1440 type wireguard; /story/wg set own private-key /root/$name.key listen-port 51820
      ip address add 172.29.0.$number/24 dev own; ip link set own up"
  done
  at a /story/wg set own peer "$(</root/b.public)" allowed-ips 172.29.0.2 endpoint 192.168.2.2:51820
  at b /story/wg set own peer "$(</root/a.public)" allowed-ips 172.29.0.1
  mkdir /root/www && head -c 16M /dev/zero >/root/www/huge
  cp /root/www/huge "/proc/${pid[b]}/root/tmp/"
  nsenter --net=/run/netns/b busybox httpd -f -p 8081 -h /root/www &
  server=$! first=$(skep get node/b -o 'jsonpath={.spec.podCIDR}')
  eventually at a curl -sfI http://172.29.0.2:8081/huge
  speed() { "${@:2}" curl -sf -o /dev/null -w '%{speed_download}\n' "http://$1/huge"; }
  for _ in {1..7}; do
    speed 172.29.0.2:8081 at a >>/root/speed.0
    speed "${first%/*}:8081" at a >>/root/speed.1
    speed "${ip[b]}:8080" pod a >>/root/speed.2
  done
  for number in 0 1 2; do speeds+=("$(($(sort -n "/root/speed.$number" | sed -n 4p) / 1000))"); done
  say "kB/s, medians: by hand ${speeds[0]}, skep between the nodes ${speeds[1]}, between their pods ${speeds[2]}"
  kill "$server"
  for name in a b; do at "$name" ip link del own; done
}

iptables -P FORWARD ACCEPT
plug a 192.168.1 env
plug b 192.168.2 env
plug nat 192.168.3 env
plug c 172.31.1 at nat
plug d 172.31.2 at nat
at nat sh -ec 'echo 1 >/proc/sys/net/ipv4/ip_forward; iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE --random; iptables -A FORWARD -i to-+ -o to-+ -j DROP'
iptables -t mangle -A FORWARD -m string --algo bm --string "$secret"
iptables -t mangle -A FORWARD -p udp --dport 8472

skep server --init --advertise "$server" --data-dir /root/server 2>/root/server.log &
make_image
eventually skep get namespaces
token=$(skep token create --role agent --uses 4)
for node in a b c d; do start_agent "$node"; done
eventually skep wait --for=condition=Ready node/a node/b node/c node/d --timeout=60s
skep apply -f - <<YAML
apiVersion: v1
kind: Service
metadata: {name: b}
spec: {type: NodePort, selector: {app: b}, ports: [{port: 9000, nodePort: 30090}]}
$(for node in a b c d; do manifest "$node"; done)
YAML
eventually skep wait --for=condition=Ready pod/a pod/b pod/c pod/d --timeout=60s
for node in a b c d; do
  pid[$node]=$(pid_of "$node")
  ip[$node]=$(skep get "pod/$node" -o 'jsonpath={.status.podIP}')
done
eventually downloads a b
eventually busybox nc -w 3 192.168.1.2 30090 -e true

chatter | pod a busybox nc "${ip[b]}" 9000 >/root/direct &
chatter | busybox nc 192.168.1.2 30090 >/root/node-port &
pod a busybox ping -i 0.05 "${ip[b]}" >/root/pings &
check_traffic "plain text"
[ "$(seen STRING)" -gt 0 ] || fail "the router does not see plain text: this story shows nothing"
! pings a c || fail "VXLAN passes the NAT: this story shows nothing"

closed=(FORWARD -i to-a -o to-b -p udp --dport 7446:7447 -j DROP)
iptables -I "${closed[@]}"
! skep wireguard on 2>/root/refusal || fail "WireGuard is on through a closed firewall"
grep 'open UDP 7446 and 7447' /root/refusal || fail "no advice: $(cat /root/refusal)"
check_traffic "a firewall in the way"
iptables -D "${closed[@]}"
eventually skep wireguard on
skep status | grep 'between nodes: encrypted with WireGuard$'
skep describe node c | grep 'refuses plain text'
check_encrypted "switched on"

skep ipv6 on fd00:1::/64
# shellcheck disable=SC2086 # the four numbers of the address
for node in b c; do ip[$node-6]=$(printf 'fd00:1::%x%02x:%x%02x' ${ip[$node]//./ }); done
eventually pings a b-6
eventually pings a c-6
say "IPv6 passes the tunnels"

before=$(keys)
skep wireguard rotate
pings a b-6 || fail "IPv6 does not follow a rotation"
[ "$(keys)" != "$before" ] || fail "the keys are the same"
check_encrypted "rotated"

before=$(keys)
systemctl stop skep-a
start_agent a
eventually skep exec a -- echo
[ "$(keys)" = "$before" ] || fail "a restart changes the keys"
# The address that a has learned for c is not replaced.
pings a c || fail "a restart cuts off a node behind NAT"
check_encrypted "an agent restarted"

# Node d as it would send without WireGuard, from an address that a knows.
skep annotate node d skep.io/public-address=192.168.3.2
vxlan=$(at d ip -o link show type vxlan | cut -d: -f2 | xargs)
mac=$(at a ip -o link show type vxlan | grep -o '02:73:[0-9a-f:]*')
at d sh -ec "bridge fdb replace $mac dev $vxlan dst 192.168.1.2; ip neigh replace ${ip[a]} lladdr $mac dev $vxlan; ip route add ${ip[a]} dev $vxlan"
echoes() { pod a awk '/^Icmp:/ { count = $10 } END { print count }' /proc/net/snmp; }
before=$(echoes)
! pings d a || fail "plain VXLAN is answered"
[ "$(seen dpt:8472)" -gt 0 ] || fail "no VXLAN was sent: this story shows nothing"
[ "$(echoes)" = "$before" ] || fail "plain VXLAN reaches a pod"
at d ip route del "${ip[a]}"
say "plain VXLAN is refused"

at c ip link del "$(devices c)"
eventually pings c a
say "a deleted device is restored"

systemctl stop skep-d
at d skep reset --yes --force --data-dir /root/d >/dev/null
[ -z "$(devices d)" ] && [ ! -e /root/d ] || fail "a reset leaves the device or the key"
skep delete pod d --force --grace-period=0
skep delete node d
say "a reset removes the device and the key"

skep wireguard off
check_traffic "switched off"
for node in a b c; do
  [ -z "$(devices "$node")" ] && ! compgen -G "/root/$node/wireguard.*" || fail "$node keeps a device or a key"
  has_mtu "$node" 1450 || fail "the MTU of pod $node"
done
downloads a b
eventually pings a b-6
say "IPv6 is back in VXLAN"

# Late, as a full tunnel drops pings.
skep wireguard on
compare_with_own_tunnel

echo 1 >/proc/sys/net/ipv6/conf/all/forwarding
for node in a b; do
  ip address add "fd00:$node::1/64" dev "to-$node" nodad
  at "$node" sh -ec "ip address add fd00:$node::2/64 dev eth0 nodad; ip -6 route add default via fd00:$node::1"
  systemctl stop "skep-$node"
  start_agent "$node" --node-ip "fd00:$node::2"
done
has_endpoint() { at "$1" /story/wg show all endpoints | grep -qF "[fd00:$2::2]"; }
for node in a b; do eventually has_mtu "$node" 1420; done
eventually has_endpoint a b
eventually has_endpoint b a
eventually downloads a b
say "the tunnel moves to IPv6"

# Both ends have lost their session, and hold an address at which nobody answers.
for node in a b; do
  device=$(devices "$node")
  key=$(at "$node" /story/wg show "$device" peers)
  at "$node" /story/wg set "$device" peer "$key" remove peer "$key" endpoint "[fd00:$node::9]:7446"
done
eventually has_endpoint a b
eventually downloads a b
say "a dead endpoint is replaced"
