//! Where the traffic of Services goes, as pods come, change and go.

use std::fmt::Write as _;

use expect_test::expect;
use skep_api::{
    Endpoint, EndpointAddress, EndpointPort, EndpointSlice, EndpointSubset, Endpoints, Kind, Node, Pod,
    Protocol, Resource, Service, TrafficDistribution,
};
use skep_state::Propagation;
use skep_test_kit::{PodBuilder, pod, service};

use crate::sim::Sim;

/// The slices, one endpoint a line.
fn slices(sim: &Sim) -> String {
    let mut text = String::new();
    for slice in sim.state.list::<EndpointSlice>(None) {
        let service = slice.service().unwrap_or_default();
        let head = format!("{service}: {}", ports(&slice.ports));
        writeln!(text, "{}", head.trim_end()).unwrap();
        for endpoint in &slice.endpoints {
            writeln!(text, "  {}", line(endpoint)).unwrap();
        }
    }
    text
}

fn ports(ports: &[EndpointPort]) -> String {
    let port = |port: &EndpointPort| {
        let name = port.name.as_deref().unwrap_or_default();
        let number = port.port.unwrap_or(0);
        format!("{name} {number}")
    };
    ports.iter().map(port).collect::<Vec<_>>().join(", ")
}

fn line(endpoint: &Endpoint) -> String {
    let conditions = endpoint.conditions;
    let mut words = vec![endpoint.addresses.join(" ")];
    for (holds, word) in [
        (conditions.is_ready(), "ready"),
        (conditions.is_serving(), "serving"),
        (conditions.is_terminating(), "terminating"),
    ] {
        words.extend(holds.then(|| word.to_owned()));
    }
    words.extend(endpoint.hostname.iter().map(|name| format!("named {name}")));
    words.extend(endpoint.zone.iter().map(|zone| format!("in {zone}")));
    if let Some(hints) = &endpoint.hints {
        let zones = hints.for_zones.iter().map(|zone| &zone.name);
        let nodes = hints.for_nodes.iter().map(|node| &node.name);
        words.extend(zones.chain(nodes).map(|name| format!("for {name}")));
    }
    words.join(" ")
}

fn web(name: &str, node: &str, address: &str) -> PodBuilder {
    pod(name).label("app", "web").node(node).ready().ip(address)
}

#[test]
fn pods_are_endpoints_while_they_have_an_address_and_take_traffic_while_they_are_ready() {
    let mut sim = Sim::new();
    sim.create(service("web").port("http", 80, "http"));
    sim.create(web("one", "a", "10.244.0.1").port("http", 8080));
    sim.create(web("two", "b", "10.244.1.1").port("http", 9090));
    sim.create(
        web("unready", "b", "10.244.1.2")
            .port("http", 8080)
            .image("unready")
            .running(),
    );
    sim.create(web("silent", "b", "10.244.1.3"));
    sim.create(web("ended", "b", "10.244.1.4").port("http", 8080).succeeded());
    sim.create(web("starts", "b", "").port("http", 8080));
    sim.create(pod("other").node("a").ready().ip("10.244.0.9").port("http", 8080));
    sim.advance(3);
    expect![[r#"
        web: http 8080
          10.244.0.1 ready serving
          10.244.1.2
        web:
          10.244.1.3 ready serving
        web: http 9090
          10.244.1.1 ready serving
    "#]]
    .assert_eq(&slices(&sim));

    sim.delete::<Pod>("one", Propagation::Background);
    sim.settle();
    expect![[r#"
        web: http 8080
          10.244.0.1 serving terminating
          10.244.1.2
        web:
          10.244.1.3 ready serving
        web: http 9090
          10.244.1.1 ready serving
    "#]]
    .assert_eq(&slices(&sim));
    sim.advance(5);
    assert!(!slices(&sim).contains("10.244.0.1 "));
    sim.delete::<Service>("web", Propagation::Background);
    sim.advance(1);
    assert_eq!(
        sim.state.count(Kind::EndpointSlice) + sim.state.count(Kind::Endpoints),
        0
    );
}

#[test]
fn peers_of_a_headless_service_find_each_other_by_name_before_they_are_ready() {
    let mut sim = Sim::new();
    let mut db = service("db").cluster_ip("None").build();
    db.spec.publish_not_ready_addresses = true;
    sim.create(db);
    let mut first = pod("db-0")
        .label("app", "db")
        .node("a")
        .image("unready")
        .running()
        .ip("10.244.0.1")
        .build();
    first.spec.hostname = "db-0".to_owned();
    first.spec.subdomain = "db".to_owned();
    sim.create(first);
    sim.advance(3);
    expect![[r#"
        db:
          10.244.0.1 ready named db-0
    "#]]
    .assert_eq(&slices(&sim));
    let slice = sim.state.list::<EndpointSlice>(None).next().unwrap();
    assert!(
        slice
            .metadata
            .labels
            .contains_key("service.kubernetes.io/headless")
    );
}

#[test]
fn endpoints_get_topology_hints() {
    let mut sim = Sim::new();
    let mut near = service("web").port("", 80, 80).build();
    near.spec.traffic_distribution = Some(TrafficDistribution::PreferSameNode);
    sim.create(near);
    sim.create(web("one", "a", "10.244.0.1"));
    sim.create(web("two", "b", "10.244.1.1"));
    sim.edit::<Node>("a", |node| {
        node.metadata
            .labels
            .insert("topology.kubernetes.io/zone".to_owned(), "east".to_owned());
    });
    sim.advance(3);
    expect![[r#"
        web:  80
          10.244.0.1 ready serving in east for east for a
          10.244.1.1 ready serving for b
    "#]]
    .assert_eq(&slices(&sim));
    sim.edit::<Service>("web", |web| {
        web.spec.traffic_distribution = Some(TrafficDistribution::PreferClose);
    });
    sim.settle();
    expect![[r#"
        web:  80
          10.244.0.1 ready serving in east for east
          10.244.1.1 ready serving
    "#]]
    .assert_eq(&slices(&sim));
}

#[test]
fn old_clients_find_the_same_in_endpoints() {
    let mut sim = Sim::new();
    sim.create(service("web").label("team", "shop").port("", 80, 8080));
    sim.create(web("one", "a", "10.244.0.1"));
    sim.create(web("unready", "b", "10.244.1.2").image("unready").running());
    sim.advance(3);
    let endpoints = sim.get::<Endpoints>("web");
    let reported = |addresses: &[EndpointAddress]| {
        let reported = addresses.iter().map(|address| address.ip.clone());
        reported.collect::<Vec<_>>().join(" ")
    };
    let [subset] = endpoints.subsets.as_slice() else {
        panic!("{endpoints:?}")
    };
    assert_eq!(reported(&subset.addresses), "10.244.0.1");
    assert_eq!(reported(&subset.not_ready_addresses), "10.244.1.2");
    assert_eq!(ports(&subset.ports), " 8080");
    assert_eq!(endpoints.metadata.labels["team"], "shop");
}

#[test]
fn one_pod_that_changes_has_one_slice_written() {
    let mut sim = Sim::new();
    sim.create(service("web").port("", 80, 80));
    for number in 0..350 {
        let address = format!("10.244.{}.{}", number / 250, number % 250 + 1);
        sim.create(web(&format!("web-{number}"), "a", &address));
    }
    sim.advance(3);
    assert_eq!(sim.state.count(Kind::EndpointSlice), 4);
    let before = sim.state.revision();
    sim.delete::<Pod>("web-7", Propagation::Background);
    sim.settle();
    let written = sim.state.changes_since(before).unwrap();
    assert_eq!(
        written.filter(|event| event.kind == Kind::EndpointSlice).count(),
        1
    );
}

#[test]
fn endpoints_of_users_are_mirrored_and_nothing_of_theirs_is_touched() {
    let mut sim = Sim::new();
    sim.create(service("outside").without_selector().port("", 80, 80));
    let mut own = EndpointSlice::default();
    own.metadata.name = "by-hand".to_owned();
    own.metadata.namespace = "default".to_owned();
    own.metadata
        .labels
        .insert(EndpointSlice::SERVICE_NAME.to_owned(), "outside".to_owned());
    own.endpoints = vec![Endpoint {
        addresses: vec!["192.168.1.7".to_owned()],
        ..Endpoint::default()
    }];
    sim.create(own);
    let address = |ip: &str| EndpointAddress {
        ip: ip.to_owned(),
        ..EndpointAddress::default()
    };
    let mut endpoints = Endpoints {
        subsets: vec![EndpointSubset {
            addresses: vec![address("192.168.1.8"), address("fd00::8")],
            not_ready_addresses: vec![address("192.168.1.9")],
            ports: vec![EndpointPort {
                port: Some(5432),
                protocol: Some(Protocol::Tcp),
                ..EndpointPort::default()
            }],
        }],
        ..Endpoints::default()
    };
    endpoints.metadata.name = "outside".to_owned();
    endpoints.metadata.namespace = "default".to_owned();
    sim.create(endpoints);
    sim.settle();
    let reported = slices(&sim);
    for slice in [
        "outside:\n  192.168.1.7 ready serving\n",
        "outside:  5432\n  192.168.1.8 ready serving\n  192.168.1.9\n",
        "outside:  5432\n  fd00::8 ready serving\n",
    ] {
        assert!(reported.contains(slice), "{reported}");
    }
    assert_eq!(sim.get::<Endpoints>("outside").metadata.generation, 1);

    sim.delete::<Endpoints>("outside", Propagation::Background);
    sim.advance(1);
    let left: Vec<_> = sim.state.list::<EndpointSlice>(None).map(Resource::key).collect();
    assert_eq!(left.len(), 1);
    assert_eq!(left[0].name, "by-hand");
}

#[test]
fn a_service_without_endpoints_keeps_one_empty_slice() {
    let mut sim = Sim::new();
    let only = |sim: &Sim| {
        let [slice]: [&EndpointSlice; 1] = Vec::from_iter(sim.state.list(None)).try_into().unwrap();
        (
            slice.metadata.uid.clone(),
            slice.endpoints.len(),
            slice.ports.len(),
        )
    };
    sim.create(service("web").port("http", 80, 8080));
    sim.settle();
    let empty = only(&sim);
    assert_eq!((empty.1, empty.2), (0, 0));
    sim.create(web("one", "a", "10.244.0.1"));
    sim.advance(1);
    assert_eq!(only(&sim), (empty.0.clone(), 1, 1));
    sim.delete::<Pod>("one", Propagation::Background);
    sim.advance(60);
    assert_eq!(only(&sim), empty);
}

#[test]
fn a_slice_that_is_restored_without_its_owner_is_deleted_unless_it_is_another_programs() {
    let mut sim = Sim::new();
    for (name, manager) in [
        ("restored", "endpointslice-controller.k8s.io"),
        ("foreign", "mesh.example.com"),
    ] {
        sim.create(crate::sim::manifest(&format!(
            "{{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{{addresses: [10.9.9.9]}}],
            metadata: {{name: {name}, labels: {{kubernetes.io/service-name: web, endpointslice.kubernetes.io/managed-by: {manager}}}}}}}"
        )));
    }
    sim.settle();
    sim.create(crate::sim::manifest("{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}"));
    sim.settle();
    assert_eq!(
        ["restored", "foreign"].map(|name| sim.find::<EndpointSlice>(name).is_some()),
        [false, true]
    );
}
