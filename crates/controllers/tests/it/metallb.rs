//! Manifests that were written for MetalLB.

use std::collections::BTreeSet;

use expect_test::expect;
use skep_api::{AddressPool, Namespace, Object, Service};
use skep_controllers::admission::{
    outlook,
    privileges::{Request, check},
};
use skep_state::Propagation;
use skep_testkit::namespace;

use crate::{
    outside::{cluster, pool, told},
    sim::{Sim, manifest},
};

const SHARED: &str = "metallb.io/allow-shared-ip: key, metallb.io/loadBalancerIPs: 192.168.1.9";

/// `name` may be `NAMESPACE/NAME`.
fn balancer(name: &str, annotations: &str, spec: &str) -> Object {
    let (namespace, name) = name.split_once('/').unwrap_or(("default", name));
    manifest(&format!(
        "{{apiVersion: v1, kind: Service, spec: {{type: LoadBalancer, {spec}}},
        metadata: {{name: {name}, namespace: {namespace}, labels: {{app: {name}}}, annotations: {{{annotations}}}}}}}"
    ))
}

fn port(number: u16) -> String {
    format!("ports: [{{port: {number}}}]")
}

fn office() -> Sim {
    let mut sim = cluster();
    sim.create(pool("office", &["192.168.1.8-192.168.1.12"]));
    sim
}

fn annotate(sim: &mut Sim, service: &str, key: &str, value: &str) {
    sim.edit::<Service>(service, |service| {
        service.metadata.annotations.insert(key.to_owned(), value.to_owned());
    });
    sim.settle();
}

/// The events since the last call.
fn events(sim: &mut Sim) -> String {
    let notes = std::mem::take(&mut sim.notes).into_iter();
    let notes = notes.filter(|note| note.regarding.kind != "Node");
    let lines = notes.map(|note| format!("{} {}: {}\n", note.regarding.name, note.reason, note.message));
    lines.collect::<BTreeSet<_>>().into_iter().collect()
}

#[test]
fn annotations_ask_for_an_address_or_a_pool() {
    let mut sim = office();
    let mut spare = pool("spare", &["192.168.2.1"]);
    spare.spec.auto_assign = false;
    sim.create(spare);
    for (name, annotations, spec) in [
        ("any", "", ""),
        ("first", "metallb.io/loadBalancerIPs: 192.168.1.8", ""),
        ("old-prefix", "metallb.universe.tf/loadBalancerIPs: 'fd00::1, 192.168.1.12'", ""),
        ("pool", "metallb.universe.tf/address-pool: spare", ""),
        ("pool-full", "metallb.io/address-pool: spare", ""),
        ("pool-other", "metallb.io/address-pool: spare", "loadBalancerIP: 192.168.1.11"),
        ("pool-unknown", "metallb.io/address-pool: attic", ""),
        ("twice", "metallb.io/loadBalancerIPs: 192.168.1.10", "loadBalancerIP: 192.168.1.11"),
        ("two", "metallb.io/loadBalancerIPs: '192.168.1.10,192.168.1.11'", ""),
    ] {
        sim.create(balancer(name, annotations, &format!("{}, {spec}", port(80))));
    }
    sim.settle();
    expect![[r#""#]].assert_eq(&told(&sim));
}

#[test]
fn services_swap_their_addresses_by_annotations() {
    let mut sim = office();
    sim.create(balancer("a", "", &port(80)));
    sim.create(balancer("b", "", &port(80)));
    sim.settle();
    annotate(&mut sim, "a", "metallb.io/loadBalancerIPs", "192.168.1.9");
    annotate(&mut sim, "b", "metallb.io/loadBalancerIPs", "192.168.1.8");
    expect![[r#""#]].assert_eq(&told(&sim));
}

#[test]
fn an_annotation_that_no_pool_can_meet_leaves_a_service_where_it_is() {
    let mut sim = cluster();
    sim.create(balancer("nodes", "", &port(80)));
    sim.settle();
    annotate(&mut sim, "nodes", "metallb.io/address-pool", "attic");
    sim.create(pool("office", &["192.168.1.8"]));
    sim.create(balancer("pooled", "", &port(80)));
    sim.settle();
    annotate(&mut sim, "pooled", "metallb.io/loadBalancerIPs", "192.168.2.2");
    expect![[r#""#]].assert_eq(&(told(&sim) + &events(&mut sim)));
    sim.create(pool("attic", &["192.168.2.1-192.168.2.2"]));
    sim.settle();
    expect![[r#""#]].assert_eq(&told(&sim));
}

#[test]
fn annotations_without_effect_are_reported_at_the_write_and_as_events() {
    let mut sim = office();
    let annotations = "metallb.io/ip-allocated-from-pool: office, metallb.io/address-pool: office,
        metallb.universe.tf/address-pool: attic, metallb.io/loadBalancerIPs: '192.168.1.9,fd00::9'";
    let service = balancer("web", annotations, &port(80));
    let warnings = outlook(&sim.state, &service).unwrap();
    expect![[r#""#]].assert_eq(&warnings.join("\n"));
    sim.create(service);
    sim.settle();
    let events = events(&mut sim);
    assert!(warnings.iter().all(|warning| events.contains(warning)), "{events}");
    let theirs = balancer("web", annotations, "ports: [{port: 80}], loadBalancerClass: example.com/lb");
    assert_eq!(outlook(&sim.state, &theirs).unwrap(), [""; 0]);
}

#[test]
fn services_share_an_address_with_one_key_distinct_ports_and_fitting_policies() {
    let mut sim = office();
    let other_key = "metallb.io/allow-shared-ip: other, metallb.io/loadBalancerIPs: 192.168.1.9";
    for (name, annotations, spec) in [
        ("a-tcp", SHARED, "selector: {app: dns}, ports: [{port: 53}]"),
        ("b-udp", "metallb.universe.tf/allow-shared-ip: key", "selector: {app: dns}, ports: [{port: 53, protocol: UDP}]"),
        ("c-port", SHARED, "selector: {app: dns}, ports: [{port: 53}]"),
        ("d-key", other_key, "selector: {app: dns}, ports: [{port: 1}]"),
        ("e-none", "", "loadBalancerIP: 192.168.1.9, ports: [{port: 2}]"),
        ("f-pods", SHARED, "externalTrafficPolicy: Local, selector: {app: web}, ports: [{port: 3}]"),
        ("g-local", SHARED, "externalTrafficPolicy: Local, selector: {app: dns}, ports: [{port: 4}]"),
    ] {
        sim.create(balancer(name, annotations, spec));
    }
    sim.settle();
    expect![[r#""#]].assert_eq(&told(&sim));
    assert_eq!(sim.get::<AddressPool>("office").status.assigned, 1);
    sim.delete::<Service>("a-tcp", Propagation::Background);
    sim.settle();
    assert!(told(&sim).contains("c-port at [192.168.1.9]"), "{}", told(&sim));
}

#[test]
fn the_service_that_is_edited_leaves_a_shared_address() {
    let mut sim = office();
    sim.create(balancer("old", SHARED, &port(80)));
    sim.advance(5);
    sim.create(balancer("young", SHARED, &port(443)));
    sim.settle();
    annotate(&mut sim, "old", "metallb.io/allow-shared-ip", "renamed");
    expect![[r#""#]].assert_eq(&told(&sim));
    annotate(&mut sim, "young", "metallb.io/allow-shared-ip", "renamed");
    assert_eq!(told(&sim).matches("at [192.168.1.9]").count(), 2);
}

#[test]
fn the_address_of_another_namespace_takes_a_grant() {
    let mut sim = office();
    sim.create(namespace("bank"));
    let write = |sim: &Sim, service: &Object| {
        let request = Request { is_administrator: false, api_ports: &[] };
        check(&sim.state, request, None, service).map_err(|errors| errors[0].to_string())
    };
    let asking = balancer("asking", SHARED, &port(8080));
    assert_eq!(write(&sim, &asking), Ok(Vec::new()), "nobody has the address yet");
    sim.create(balancer("bank/vault", SHARED, &port(443)));
    sim.settle();
    expect![[r#""#]].assert_eq(&write(&sim, &asking).unwrap_err());
    sim.create(asking.clone());
    sim.create(balancer("keyed", "metallb.io/allow-shared-ip: key", &port(8081)));
    sim.settle();
    expect![[r#""#]].assert_eq(&told(&sim));
    sim.edit::<Namespace>("default", |namespace| {
        namespace.metadata.annotations = [("skep.io/allow-addresses".to_owned(), "192.168.1.9".to_owned())].into();
    });
    assert_eq!(write(&sim, &asking), Ok(Vec::new()));
    sim.settle();
    assert!(told(&sim).contains("asking at [192.168.1.9]"), "{}", told(&sim));
}

#[test]
fn an_address_that_another_load_balancer_has_given_is_not_given_again() {
    let mut sim = office();
    sim.create(balancer("theirs", "", "ports: [{port: 80}], loadBalancerClass: example.com/lb"));
    sim.status::<Service>("theirs", |theirs| {
        theirs.status.load_balancer.ingress = serde_json::from_str(r#"[{"ip": "192.168.1.8"}]"#).unwrap();
    });
    sim.create(balancer("any", "", &port(80)));
    sim.create(balancer("asking", "metallb.io/loadBalancerIPs: 192.168.1.8", &port(80)));
    sim.settle();
    expect![[r#""#]].assert_eq(&told(&sim));
}

#[test]
fn a_reserved_pool_serves_its_services_first_and_no_others() {
    let mut sim = office();
    sim.create(namespace("bank"));
    for (name, address, allocation) in [
        ("a-last", "192.168.2.1", "namespaces: [bank]"),
        ("b-second", "192.168.2.2", "priority: 20, namespaceSelectors: [{matchLabels: {kubernetes.io/metadata.name: bank}}]"),
        ("c-first", "192.168.2.3", "priority: 10, namespaces: [bank]"),
        ("mail", "192.168.2.4-192.168.2.5", "serviceSelectors: [{matchLabels: {app: mail}}]"),
    ] {
        sim.create(manifest(&format!(
            "{{apiVersion: skep.io/v1, kind: AddressPool, metadata: {{name: {name}}},
            spec: {{addresses: [{address}], serviceAllocation: {{{allocation}}}}}}}"
        )));
    }
    for name in ["bank/s1", "bank/s2", "bank/s3", "bank/s4", "mail"] {
        sim.create(balancer(name, "", &port(80)));
    }
    sim.create(balancer("by-address", "metallb.io/loadBalancerIPs: 192.168.2.5", &port(80)));
    sim.create(balancer("by-name", "metallb.io/address-pool: c-first", &port(80)));
    sim.settle();
    expect![[r#""#]].assert_eq(&told(&sim));
}
