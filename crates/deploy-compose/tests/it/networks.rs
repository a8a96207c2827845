//! When a stack joins the engine's networks, and what it is told when it cannot.

use serde_json::{Value, json};
use skep_api::stack::{NETWORK_OPTIONS, NETWORKS, STABLE_ADDRESS};
use skep_deploy_compose::{ExistingNetwork, ExistingWorkload};

use crate::{Fixture, compose, web};

fn on_edge() -> Fixture {
    compose("services: {web: {image: web, networks: [default, edge]}}\nnetworks: {edge: {external: true}}")
        .on_node()
}

impl Fixture {
    fn beside(mut self, container: &str) -> Self {
        let network = ExistingNetwork {
            is_local: true,
            neighbours: [container.to_owned()].into(),
        };
        self.site.surroundings.networks.insert("edge".to_owned(), network);
        self
    }

    fn engine_networks(&self) -> Value {
        let annotation = &self.workload()["spec"]["template"]["metadata"]["annotations"][NETWORK_OPTIONS];
        let options: Value = serde_json::from_str(annotation.as_str().unwrap_or("{}")).unwrap();
        let networks = options["engineNetworks"].as_array().into_iter().flatten();
        networks.map(|network| network["name"].clone()).collect()
    }
}

#[test]
fn a_stack_joins_all_its_networks_if_the_engine_has_a_shared_one_and_stays_there() {
    let both = json!(["shop_default", "edge"]);
    assert_eq!(on_edge().engine_networks(), json!([]));
    assert_eq!(on_edge().beside("proxy").engine_networks(), both);
    assert_eq!(
        on_edge().beside("proxy").sources("web"),
        ["/var/run/docker.sock", "web-home"]
    );

    let mut from_another_node = on_edge().ran("web", "b", &[]);
    let deployed = ExistingWorkload {
        networks: ["shop_default", "edge"].map(str::to_owned).into(),
        ..ExistingWorkload::default()
    };
    from_another_node
        .site
        .surroundings
        .workloads
        .insert("web".to_owned(), deployed);
    assert_eq!(from_another_node.engine_networks(), both);
}

#[test]
fn the_containers_that_a_service_cannot_join_are_named() {
    let mut guarded = on_edge();
    guarded.site.surroundings.forbids_host_paths = true;
    for (stack, reason) in [
        (guarded, "pod security"),
        (on_edge().ran("web", "b", &[]), "runs on node b"),
    ] {
        let stack = stack.beside("front-door");
        let report = stack.report();
        assert!(
            report.contains(reason) && report.contains("front-door"),
            "{report}"
        );
        assert_eq!(stack.engine_networks(), json!([]));
    }
}

#[test]
fn a_restricted_user_keeps_the_names_on_a_shared_network_but_adds_none() {
    let networks =
        |stack: &Fixture| stack.object("Service", "web")["metadata"]["annotations"][NETWORKS].take();
    let mut stack = on_edge();
    stack.site.surroundings.allowed_networks = Some([].into());
    assert_eq!(networks(&stack), "shop_default");
    assert!(stack.report().contains("skep.io/allow-networks=edge"));
    stack
        .site
        .surroundings
        .named_on
        .insert("web".to_owned(), ["edge".to_owned()].into());
    assert_eq!(networks(&stack), "shop_default,edge");
}

#[test]
fn a_fixed_address_is_in_its_subnet_and_belongs_to_one_pod() {
    for (address, more, expected) in [
        ("10.5.0", "", "is not an address"),
        ("10.6.0.2", "", "no subnet of the network contains"),
        ("10.5.0.2", "", "has this address too"),
        ("10.5.0.3", "scale: 2", "several pods"),
    ] {
        let report = compose(format!(
            "networks: {{default: {{ipam: {{config: [{{subnet: 10.5.0.0/24}}]}}}}}}
services:
  db: {{image: db, networks: {{default: {{ipv4_address: 10.5.0.2}}}}}}
  web: {{image: web, networks: {{default: {{ipv4_address: '{address}'}}}}, {more}}}"
        ))
        .report();
        assert!(report.contains(expected), "{report}");
    }
}

#[test]
fn only_hardware_keeps_a_service_on_its_node() {
    assert_eq!(
        web("devices: [/dev/net/tun]").on_node().sources("web"),
        ["/dev/net/tun"]
    );
    assert_eq!(
        web("devices: ['/dev/dri:r']").on_node().sources("web"),
        ["/dev/dri", "web-home"]
    );
}

#[test]
fn a_macvlan_network_becomes_a_second_interface_and_no_network_of_the_engine() {
    let stack = |network: &str| {
        compose(format!(
            "services: {{web: {{image: web, mac_address: '02:00:00:00:00:07', networks: {{default: , lan: {{ipv4_address: 192.0.2.7}}}}}}}}
networks: {{lan: {{{network}, ipam: {{config: [{{subnet: 192.0.2.0/24, aux_addresses: {{nas: 192.0.2.9}}}}]}}}}}}"
        ))
    };
    let parsed = |text: &Value| serde_json::from_str::<Value>(text.as_str().unwrap()).unwrap();
    let annotations =
        |stack: &Fixture| stack.workload()["spec"]["template"]["metadata"]["annotations"].take();
    let good = stack("driver: macvlan, driver_opts: {parent: eth1.20}");
    assert_eq!(good.report(), "");
    let config = parsed(&good.object("NetworkAttachmentDefinition", "lan")["spec"]["config"]);
    assert_eq!(config["master"], "eth1.20");
    assert_eq!(config["ipam"]["exclude"], json!(["192.0.2.9/32", "192.0.2.7/32"]));
    assert_eq!(
        parsed(&annotations(&good)["k8s.v1.cni.cncf.io/networks"]),
        json!([{"name": "lan", "ips": ["192.0.2.7"], "mac": "02:00:00:00:00:07"}])
    );
    assert!(annotations(&good)[NETWORK_OPTIONS].is_null());
    assert_ne!(
        annotations(&good),
        annotations(&stack("driver: macvlan, driver_opts: {parent: eth2}"))
    );
    for (network, problem) in [
        ("driver: macvlan", "name the node's interface"),
        (
            "driver: ipvlan, driver_opts: {parent: eth1}",
            "it needs the driver macvlan",
        ),
        (
            "driver: macvlan, driver_opts: {parent: eth1, macvlan_mode: passthru}",
            "write bridge, private or vepa",
        ),
    ] {
        assert!(stack(network).report().contains(problem), "{network}");
    }
}

#[test]
fn each_name_of_one_service_has_a_stable_address_that_leads_to_it_alone() {
    let stack = compose(
        "services:
           php: {image: a, container_name: box, hostname: host, volumes: ['code:/code']}
           proxy: {image: a, links: ['php:linked']}
           db: {image: a}
           db-vip: {image: a, networks: {default: {aliases: [db-vip-2]}}}
           app: {image: a, networks: {default: {aliases: [old]}}}
           next: {image: a, networks: {default: {aliases: [app]}}}
volumes: {code: }",
    );
    let objects = stack.objects();
    let reached = |name: &str| {
        let headless = stack.object("Service", name);
        let stable = headless["metadata"]["annotations"][STABLE_ADDRESS].as_str();
        let stable = stack.object("Service", stable.unwrap_or_else(|| panic!("{name} has none")));
        assert!(stable["spec"]["clusterIP"].is_null(), "{name}");
        let selector = stable["spec"]["selector"].as_object().unwrap();
        let selected = objects.iter().filter(|object| {
            let labels = &object["spec"]["template"]["metadata"]["labels"];
            selector.iter().all(|(key, value)| labels[key] == *value)
        });
        Value::from_iter(selected.map(|workload| workload["metadata"]["name"].clone()))
    };
    for (names, service) in [
        ("php box host linked", "php"),
        ("db", "db"),
        ("db-vip db-vip-2", "db-vip"),
        ("old", "app"),
        ("next", "next"),
    ] {
        for name in names.split(' ') {
            assert_eq!(reached(name), json!([service]), "{name}");
        }
    }
}
