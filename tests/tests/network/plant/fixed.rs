//! Fixed addresses: beside the CNI plug-ins, in use by a device or a pod, through a rollout, and from a Compose file.

use std::fs;

use serde_json::{Value, json};
use skep_net_plan::attachment::ASSIGNMENT;
use skep_tests::{WEB_V1, assert_contains};

use super::{Attached, Plant};
use crate::site::until;

const ADDRESSES: [&str; 2] = ["192.168.99.20/24", "2001:db8:99::20/64"];
const DESCRIBE: &str = "ip -j -d address show net1; ip -j route show dev net1";

#[test]
fn a_fixed_address_has_one_owner_at_a_time() {
    let plant = Plant::start();
    let config = json!({
        "cniVersion": "1.0.0", "name": "plant", "type": "macvlan", "master": "eth0", "mode": "private", "mtu": 1400, "mac": "02:00:00:00:99:20",
        "ipam": {
            "type": "static",
            "addresses": [{"address": ADDRESSES[0], "gateway": "192.168.99.254"}, {"address": ADDRESSES[1]}],
            "routes": [{"dst": "172.16.0.0/12"}, {"dst": "203.0.113.0/24", "gw": "192.168.99.253"}],
        },
    });
    let expected = made_by_the_plugins(&plant, &config);
    plant.define("plant", &config);
    let first = a_pod_waits_while_a_device_has_its_address(&plant);
    assert_eq!(summary(&first.net1.run(DESCRIBE)), expected);

    plant.cluster().ok(&["rollout", "restart", "deployment/press"]);
    let second = plant.attached("press", &first.name);
    assert!(plant.is_served_at("192.168.99.20") && plant.is_served_at("[2001:db8:99::20]"));
    plant.switch.run("ip address add 192.168.99.20/24 dev switch");
    plant.wait_for_warning("address 192.168.99.20 is also used by the device");
    // The kernel does the same when the master is unplugged.
    second.net1.run("ip link delete net1");
    plant.wait_for_warning("address 192.168.99.20 is in use by the device");
    plant.wait_for_warning(&format!("-> skep describe pod {}", second.name));
    plant.switch.run("ip address delete 192.168.99.20/24 dev switch");
    another_pod_waits_for_the_address(&plant, &second);
    a_stack_has_its_macvlan_network(&plant);
    until("the interface is back", || plant.is_served_at("192.168.99.20"));
}

fn made_by_the_plugins(plant: &Plant, config: &Value) -> Value {
    let variables =
        "CNI_COMMAND=ADD CNI_CONTAINERID=one CNI_IFNAME=net1 CNI_PATH=/usr/lib/cni CNI_NETNS=/proc/$$/ns/net";
    let node = plant.cluster().agents[0].pid();
    let add = format!("{variables} nsenter --net --target {node} /usr/lib/cni/macvlan >&2");
    summary(&plant.switch.run(&format!(
        "echo '{config}' | unshare --net sh -ec '{add}; {DESCRIBE}; ip link delete net1'"
    )))
}

/// The output of [`DESCRIBE`], without the routes for multicast and broadcast, which only skep adds.
fn summary(output: &str) -> Value {
    let lines = Vec::from_iter(
        output
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).unwrap()),
    );
    let link = &lines[0][0];
    let addresses = link["addr_info"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| [&one["local"], &one["prefixlen"], &one["broadcast"]]);
    let routes = lines[1]
        .as_array()
        .unwrap()
        .iter()
        .filter(|route| route["dst"] != "224.0.0.0/4" && route["dst"] != "255.255.255.255");
    let routes = routes.map(|route| [&route["dst"], &route["gateway"]]);
    json!([
        link["flags"],
        link["mtu"],
        link["address"],
        link["linkinfo"],
        Vec::from_iter(addresses),
        Vec::from_iter(routes)
    ])
}

fn a_pod_waits_while_a_device_has_its_address(plant: &Plant) -> Attached {
    for address in ADDRESSES.into_iter().chain(["2001:db8:99::1/64"]) {
        plant
            .switch
            .run(&format!("ip address add {address} dev switch nodad"));
    }
    plant.deploy("press", r#"[{"name": "plant"}]"#);
    for address in ADDRESSES {
        plant.wait_for_warning(&format!(
            "address {} is in use by the device",
            address.split('/').next().unwrap()
        ));
        assert_eq!(plant.cluster().pods("app=press")[0]["status"]["phase"], "Pending");
        plant
            .switch
            .run(&format!("ip address delete {address} dev switch"));
    }
    plant.attached("press", "")
}

fn another_pod_waits_for_the_address(plant: &Plant, owner: &Attached) {
    let cluster = plant.cluster();
    plant.deploy("twin", "default/plant@lan0");
    plant.wait_for_warning(&format!("is in use by pod default/{}", owner.name));
    let pod = format!("pod/{}", owner.name);
    assert_contains(
        &cluster.ok(&["can-reach", &pod, "192.168.99.254:80"]),
        "is also on default/plant",
    );
    cluster.ok(&["annotate", "--overwrite", &pod, &format!("{ASSIGNMENT}=mine")]);
    assert_contains(
        &cluster.object(&pod)["metadata"]["annotations"][ASSIGNMENT].to_string(),
        "192.168.99.20",
    );
}

fn a_stack_has_its_macvlan_network(plant: &Plant) {
    let cluster = plant.cluster();
    let file = cluster.path("compose.yaml");
    let text = format!(
        "
services:
  web: {{image: '{WEB_V1}', restart: always, networks: {{lan: {{ipv4_address: 192.168.99.32}}}}}}
  other: {{image: '{WEB_V1}', restart: always, networks: [lan]}}
networks:
  lan: {{driver: macvlan, driver_opts: {{parent: eth0}}, ipam: {{config: [{{subnet: 192.168.99.0/24, gateway: 192.168.99.254, ip_range: 192.168.99.32/31}}]}}}}
"
    );
    fs::write(&file, text).unwrap();
    cluster.ok(&[
        "stack",
        "deploy",
        "--resolve-image=never",
        "-c",
        file.to_str().unwrap(),
        "line",
    ]);
    until("both services answer", || {
        plant.is_served_at("192.168.99.32") && plant.is_served_at("192.168.99.33")
    });
    let script = "wget -qO- http://web:8080/version; busybox ip route get 203.0.113.9";
    assert_contains(
        &cluster.ok(&["exec", "-n", "line", "deployment/other", "--", "sh", "-c", script]),
        "v1203.0.113.9 via 192.168.99.254 dev net1",
    );
    cluster.ok(&["stack", "rm", "line"]);
    assert!(!cluster.ok(&["get", "net-attach-def", "-A"]).contains("line"));
}
