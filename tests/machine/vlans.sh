# shellcheck shell=bash disable=SC1091
# packages: dnsmasq-base
# Second interfaces of the types that need kernel modules: ipvlan, a VLAN, and macvlan on a VLAN that skep creates. Each gets a lease.
. /story/lib.sh
make_image
install_skep

plant() { ip netns exec plant "$@"; }
ip netns add plant
ip link add trunk up type veth peer name lan netns plant
plant ip link set lan up
plant ip address add 192.168.10.1/24 dev lan
for tag in 20 30; do
  plant ip link add link lan name "lan.$tag" up type vlan id "$tag"
  plant ip address add "192.168.$tag.1/24" dev "lan.$tag"
done
plant dnsmasq --port=0 --no-ping --leasefile-ro --log-facility=/run/dhcp.log --dhcp-option=option:T1,10 \
  --dhcp-range=192.168.10.50,192.168.10.50,2m --dhcp-range=192.168.20.50,192.168.20.50,2m --dhcp-range=192.168.30.50,192.168.30.50,2m

# define NAME FIELDS
define() {
  skep apply -f - <<YAML
apiVersion: k8s.cni.cncf.io/v1
kind: NetworkAttachmentDefinition
metadata: {name: $1}
spec: {config: '{$2, "ipam": {"type": "dhcp"}}'}
YAML
}

# start NAME NETWORKS
start() {
  skep apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1, annotations: {k8s.v1.cni.cncf.io/networks: '$2'}}
spec: {terminationGracePeriodSeconds: 1, containers: [{name: main, image: "local/box:1", command: [sleep, "1000000"]}]}
YAML
}

has_event() { [[ $(skep events) == *"$1"* ]]; }
is_renewed() { [ "$(grep -c "DHCPACK.* $1 " /run/dhcp.log)" -ge 4 ]; }

define shared '"type": "ipvlan", "master": "trunk"'
define tagged '"type": "vlan", "master": "trunk", "vlanId": 20'
define stacked '"type": "macvlan", "master": "trunk.30"'
start gateway shared,tagged,stacked
skep wait --for=condition=Ready pod/gateway --timeout=180s || fail "the pod does not start"

say "an address in use, and a second pod on one tag"
start twin '[{"name": "shared", "ips": ["192.168.10.1/24"]}]'
start second tagged
eventually has_event "address 192.168.10.1 is in use by the device"
eventually has_event "a tag can have only one"

for subnet in 10 20 30; do
  plant busybox ping -c 1 "192.168.$subnet.50" || fail "192.168.$subnet.50 does not answer"
  eventually is_renewed "192.168.$subnet.50"
done
! has_event LeaseNotRenewed || fail "the server's answer to a renewal has not arrived"
