# shellcheck shell=bash disable=SC1091
# A node with ufw, then with firewalld, set up as docs/network/pod-network.md says, and a second node in a network namespace. Pods reach each other,
# Services and the outside, also after the firewall is reloaded or restarted, and the machine's other ports stay closed.
. /story/lib.sh
trap describe_all ERR
here=192.168.77.1 there=192.168.77.2

neighbour() { nsenter --net=/run/netns/neighbour "$@"; }
# In the network namespace of a pod: `skep exec` takes seconds under emulation.
client() { nsenter --net --target "$client_pid" "$@"; }
far() { nsenter --net --target "$far_pid" "$@"; }
pid_of() { docker inspect --format '{{.State.Pid}}' "$(docker ps -q --filter "label=skep.io/pod-name=$1")"; }
reads() { [ "$("$1" curl -s --max-time 5 "http://$2/")" = hello ]; }

pod() {
  cat <<YAML
---
apiVersion: v1
kind: Pod
metadata: {name: $1, labels: {app: $1}}
spec:
  nodeName: $2
  terminationGracePeriodSeconds: 1
  containers:
  - {name: main, image: 'local/box:1', command: [sh, -c, 'echo hello >/tmp/index.html; exec busybox httpd -f -p 8080 -h /tmp']}
---
apiVersion: v1
kind: Service
metadata: {name: $1}
spec: {type: NodePort, clusterIP: 10.96.0.$3, selector: {app: $1}, ports: [{port: 80, targetPort: 8080, nodePort: 300$3}]}
YAML
}

check() {
  local to
  for to in "$near_ip:8080" "$far_ip:8080" 10.96.0.22 10.96.0.23 "$there:8000" "$here:8000"; do eventually reads client "$to"; done
  for to in "$near_ip:8080" 10.96.0.22; do eventually reads far "$to"; done
  for to in 10.96.0.22 10.96.0.23; do eventually reads env "$to"; done
  for to in "$here:30022" "$here:30023"; do eventually reads neighbour "$to"; done
  eventually client busybox nslookup -type=a near.default.svc.cluster.local 10.96.0.10
  ! reads neighbour "$here:8000" || fail "$1: a port of the machine is open to its neighbour"
  ! reads far 10.96.0.21 || fail "$1: a network policy does not hold"
  say "$1: pods are connected, the machine is closed"
}

ip netns add neighbour
ip link add wire type veth peer name eth0 netns neighbour
ip address add "$here/24" dev wire
ip link set wire up
ip route add default via "$there"
neighbour sh -ec "ip link set lo up; ip address add $there/24 dev eth0; ip link set eth0 up; ip route add default via $here"
mkdir /root/www
echo hello >/root/www/index.html
busybox httpd -p 8000 -h /root/www
neighbour busybox httpd -p 8000 -h /root/www

ufw allow from "$there" to any port 7443 proto tcp
ufw allow from "$there" to any port 7445,8472 proto udp
ufw allow in on sk+
ufw --force enable

# Without the system's D-Bus: the neighbour's engine must not talk to this machine's firewalld.
far_engine=unix:///run/far.sock
DBUS_SYSTEM_BUS_ADDRESS=unix:path=/nonexistent neighbour dockerd -H "$far_engine" --data-root /root/far --exec-root /run/far \
  --pidfile /run/far.pid --containerd-namespace far --bridge none --iptables=false --ip6tables=false 2>/root/far.log &
skep server --init --advertise "$here:7443" --data-dir /root/server 2>/root/server.log &
make_image
eventually docker -H "$far_engine" version
DOCKER_HOST=$far_engine make_image
eventually skep get namespaces
join=(--join "$here:7443" --token "$(skep token create --role agent --uses 2)")
systemd-run --quiet --unit skep skep agent "${join[@]}" --node-name here --data-dir /root/here
neighbour skep agent "${join[@]}" --node-name there --data-dir /root/there --docker-host "$far_engine" 2>/root/there.log &
eventually skep wait --for=condition=Ready node/here node/there --timeout=60s
skep apply -f - <<YAML
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: closed}
spec: {podSelector: {matchLabels: {app: client}}}
$(pod client here 21; pod near here 22; pod far there 23)
YAML
eventually skep wait --for=condition=Ready pod/client pod/near pod/far --timeout=60s
skep get pods -o wide
eventually pid_of client
DOCKER_HOST=$far_engine eventually pid_of far
client_pid=$(pid_of client)
far_pid=$(DOCKER_HOST=$far_engine pid_of far)
near_ip=$(skep get pod/near -o 'jsonpath={.status.podIP}')
far_ip=$(skep get pod/far -o 'jsonpath={.status.podIP}')

check ufw
ufw reload
check "ufw, reloaded"
printf '%s\n' '*filter' '-D FORWARD -j DOCKER-USER' '-F DOCKER-USER' '-X DOCKER-USER' COMMIT | iptables-restore --noflush
check "ufw, an engine without DOCKER-USER"
ufw disable

firewall-offline-cmd --zone=internal --add-source="$there"
firewall-offline-cmd --zone=internal --add-port=7443/tcp --add-port=7445/udp --add-port=8472/udp
systemctl start firewalld
eventually firewall-cmd --state
check firewalld
firewall-cmd --reload
check "firewalld, reloaded"
systemctl restart firewalld
eventually firewall-cmd --state
check "firewalld, restarted"

systemctl stop skep
firewall-cmd --zone=trusted --remove-interface=sk+
! reads client "$near_ip:8080" || fail "firewalld lets pods through by itself: this story shows nothing"
systemd-run --quiet --unit skep skep agent --join "$here:7443" --node-name here --data-dir /root/here
check "firewalld, running before the agent"

systemctl stop skep
skep reset --yes --force --data-dir /root/here
[ -z "$(firewall-cmd --zone=trusted --list-interfaces)" ] || fail "firewalld still trusts the interfaces of pods"
! iptables -S | grep skep- || fail "rules are left in iptables"
say "a reset leaves nothing in the firewalls"
