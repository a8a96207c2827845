//! Addresses and ports of Services: none is given twice, whoever asks.

use skep_api::{
    Condition, ConditionStatus, Exposure, Kind, LoadBalancerIngress, ObjectKey, Service, ServiceType,
};
use skep_state::{Change, Claim, Format, Restore, State, Verb};
use skep_test_kit::{pod, service};

use super::{Proposing, delete, now, object, state};

/// A state in which Services are known.
fn networked() -> State {
    let mut state = state();
    let program = "9.8.7".into();
    state.accepted(Change::new(Verb::Raise(Format { number: 3, program })));
    state
}

fn ip(address: &str) -> Claim {
    Claim::ClusterIp(address.parse().unwrap())
}

/// Sets how the service is reached from outside.
fn exposed(state: &State, name: &str, exposure: Exposure, address: &str) -> Change {
    let mut service: Service = now(state, name);
    service.status.load_balancer.ingress = vec![LoadBalancerIngress {
        ip: address.to_owned(),
        ..LoadBalancerIngress::default()
    }];
    let condition = Condition::new(Exposure::CONDITION, ConditionStatus::True, exposure.reason(), "");
    Condition::set(&mut service.status.conditions, condition);
    Change::update_status(service)
}

#[test]
fn a_cluster_ip_belongs_to_one_service_until_that_is_gone() {
    let mut state = networked();
    state.accepted(Change::create(service("a").cluster_ip("10.96.0.7")));
    assert_eq!(
        state.holder(ip("10.96.0.7")),
        Some(&ObjectKey::new("default", "a"))
    );
    let refusal = state.refused(Change::create(service("b").cluster_ip("10.96.0.7")));
    assert_eq!(
        refusal.to_string(),
        "Service default/b cannot have the cluster IP 10.96.0.7: it belongs to Service default/a"
    );
    state.accepted(Change::create(service("headless").cluster_ip("None")));
    state.accepted(Change::create(service("too").cluster_ip("None")));
    let a = object(&state, Kind::Service, "a");
    state.accepted(delete(&a));
    assert_eq!(state.holder(ip("10.96.0.7")), None);
    state.accepted(Change::create(service("b").cluster_ip("10.96.0.7")));
}

#[test]
fn a_node_port_is_one_for_each_protocol_and_for_health_checks_too() {
    let mut state = networked();
    let web = service("a").port("web", 80, 80).node_port(30080);
    state.accepted(Change::create(web));
    let udp = service("b")
        .port("dns", 53, 53)
        .protocol(skep_api::Protocol::Udp)
        .node_port(30080);
    state.accepted(Change::create(udp));
    let mut checked = service("c").build();
    checked.spec.health_check_node_port = 30080;
    let refusal = state.refused(Change::create(checked)).to_string();
    assert!(refusal.contains("port 30080 (TCP) of the nodes"), "{refusal}");
    let mut b: Service = now(&state, "b");
    b.spec.ports[0].protocol = skep_api::Protocol::Tcp;
    state.refused(Change::update(b));
    let mut a: Service = now(&state, "a");
    a.spec.ports[0].node_port = 30081;
    state.accepted(Change::update(a));
    assert_eq!(
        state.holder(Claim::NodePort(skep_api::Protocol::Tcp, 30080)),
        None
    );
}

#[test]
fn an_address_of_a_pool_is_one_services_and_those_of_nodes_are_shared_port_by_port() {
    let mut state = networked();
    for (name, port) in [("a", 80), ("b", 80), ("c", 443)] {
        let balanced = service(name)
            .of_type(ServiceType::LoadBalancer)
            .port("", port, port);
        state.accepted(Change::create(balanced));
    }
    let change = exposed(&state, "a", Exposure::Pool, "192.168.1.9");
    state.accepted(change);
    let change = exposed(&state, "b", Exposure::Pool, "192.168.1.9");
    state.refused(change);
    let [first, last] = ["192.168.1.0", "192.168.1.9"].map(|ip| ip.parse().unwrap());
    assert_eq!(state.load_balancer_ips(first, last), 1);

    for name in ["b", "c"] {
        let change = exposed(&state, name, Exposure::Nodes, "192.168.1.1");
        state.accepted(change);
    }
    let change = exposed(&state, "a", Exposure::Nodes, "192.168.1.1");
    let refusal = state.refused(change).to_string();
    assert!(refusal.ends_with("belongs to Service default/b"), "{refusal}");
}

#[test]
fn services_with_one_sharing_key_have_an_address_port_by_port_from_format_10() {
    let mut state = networked();
    for (name, key, port) in [
        ("a", "one", 80),
        ("b", "one", 443),
        ("c", "one", 80),
        ("d", "two", 25),
    ] {
        let balanced = service(name).of_type(ServiceType::LoadBalancer);
        let mut balanced = balanced.port("", port, port).build();
        balanced.metadata.annotations = [("metallb.io/allow-shared-ip".to_owned(), key.to_owned())].into();
        state.accepted(Change::create(balanced));
    }
    let address = "192.168.1.9";
    let joins = |state: &State, name: &str| exposed(state, name, Exposure::Pool, address);
    state.accepted(joins(&state, "a"));
    state.refused(joins(&state, "b"));
    state.accepted(Change::new(Verb::Raise(Format::newest("test"))));
    state.accepted(joins(&state, "b"));
    state.refused(joins(&state, "c"));
    state.refused(joins(&state, "d"));
    let address = address.parse().unwrap();
    assert_eq!(state.load_balancer_ips(address, address), 1);

    let mut a: Service = now(&state, "a");
    a.spec.ports[0].port = 443;
    assert_eq!(
        state.refused(Change::update(a)).to_string(),
        "Service default/a cannot have port 443/TCP of the load balancer's address 192.168.1.9: it belongs to Service default/b"
    );
}

#[test]
fn who_has_what_follows_from_the_objects_after_a_restore_as_before() {
    let mut state = networked();
    state.accepted(Change::create(service("a").cluster_ip("10.96.0.7")));
    let mut restore = Restore::default();
    for record in state.records() {
        restore.push(&record).unwrap();
    }
    let mut restored = restore.finish().unwrap();
    restored.refused(Change::create(service("b").cluster_ip("10.96.0.7")));
}

#[test]
fn services_and_pods_find_each_other_by_labels() {
    let mut state = networked();
    for (name, app, tier) in [
        ("p1", "web", "front"),
        ("p2", "web", "back"),
        ("p3", "db", "back"),
    ] {
        state.accepted(Change::create(pod(name).label("app", app).label("tier", tier)));
    }
    state.accepted(Change::create(service("web")));
    state.accepted(Change::create(service("none").without_selector()));
    let labels = |pairs: &[(&str, &str)]| {
        let pairs = pairs.iter();
        pairs
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect()
    };
    let found = |state: &State, pairs: &[(&str, &str)]| {
        let labels = labels(pairs);
        let pods = state.pods_labelled("default", &labels);
        pods.map(|pod| pod.metadata.name.as_str())
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!(found(&state, &[("app", "web")]), "p1 p2");
    assert_eq!(found(&state, &[("app", "web"), ("tier", "back")]), "p2");
    assert_eq!(found(&state, &[]), "");
    let of_pod = labels(&[("app", "web"), ("tier", "front")]);
    let services = state.selecting(Kind::Service, "default", &of_pod);
    assert_eq!(
        services
            .map(|object| object.meta().name.clone())
            .collect::<Vec<_>>(),
        ["web"]
    );
    let gone = super::delete_in(&object(&state, Kind::Pod, "p1"), 0);
    state.accepted(gone);
    assert_eq!(found(&state, &[("app", "web")]), "p2");
}
