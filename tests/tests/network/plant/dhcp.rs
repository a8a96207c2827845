//! A pod with a lease of dnsmasq: multicast, routes, a dead agent, and a drain.

use std::{
    net::{Ipv4Addr, UdpSocket},
    time::Duration,
};

use serde_json::json;
use skep_tests::assert_contains;

use super::{Attached, Plant, ROUTED, names};
use crate::{
    site::{ECHO, until},
    sockets::End,
};

#[test]
fn a_pod_keeps_its_lease_and_its_multicast_through_a_drain() {
    let mut plant = Plant::start();
    plant
        .cluster()
        .ok(&["label", "namespace/default", "skep.io/mtls=permissive"]);
    plant.deploy("gateway", "plant");
    plant.wait_for_warning("NetworkAttachmentDefinition default/plant does not exist");
    plant.define("plant", &json!({"type": "macvlan", "ipam": {"type": "dhcp"}}));
    let first = plant.attached("gateway", "");
    it_is_a_device_of_the_plant(&plant, &first);
    the_cluster_stays_on_eth0(&plant, &first);
    names::the_config_map_takes_effect_in_a_running_pod(&plant, &first);

    let node = plant.cluster().agents[first.node].name.clone();
    plant.cluster().ok(&["drain", &node]);
    let second = plant.attached("gateway", &first.name);
    assert_ne!(second.node, first.node);
    assert_eq!(
        (second.net1.address, &second.mac),
        (first.net1.address, &first.mac)
    );
    it_is_a_device_of_the_plant(&plant, &second);
    the_lease_is_renewed_with_and_without_an_agent(&mut plant, &second);
}

fn it_is_a_device_of_the_plant(plant: &Plant, pod: &Attached) {
    let address = pod.net1.address;
    assert!(plant.is_served_at(&address.to_string()));
    multicast_arrives(&pod.net1, &plant.switch);
    multicast_arrives(&plant.switch, &pod.net1);
    let routed = format!("curl -s --noproxy '*' -m 20 --interface {ROUTED} http://{address}:8080/version");
    assert_eq!(plant.switch.run(&routed), "v1");
    assert_eq!(pod.net1.run("cat /proc/sys/net/ipv4/conf/net1/forwarding"), "0\n");
}

/// Neither end names an interface, as in most programs.
fn multicast_arrives(sender: &End, receiver: &End) {
    let group = Ipv4Addr::new(239, 1, 2, 3);
    let [from, to] = [sender, receiver].map(|end| {
        end.namespace
            .run(|| UdpSocket::bind("0.0.0.0:4840"))
            .unwrap()
            .unwrap()
    });
    to.join_multicast_v4(&group, &Ipv4Addr::UNSPECIFIED).unwrap();
    to.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
    until("a datagram for the group arrives", || {
        from.send_to(b"reading", (group, 4840)).unwrap();
        to.recv_from(&mut [0; 16])
            .is_ok_and(|(_, source)| source.ip() == sender.address)
    });
}

fn the_cluster_stays_on_eth0(plant: &Plant, pod: &Attached) {
    let cluster = plant.cluster();
    assert_contains(
        &pod.net1.run("ip route"),
        "10.0.0.0/8 via 192.168.99.254 dev net1",
    );
    let node = plant.node(pod.node);
    node.serve(ECHO);
    assert_eq!(pod.eth0.echo(node.port(ECHO)).unwrap().seen_as, pod.eth0.address);
    cluster.apply("{apiVersion: v1, kind: Service, metadata: {name: gateway}, spec: {type: NodePort, externalTrafficPolicy: Local, selector: {app: gateway}, ports: [{port: 8080, nodePort: 30080}]}}");
    until("a client of the plant reaches the node port", || {
        plant.switch.get(node.port(30080), "/version").is_ok()
    });
    assert_eq!(
        cluster.ok(&[
            "exec",
            &pod.name,
            "--",
            "wget",
            "-qO-",
            "http://gateway:8080/version"
        ]),
        "v1"
    );
}

fn the_lease_is_renewed_with_and_without_an_agent(plant: &mut Plant, pod: &Attached) {
    let is_renewed = |plant: &Plant| {
        let count = || {
            plant
                .dhcp_log()
                .matches(&format!("DHCPACK(switch) {} {}", pod.net1.address, pod.mac))
                .count()
        };
        let before = count();
        until("the server renews the lease", || count() > before);
    };
    let discoveries = plant.dhcp_log().matches("DHCPDISCOVER").count();
    let filtered = plant.switch.run(
        "nft 'add table ip plant; add chain ip plant early { type filter hook input priority 0; }; \
         add rule ip plant early ip daddr 255.255.255.255 udp dport 67 drop' && echo filtered",
    );
    assert_eq!(filtered, "filtered\n");
    // Only a request to the leasing server's own address arrives.
    is_renewed(plant);
    plant.switch.run("nft delete table ip plant");
    pod.net1.serve(ECHO);
    let mut open = plant.switch.echo(pod.net1.port(ECHO)).unwrap();
    plant.site.cluster.agents[pod.node].kill();
    is_renewed(plant);
    plant.site.cluster.agents[pod.node].kill_with_companions();
    plant
        .site
        .cluster
        .start_agent(pod.node, &plant.site.machines[pod.node]);
    is_renewed(plant);
    assert!(open.repeats("still open"));
    assert_eq!(plant.dhcp_log().matches("DHCPDISCOVER").count(), discoveries);
}
