//! Manifests that were written for MetalLB.

use std::collections::BTreeSet;

use expect_test::expect;
use skep_admission::privileges::{Request, check};
use skep_api::{AddressPool, Namespace, Node, Object, Service, admit::Validation, yaml};
use skep_state::{Change, DeleteOptions, Propagation};
use skep_test_kit::namespace;

use crate::{
    load_balancers::{cluster, pool, reported},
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
        service
            .metadata
            .annotations
            .insert(key.to_owned(), value.to_owned());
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
fn annotations_request_an_address_or_a_pool() {
    let mut sim = office();
    let mut spare = pool("spare", &["192.168.2.1"]);
    spare.spec.auto_assign = false;
    sim.create(spare);
    for (name, annotations, spec) in [
        ("any", "", ""),
        ("first", "metallb.io/loadBalancerIPs: 192.168.1.8", ""),
        (
            "old-prefix",
            "metallb.universe.tf/loadBalancerIPs: 'fd00::1, 192.168.1.12'",
            "",
        ),
        ("pool", "metallb.universe.tf/address-pool: spare", ""),
        ("pool-full", "metallb.io/address-pool: spare", ""),
        (
            "pool-other",
            "metallb.io/address-pool: spare",
            "loadBalancerIP: 192.168.1.11",
        ),
        ("pool-unknown", "metallb.io/address-pool: attic", ""),
        (
            "twice",
            "metallb.io/loadBalancerIPs: 192.168.1.10",
            "loadBalancerIP: 192.168.1.11",
        ),
        (
            "two",
            "metallb.io/loadBalancerIPs: '192.168.1.10,192.168.1.11'",
            "",
        ),
    ] {
        sim.create(balancer(name, annotations, &format!("{}, {spec}", port(80))));
    }
    sim.settle();
    expect![[r#"
        any at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
        first at [192.168.1.8] FromPool: 192.168.1.8 is of AddressPool office
        old-prefix at [192.168.1.12] FromPool: 192.168.1.12 is of AddressPool office
        pool at [192.168.2.1] FromPool: 192.168.2.1 is of AddressPool spare
        pool-full at [] NoFreeAddress: all addresses of AddressPool spare are taken: add some, or delete Services of type LoadBalancer
        pool-other at [] AddressUnknown: 192.168.1.11 is not of AddressPool spare: ask for another address or pool
        pool-unknown at [] PoolUnknown: there is no AddressPool attic: create it, or ask for another pool
        twice at [] InvalidAnnotation: the annotation metallb.io/loadBalancerIPs asks for 192.168.1.10, and spec.loadBalancerIP for 192.168.1.11: remove one of them
        two at [] InvalidAnnotation: the annotation metallb.io/loadBalancerIPs is `192.168.1.10,192.168.1.11`: write one address of IPv4
    "#]].assert_eq(&reported(&sim));
}

#[test]
fn each_family_gets_an_address_of_a_pool_that_has_it() {
    let mut sim = office();
    sim.create(pool("six", &["fd00::8/127"]));
    let both = "ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]";
    let six = "ipFamilies: [IPv6]";
    for (name, annotations, families) in [
        ("a-asks", "metallb.io/loadBalancerIPs: 'fd00::9'", both),
        ("b-six", "", six),
        ("c-late", "", both),
        ("d-wrong-pool", "metallb.io/address-pool: office", six),
    ] {
        sim.create(balancer(name, annotations, &format!("{}, {families}", port(80))));
    }
    sim.settle();
    expect![[r#"
        a-asks at [192.168.1.8 fd00::9] FromPool: 192.168.1.8 is of AddressPool office; fd00::9 is of AddressPool six
        b-six at [fd00::8] FromPool: fd00::8 is of AddressPool six
        c-late at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office; no address of IPv6: all addresses of AddressPool six are taken: add some, or delete Services of type LoadBalancer
        d-wrong-pool at [] NoFreeAddress: AddressPool office has no addresses of IPv6: add some, or ask for another pool
    "#]].assert_eq(&reported(&sim));
}

#[test]
fn services_swap_their_addresses_by_annotations() {
    let mut sim = office();
    sim.create(balancer("a", "", &port(80)));
    sim.create(balancer("b", "", &port(80)));
    sim.settle();
    annotate(&mut sim, "a", "metallb.io/loadBalancerIPs", "192.168.1.9");
    annotate(&mut sim, "b", "metallb.io/loadBalancerIPs", "192.168.1.8");
    expect![[r#"
        a at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
        b at [192.168.1.8] FromPool: 192.168.1.8 is of AddressPool office
    "#]]
    .assert_eq(&reported(&sim));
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
    expect![[r#"
        nodes at [10.0.0.1 10.0.0.2 10.0.0.3] NodeAddresses: there is no AddressPool with addresses to give: all nodes answer
        pooled at [192.168.1.8] FromPool: 192.168.1.8 is of AddressPool office
        nodes PoolUnknown: there is no AddressPool attic: create it, or ask for another pool; the Service stays where it is
        pooled AddressUnknown: 192.168.2.2 is of no AddressPool: put it into one, or ask for another address; the Service stays where it is
    "#]].assert_eq(&(reported(&sim) + &events(&mut sim)));
    sim.create(pool("attic", &["192.168.2.1-192.168.2.2"]));
    sim.settle();
    expect![[r#"
        nodes at [192.168.2.1] FromPool: 192.168.2.1 is of AddressPool attic
        pooled at [192.168.2.2] FromPool: 192.168.2.2 is of AddressPool attic
    "#]]
    .assert_eq(&reported(&sim));
}

#[test]
fn annotations_without_effect_are_reported_at_the_write_and_as_events() {
    let mut sim = office();
    let annotations = "metallb.io/ip-allocated-from-pool: office, metallb.io/address-pool: office,
        metallb.universe.tf/address-pool: attic, metallb.io/loadBalancerIPs: '192.168.1.9,fd00::9'";
    let service = balancer("web", annotations, &port(80));
    let warnings = skep_admission::check(&sim.state, &service).unwrap();
    expect![[r#"
        metadata.annotations[metallb.io/loadBalancerIPs]: has an address of IPv6, which is left out: it is not in the Service's ipFamilies
        metadata.annotations[metallb.universe.tf/address-pool]: has no effect: metallb.io/address-pool takes precedence"#]].assert_eq(&warnings.join("\n"));
    sim.create(service);
    sim.settle();
    let events = events(&mut sim);
    assert!(
        warnings.iter().all(|warning| events.contains(warning)),
        "{events}"
    );
    let theirs = balancer(
        "web",
        annotations,
        "ports: [{port: 80}], loadBalancerClass: example.com/lb",
    );
    assert_eq!(skep_admission::check(&sim.state, &theirs).unwrap(), [""; 0]);
}

#[test]
fn services_share_an_address_with_one_key_distinct_ports_and_fitting_policies() {
    let mut sim = office();
    let other_key = "metallb.io/allow-shared-ip: other, metallb.io/loadBalancerIPs: 192.168.1.9";
    for (name, annotations, spec) in [
        ("a-tcp", SHARED, "selector: {app: dns}, ports: [{port: 53}]"),
        (
            "b-udp",
            "metallb.universe.tf/allow-shared-ip: key",
            "selector: {app: dns}, ports: [{port: 53, protocol: UDP}]",
        ),
        ("c-port", SHARED, "selector: {app: dns}, ports: [{port: 53}]"),
        ("d-key", other_key, "selector: {app: dns}, ports: [{port: 1}]"),
        ("e-none", "", "loadBalancerIP: 192.168.1.9, ports: [{port: 2}]"),
        (
            "f-pods",
            SHARED,
            "externalTrafficPolicy: Local, selector: {app: web}, ports: [{port: 3}]",
        ),
        (
            "g-local",
            SHARED,
            "externalTrafficPolicy: Local, selector: {app: dns}, ports: [{port: 4}]",
        ),
    ] {
        sim.create(balancer(name, annotations, spec));
    }
    sim.settle();
    expect![[r#"
        a-tcp at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
        b-udp at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
        c-port at [] AddressTaken: 192.168.1.9 belongs to Service default/a-tcp, and cannot be shared: both have port 53/TCP
        d-key at [] AddressTaken: 192.168.1.9 belongs to Service default/a-tcp, and cannot be shared: they do not have the same key in the annotation metallb.io/allow-shared-ip
        e-none at [] AddressTaken: 192.168.1.9 belongs to Service default/a-tcp: ask for another address
        f-pods at [] AddressTaken: 192.168.1.9 belongs to Service default/a-tcp, and cannot be shared: they select different pods, and one has externalTrafficPolicy Local
        g-local at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
    "#]].assert_eq(&reported(&sim));
    assert_eq!(sim.get::<AddressPool>("office").status.assigned, 1);
    sim.delete::<Service>("a-tcp", Propagation::Background);
    sim.settle();
    assert!(
        reported(&sim).contains("c-port at [192.168.1.9]"),
        "{}",
        reported(&sim)
    );
}

#[test]
fn the_service_that_is_edited_leaves_a_shared_address() {
    let mut sim = office();
    sim.create(balancer("old", SHARED, &port(80)));
    sim.advance(5);
    sim.create(balancer("young", SHARED, &port(443)));
    sim.settle();
    annotate(&mut sim, "old", "metallb.io/allow-shared-ip", "renamed");
    expect![[r#"
        old at [] AddressTaken: 192.168.1.9 belongs to Service default/young, and cannot be shared: they do not have the same key in the annotation metallb.io/allow-shared-ip
        young at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
    "#]].assert_eq(&reported(&sim));
    annotate(&mut sim, "young", "metallb.io/allow-shared-ip", "renamed");
    assert_eq!(reported(&sim).matches("at [192.168.1.9]").count(), 2);
}

#[test]
fn the_address_of_another_namespace_takes_a_grant() {
    let mut sim = office();
    sim.create(namespace("bank"));
    let write = |sim: &Sim, service: &Object| {
        let request = Request {
            is_administrator: false,
            api_ports: &[],
        };
        check(&sim.state, request, None, service).map_err(|errors| errors[0].to_string())
    };
    let requesting = balancer("asking", SHARED, &port(8080));
    assert_eq!(
        write(&sim, &requesting),
        Ok(Vec::new()),
        "nobody has the address yet"
    );
    sim.create(balancer("bank/vault", SHARED, &port(443)));
    sim.settle();
    expect!["metadata.annotations[metallb.io/loadBalancerIPs]: 192.168.1.9 belongs to a Service of another namespace; an administrator allows it with `192.168.1.9` in the annotation skep.io/allow-addresses of namespace default"].assert_eq(&write(&sim, &requesting).unwrap_err());
    sim.create(requesting.clone());
    sim.create(balancer("keyed", "metallb.io/allow-shared-ip: key", &port(8081)));
    sim.settle();
    expect![[r#"
        vault at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
        asking at [] AddressTaken: 192.168.1.9 belongs to Service bank/vault: to share it, an administrator lists it in the annotation skep.io/allow-addresses of namespace default
        keyed at [192.168.1.8] FromPool: 192.168.1.8 is of AddressPool office
    "#]].assert_eq(&reported(&sim));
    sim.edit::<Namespace>("default", |namespace| {
        namespace.metadata.annotations =
            [("skep.io/allow-addresses".to_owned(), "192.168.1.9".to_owned())].into();
    });
    assert_eq!(write(&sim, &requesting), Ok(Vec::new()));
    sim.settle();
    assert!(
        reported(&sim).contains("asking at [192.168.1.9]"),
        "{}",
        reported(&sim)
    );
}

#[test]
fn an_address_that_another_load_balancer_has_given_is_not_given_again() {
    let mut sim = office();
    sim.create(balancer(
        "theirs",
        "",
        "ports: [{port: 80}], loadBalancerClass: example.com/lb",
    ));
    sim.status::<Service>("theirs", |theirs| {
        theirs.status.load_balancer.ingress = serde_json::from_str(r#"[{"ip": "192.168.1.8"}]"#).unwrap();
    });
    sim.create(balancer("any", "", &port(80)));
    sim.create(balancer(
        "asking",
        "metallb.io/loadBalancerIPs: 192.168.1.8",
        &port(80),
    ));
    sim.settle();
    expect![[r#"
        any at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
        asking at [] AddressTaken: another load balancer has given 192.168.1.8 to Service default/theirs: ask for another address
        theirs at [192.168.1.8]
    "#]].assert_eq(&reported(&sim));
}

#[test]
fn a_reserved_pool_serves_its_services_first_and_no_others() {
    let mut sim = office();
    sim.create(namespace("bank"));
    for (name, address, allocation) in [
        ("a-last", "192.168.2.1", "namespaces: [bank]"),
        (
            "b-second",
            "192.168.2.2",
            "priority: 20, namespaceSelectors: [{matchLabels: {kubernetes.io/metadata.name: bank}}]",
        ),
        ("c-first", "192.168.2.3", "priority: 10, namespaces: [bank]"),
        (
            "mail",
            "192.168.2.4-192.168.2.5",
            "serviceSelectors: [{matchLabels: {app: mail}}]",
        ),
    ] {
        sim.create(manifest(&format!(
            "{{apiVersion: skep.io/v1, kind: AddressPool, metadata: {{name: {name}}},
            spec: {{addresses: [{address}], serviceAllocation: {{{allocation}}}}}}}"
        )));
    }
    for name in ["bank/s1", "bank/s2", "bank/s3", "bank/s4", "mail"] {
        sim.create(balancer(name, "", &port(80)));
    }
    sim.create(balancer(
        "by-address",
        "metallb.io/loadBalancerIPs: 192.168.2.5",
        &port(80),
    ));
    sim.create(balancer("by-name", "metallb.io/address-pool: c-first", &port(80)));
    sim.settle();
    expect![[r#"
        s1 at [192.168.2.3] FromPool: 192.168.2.3 is of AddressPool c-first
        s2 at [192.168.2.2] FromPool: 192.168.2.2 is of AddressPool b-second
        s3 at [192.168.2.1] FromPool: 192.168.2.1 is of AddressPool a-last
        s4 at [192.168.1.8] FromPool: 192.168.1.8 is of AddressPool office
        by-address at [] PoolReserved: the serviceAllocation of AddressPool mail leaves this Service out
        by-name at [] PoolReserved: the serviceAllocation of AddressPool c-first leaves this Service out
        mail at [192.168.2.4] FromPool: 192.168.2.4 is of AddressPool mail
    "#]]
    .assert_eq(&reported(&sim));
}

/// With the namespace `metallb-system`.
fn migrated() -> Sim {
    let mut sim = cluster();
    sim.create(namespace("metallb-system"));
    sim
}

/// Creates or replaces an object of MetalLB's, and returns the warnings for its author. `name` may be `NAMESPACE/NAME`.
fn apply(sim: &mut Sim, kind: &str, name: &str, rest: &str) -> Vec<String> {
    let (namespace, name) = name.split_once('/').unwrap_or(("metallb-system", name));
    let text = format!(
        "{{apiVersion: metallb.io/v1beta1, kind: {kind}, metadata: {{name: {name}, namespace: {namespace}, labels: {{site: {name}}}}}, {rest}}}"
    );
    let document = yaml::documents(&text).unwrap().remove(0);
    let mut object = sim.state.decode(document, Validation::Strict).unwrap().object;
    let warnings = skep_admission::check(&sim.state, &object).unwrap();
    match sim.state.object(object.kind(), &object.key()) {
        Some(live) => {
            *object.meta_mut() = live.meta().clone();
            sim.propose(Change::update(object)).unwrap();
        }
        None => sim.create(object),
    }
    sim.settle();
    warnings
}

fn first_pool(sim: &Sim) -> Object {
    let kind = sim.state.catalog().find("ipaddresspools").unwrap();
    Object::clone(sim.state.objects(kind, None).next().unwrap())
}

#[test]
fn an_ip_address_pool_gives_addresses_until_it_is_deleted() {
    let mut sim = migrated();
    let spec = "spec: {addresses: [192.168.1.255-192.168.2.2, 192.168.3.9/31], avoidBuggyIPs: true}";
    assert_eq!(apply(&mut sim, "IPAddressPool", "lan", spec), [""; 0]);
    let spare =
        "spec: {addresses: [192.168.4.0/32], autoAssign: false, serviceAllocation: {namespaces: [default]}}";
    apply(&mut sim, "IPAddressPool", "spare", spare);
    assert_eq!(apply(&mut sim, "L2Advertisement", "all", ""), [""; 0]);
    sim.create(balancer("web", "", &port(80)));
    sim.create(balancer("mail", "metallb.io/address-pool: spare", &port(80)));
    sim.advance(20);
    expect![[r#"
        mail at [192.168.4.0] FromPool: 192.168.4.0 is of AddressPool spare
        web at [192.168.2.1] FromPool: 192.168.2.1 is of AddressPool lan
    "#]]
    .assert_eq(&(reported(&sim) + &events(&mut sim)));
    let lan = sim.get::<AddressPool>("lan").spec;
    let spare = sim.get::<AddressPool>("spare").spec;
    assert_eq!(
        lan.addresses,
        ["192.168.2.1-192.168.2.2", "192.168.3.8-192.168.3.9"]
    );
    assert_eq!(lan.node_selector, None);
    assert!(!spare.auto_assign && spare.service_allocation.is_some());
    let source = first_pool(&sim);
    expect![[r#"{"assignedIPv4":1,"assignedIPv6":0,"availableIPv4":3,"availableIPv6":0}"#]]
        .assert_eq(&source.to_value()["status"].to_string());
    sim.propose(Change::delete(&source, DeleteOptions::default()))
        .unwrap();
    sim.settle();
    assert!(reported(&sim).contains("web at [10.0.0.1 "), "{}", reported(&sim));
}

#[test]
fn advertisements_select_the_nodes_that_announce() {
    let mut sim = migrated();
    let label = |sim: &mut Sim, name: &str, rack: &str| {
        sim.edit::<Node>(name, |node| {
            let labels = [("kubernetes.io/hostname", name), ("rack", rack)];
            node.metadata
                .labels
                .extend(labels.map(|(key, value)| (key.to_owned(), value.to_owned())));
        });
        sim.settle();
    };
    for (name, rack) in [("a", "one"), ("b", "two"), ("c", "three")] {
        label(&mut sim, name, rack);
    }
    let announcing = |sim: &Sim| {
        let selector = sim
            .get::<AddressPool>("lan")
            .spec
            .node_selector
            .unwrap_or_default();
        let nodes = sim
            .state
            .list::<Node>(None)
            .filter(|node| selector.matches(&node.metadata.labels));
        nodes.map(|node| node.metadata.name.clone()).collect::<String>()
    };
    apply(
        &mut sim,
        "IPAddressPool",
        "lan",
        "spec: {addresses: [192.168.1.8/30]}",
    );
    apply(
        &mut sim,
        "L2Advertisement",
        "other",
        "spec: {ipAddressPools: [attic]}",
    );
    sim.advance(20);
    assert_eq!(announcing(&sim), "");
    expect![[r#"
        lan NotAdvertised: no node announces its addresses: add an L2Advertisement for it; skep has no BGP
    "#]]
    .assert_eq(&events(&mut sim));
    let by_name = "spec: {ipAddressPools: [lan], nodeSelectors: [{matchLabels: {rack: one}}]}";
    apply(&mut sim, "L2Advertisement", "by-name", by_name);
    assert_eq!(announcing(&sim), "a");
    let by_label = "spec: {ipAddressPoolSelectors: [{matchLabels: {site: lan}}], nodeSelectors: [{matchLabels: {rack: two}}]}";
    apply(&mut sim, "L2Advertisement", "by-label", by_label);
    assert_eq!(announcing(&sim), "ab");
    label(&mut sim, "c", "two");
    assert_eq!(announcing(&sim), "abc");
}

#[test]
fn what_is_not_honoured_of_pools_is_reported_and_takes_no_address_away() {
    let mut sim = migrated();
    sim.create(pool("office", &["192.168.9.9"]));
    sim.create(balancer("web", "metallb.io/address-pool: lan", &port(80)));
    let warnings = [
        (
            "L2Advertisement",
            "all",
            "spec: {interfaces: [eth1], serviceSelectors: []}",
        ),
        (
            "IPAddressPool",
            "lan",
            "spec: {addresses: [192.168.1.8/30, 'fd00::/64']}",
        ),
        ("IPAddressPool", "lan", "spec: {addresses: [192.168.1.8-]}"),
        ("IPAddressPool", "office", "spec: {addresses: [192.168.2.8/30]}"),
    ]
    .map(|(kind, name, spec)| apply(&mut sim, kind, name, spec))
    .concat();
    let events = events(&mut sim);
    expect![[r#"
        all NotHonoured: spec.interfaces: is not implemented by skep, and has no effect
        lan NotHonoured: spec.addresses[0]: `192.168.1.8-` must be an address, a range such as 192.168.1.200-192.168.1.220, or a block such as 192.168.1.224/28; this version of the pool is not used
        office NameTaken: there is another AddressPool office: rename one of them
        web PoolUnknown: there is no AddressPool lan: create it, or ask for another pool
    "#]].assert_eq(&events);
    assert!(
        warnings.len() == 2 && warnings.iter().all(|one| events.contains(one)),
        "{warnings:?}"
    );
    assert!(
        reported(&sim).starts_with("web at [192.168.1.8]"),
        "{}",
        reported(&sim)
    );
    assert_eq!(sim.get::<AddressPool>("office").spec.addresses, ["192.168.9.9"]);
}

#[test]
fn a_pool_in_another_namespace_takes_a_grant_of_all_addresses() {
    let mut sim = migrated();
    let warnings = apply(
        &mut sim,
        "IPAddressPool",
        "default/lan",
        "spec: {addresses: [192.168.1.8/30]}",
    );
    expect!["it has no effect in namespace default: move it to metallb-system, or an administrator writes `*` in the namespace's annotation skep.io/allow-addresses"].assert_eq(&warnings.concat());
    for (grant, counts) in [("192.168.1.8", false), ("*", true), ("", false)] {
        sim.edit::<Namespace>("default", |namespace| {
            namespace.metadata.annotations =
                [("skep.io/allow-addresses".to_owned(), grant.to_owned())].into();
        });
        sim.settle();
        assert_eq!(sim.find::<AddressPool>("lan").is_some(), counts, "{grant}");
    }
}

#[test]
fn pools_are_left_to_a_metallb_that_runs_even_for_a_class_only() {
    let mut sim = migrated();
    apply(
        &mut sim,
        "IPAddressPool",
        "lan",
        "spec: {addresses: [192.168.1.8/30]}",
    );
    sim.create(balancer("web", "", &port(80)));
    let mut controller = skep_test_kit::deployment("metallb", 1).build();
    let template = &mut controller.spec.template;
    template
        .metadata
        .labels
        .insert("component".into(), "controller".into());
    template.spec.containers[0].args = vec!["--lb-class=metallb".to_owned()];
    sim.create(controller);
    sim.settle();
    assert!(
        reported(&sim).starts_with("web at [10.0.0.1 "),
        "{}",
        reported(&sim)
    );
    assert_eq!(
        apply(&mut sim, "L2Advertisement", "all", "spec: {interfaces: [eth1]}"),
        [""; 0]
    );
    sim.delete::<skep_api::Deployment>("metallb", Propagation::Background);
    sim.settle();
    assert!(
        reported(&sim).starts_with("web at [192.168.1.8]"),
        "{}",
        reported(&sim)
    );
}

#[test]
fn metallbs_annotation_is_no_finding_once_another_balancer_has_written_the_address() {
    for (manager, findings) in [("controller", 1), ("kube-vip", 0)] {
        let mut sim = migrated();
        let mut web = crate::load_balancers::balanced("web", 80).build();
        let metadata = serde_json::json!({
            "name": "web", "namespace": "default", "annotations": { "metallb.io/ip-allocated-from-pool": "lan" },
            "managedFields": [{
                "manager": manager, "operation": "Update", "subresource": "status", "fieldsType": "FieldsV1",
                "fieldsV1": { "f:status": { "f:loadBalancer": { "f:ingress": {} } } },
            }],
        });
        web.metadata = serde_json::from_value(metadata).unwrap();
        sim.create(web);
        sim.status::<Service>("web", |web| {
            web.status =
                serde_json::from_str(r#"{"loadBalancer": {"ingress": [{"ip": "192.168.1.9"}]}}"#).unwrap();
        });
        sim.settle();
        assert_eq!(
            skep_controllers::unserved(&sim.state).len(),
            findings,
            "{manager}"
        );
    }
}

#[test]
fn an_address_that_metallb_has_kept_outlasts_its_removal_with_and_without_the_pool() {
    const LAN: &str = "spec: {addresses: [192.168.1.8/30]}";
    for keeps_pool in [true, false] {
        let mut sim = crate::counterparts::site();
        sim.create(namespace("metallb-system"));
        apply(&mut sim, "IPAddressPool", "lan", LAN);
        for name in ["first", "web"] {
            sim.create(balancer(name, "", &port(80)));
            sim.settle();
        }
        sim.delete::<Service>("first", Propagation::Background);
        crate::counterparts::install(&mut sim, skep_api::Counterpart::MetalLb);
        annotate(&mut sim, "web", "metallb.io/ip-allocated-from-pool", "lan");
        if !keeps_pool {
            let kind = sim
                .state
                .catalog()
                .defined_by("ipaddresspools.metallb.io")
                .unwrap();
            let pool = sim.state.objects(kind, None).next().unwrap().clone();
            sim.propose(Change::delete(&pool, DeleteOptions::default()))
                .unwrap();
        }
        events(&mut sim);
        sim.delete::<skep_api::Deployment>("metallb", Propagation::Background);
        sim.settle();
        let address = |sim: &Sim| {
            sim.get::<Service>("web").status.load_balancer.ingress[0]
                .ip
                .clone()
        };
        assert_eq!(address(&sim), "192.168.1.9");
        let events = events(&mut sim);
        assert_eq!(
            skep_controllers::unserved(&sim.state).len(),
            usize::from(!keeps_pool)
        );
        assert!(!events.contains("AnnotationIgnored"), "{events}");
        if !keeps_pool {
            apply(&mut sim, "IPAddressPool", "lan", LAN);
        }
        assert!(
            reported(&sim).starts_with("web at [192.168.1.9]"),
            "{}",
            reported(&sim)
        );
        assert_eq!(
            sim.get::<Service>("web").exposure(),
            Some(skep_api::Exposure::Pool)
        );
    }
}
