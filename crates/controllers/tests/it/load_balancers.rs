//! How Services and Ingresses are reached from outside.

use std::fmt::Write as _;

use expect_test::expect;
use skep_api::{
    AddressPool, Deployment, Exposure, Ingress, IngressClass, Node, NodeAddress, NodeAddressType,
    NodeIngress, Service, ServiceType,
    marks::{SERVICE, STACK, STOPPED},
};
use skep_state::Propagation;
use skep_test_kit::{ServiceBuilder, deployment, service};

use crate::sim::Sim;

/// Three nodes with an address each.
pub(crate) fn cluster() -> Sim {
    let mut sim = Sim::new();
    for (index, name) in ["a", "b", "c"].into_iter().enumerate() {
        sim.status::<Node>(name, |node| {
            node.status.addresses.push(NodeAddress {
                r#type: NodeAddressType::InternalIP,
                address: format!("10.0.0.{}", index + 1),
            });
        });
    }
    sim.settle();
    sim
}

pub(crate) fn pool(name: &str, addresses: &[&str]) -> AddressPool {
    let mut pool = AddressPool::default();
    pool.metadata.name = name.to_owned();
    pool.spec.addresses = addresses.iter().map(|text| (*text).to_owned()).collect();
    pool
}

pub(crate) fn balanced(name: &str, port: i32) -> ServiceBuilder {
    service(name)
        .of_type(ServiceType::LoadBalancer)
        .port("", port, port)
}

/// Where each Service is reached, or why it is not.
pub(crate) fn reported(sim: &Sim) -> String {
    let mut text = String::new();
    for service in sim.state.list::<Service>(None) {
        let addresses = service.status.load_balancer.ingress.iter();
        let addresses: Vec<&str> = addresses.map(|ingress| ingress.ip.as_str()).collect();
        let condition = skep_api::Condition::find(&service.status.conditions, Exposure::CONDITION);
        let why = condition.map_or(String::new(), |condition| {
            format!("{}: {}", condition.reason, condition.message)
        });
        let line = format!("{} at [{}] {why}", service.metadata.name, addresses.join(" "));
        writeln!(text, "{}", line.trim_end()).unwrap();
    }
    text
}

#[test]
fn without_a_pool_all_nodes_answer_and_each_port_is_one_services() {
    let mut sim = cluster();
    sim.create(service("inside").port("", 80, 80));
    sim.create(balanced("first", 80));
    sim.settle();
    sim.create(balanced("second", 80));
    sim.settle();
    expect![[r#"
        first at [10.0.0.1 10.0.0.2 10.0.0.3] NodeAddresses: there is no AddressPool with addresses to give: all nodes answer
        inside at []
        second at [] PortTaken: port 80 of the nodes belongs to Service default/first: choose another port, or add an AddressPool
    "#]].assert_eq(&reported(&sim));
    sim.delete::<Service>("first", Propagation::Background);
    sim.settle();
    expect![[r#"
        inside at []
        second at [10.0.0.1 10.0.0.2 10.0.0.3] NodeAddresses: there is no AddressPool with addresses to give: all nodes answer
    "#]].assert_eq(&reported(&sim));
    sim.edit::<Service>("second", |second| second.spec.r#type = ServiceType::ClusterIP);
    sim.settle();
    assert!(reported(&sim).contains("second at []\n"), "{}", reported(&sim));
}

#[test]
fn a_stopped_service_of_a_stack_frees_its_port_and_does_not_take_it_back() {
    let mut sim = cluster();
    sim.create(deployment("web", 1));
    sim.create(
        balanced("web-published", 8080)
            .label(STACK, "default")
            .label(SERVICE, "web"),
    );
    sim.settle();
    sim.create(balanced("other", 8080));
    let holders = |sim: &mut Sim| {
        sim.settle();
        let open = sim
            .state
            .list::<Service>(None)
            .filter(|one| !one.status.load_balancer.ingress.is_empty());
        Vec::from_iter(open.map(|one| one.metadata.name.clone()))
    };
    assert_eq!(holders(&mut sim), ["web-published"]);
    sim.edit::<Deployment>("web", |web| {
        web.metadata
            .annotations
            .insert(STOPPED.to_owned(), "1".to_owned());
        web.spec.replicas = 0;
    });
    assert_eq!(holders(&mut sim), ["other"]);
    sim.edit::<Deployment>("web", |web| web.spec.replicas = 1);
    assert_eq!(holders(&mut sim), ["other"]);
    sim.delete::<Service>("other", Propagation::Background);
    assert_eq!(holders(&mut sim), ["web-published"]);
}

#[test]
fn services_get_addresses_of_pools_and_keep_them() {
    let mut sim = cluster();
    sim.create(pool("office", &["192.168.1.8-192.168.1.9", "10.0.0.1"]));
    for name in ["one", "two", "three"] {
        sim.create(balanced(name, 80));
    }
    let mut requesting = balanced("asking", 80).build();
    requesting.spec.load_balancer_ip = "192.168.2.7".to_owned();
    sim.create(requesting);
    sim.settle();
    expect![[r#"
        asking at [] AddressUnknown: 192.168.2.7 is of no AddressPool: put it into one, or ask for another address
        one at [192.168.1.8] FromPool: 192.168.1.8 is of AddressPool office
        three at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
        two at [] NoFreeAddress: all addresses of AddressPool office are taken: add some, or delete Services of type LoadBalancer
    "#]].assert_eq(&reported(&sim));
    let status = sim.get::<AddressPool>("office").status;
    assert_eq!((status.assigned, status.free), (2, 1));

    let mut more = pool("more", &["192.168.2.0/29"]);
    more.spec.auto_assign = false;
    sim.create(more);
    sim.delete::<Service>("one", Propagation::Background);
    sim.settle();
    expect![[r#"
        asking at [192.168.2.7] FromPool: 192.168.2.7 is of AddressPool more
        three at [192.168.1.9] FromPool: 192.168.1.9 is of AddressPool office
        two at [192.168.1.8] FromPool: 192.168.1.8 is of AddressPool office
    "#]]
    .assert_eq(&reported(&sim));
}

#[test]
fn an_address_that_is_taken_out_of_its_pool_is_replaced() {
    let mut sim = cluster();
    sim.create(pool("office", &["192.168.1.8"]));
    sim.create(balanced("web", 80));
    sim.settle();
    sim.edit::<AddressPool>("office", |office| {
        office.spec.addresses = vec!["192.168.1.9".to_owned()];
    });
    sim.settle();
    assert!(
        reported(&sim).starts_with("web at [192.168.1.9]"),
        "{}",
        reported(&sim)
    );
    sim.delete::<AddressPool>("office", Propagation::Background);
    sim.settle();
    assert!(
        reported(&sim).starts_with("web at [10.0.0.1 10.0.0.2 10.0.0.3]"),
        "{}",
        reported(&sim)
    );
}

#[test]
fn the_first_ingress_brings_a_class_and_is_reached_at_the_nodes_that_serve_it() {
    let mut sim = cluster();
    assert_eq!(sim.state.list::<IngressClass>(None).count(), 0);
    let ingress = |name: &str, class: Option<&str>| {
        let mut ingress = Ingress::default();
        ingress.metadata.name = name.to_owned();
        ingress.metadata.namespace = "default".to_owned();
        ingress.spec.ingress_class_name = class.map(str::to_owned);
        ingress
    };
    sim.create(ingress("shop", None));
    sim.create(ingress("theirs", Some("other")));
    sim.settle();
    let class = sim.get::<IngressClass>("skep");
    assert!(class.is_default_class() && class.is_served());
    let reached = |sim: &Sim, name: &str| {
        let addresses = sim.get::<Ingress>(name).status.load_balancer.ingress;
        let shown = addresses.iter().map(|one| {
            let ports = one.ports.iter().map(|port| format!(":{}", port.port));
            one.ip.clone() + &ports.collect::<String>()
        });
        shown.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(reached(&sim, "shop"), "", "no node serves Ingresses yet");
    for (node, http_port, https_port) in [("a", 80, 443), ("b", 0, 0), ("c", 8080, 0)] {
        sim.status::<Node>(node, |node| {
            node.status.ingress = Some(NodeIngress {
                http_port,
                https_port,
                ..NodeIngress::default()
            });
        });
    }
    sim.settle();
    assert_eq!(reached(&sim, "shop"), "10.0.0.1 10.0.0.3:8080");
    assert_eq!(reached(&sim, "theirs"), "");
    sim.create(balanced("late", 80));
    sim.settle();
    let taken = "late at [] PortTaken: port 80 of the nodes belongs to the proxy for Ingresses";
    assert!(reported(&sim).starts_with(taken), "{}", reported(&sim));
    sim.edit::<Ingress>("theirs", |theirs| {
        theirs.spec.ingress_class_name = Some("skep".to_owned());
    });
    sim.settle();
    assert_eq!(reached(&sim, "theirs"), "10.0.0.1 10.0.0.3:8080");
}

#[test]
fn a_service_overrides_the_machines_ports_only_by_a_grant_or_since_an_earlier_release() {
    let mut sim = cluster();
    sim.create(balanced("old", 22));
    sim.create(balanced("new", 2222));
    sim.create(balanced("api", 7443));
    sim.settle();
    sim.status::<Service>("old", |old| {
        old.status
            .conditions
            .retain(|one| one.r#type == Exposure::CONDITION);
    });
    sim.settle();
    sim.edit::<Service>("old", |old| {
        old.spec.ports.extend(balanced("old", 8080).build().spec.ports);
    });
    sim.settle();
    let overriding = |sim: &Sim, name: &str| Vec::from_iter(sim.get::<Service>(name).overriding_ports());
    assert_eq!(overriding(&sim, "old"), ["22/TCP"]);
    assert_eq!(overriding(&sim, "new"), [""; 0]);
    sim.edit::<skep_api::Namespace>("default", |namespace| {
        namespace.metadata.annotations = [("skep.io/allow-ports".to_owned(), "*".to_owned())].into();
    });
    sim.settle();
    assert_eq!(overriding(&sim, "new"), ["2222/TCP"]);
    let reserved = "api at [] PortTaken: port 7443/TCP of the nodes belongs to skep";
    assert!(reported(&sim).starts_with(reserved), "{}", reported(&sim));
}

#[test]
fn an_ingress_has_no_address_while_a_service_holds_its_port() {
    let mut sim = cluster();
    sim.create(balanced("edge", 80));
    sim.settle();
    sim.status::<Node>("a", |node| {
        node.status.ingress = Some(NodeIngress {
            http_port: 80,
            ..NodeIngress::default()
        });
    });
    let mut ingress = Ingress::default();
    (ingress.metadata.name, ingress.metadata.namespace) = ("shop".to_owned(), "default".to_owned());
    sim.create(ingress);
    sim.settle();
    let addresses = |sim: &Sim| sim.get::<Ingress>("shop").status.load_balancer.ingress.len();
    assert_eq!(addresses(&sim), 0);
    let mut events = sim.state.list::<skep_api::Event>(None);
    assert!(events.any(|event| event.reason == "PortTaken" && event.involved_object.name == "shop"));
    drop(events);
    sim.delete::<Service>("edge", Propagation::Background);
    sim.settle();
    assert_eq!(addresses(&sim), 1);
}

#[test]
fn a_service_that_is_created_again_is_warned_of_the_proxy_and_can_take_its_port_back() {
    let mut sim = cluster();
    let mut edge = balanced("edge", 80).build();
    sim.create(edge.clone());
    sim.settle();
    sim.status::<Node>("a", |node| {
        node.status.ingress = Some(NodeIngress {
            http_port: 80,
            ..NodeIngress::default()
        });
    });
    let at_write =
        |sim: &Sim, service: &Service| skep_admission::check(&sim.state, &service.clone().into()).unwrap();
    assert_eq!(at_write(&sim, &sim.get("edge")), [""; 0]);
    sim.delete::<Service>("edge", Propagation::Background);
    sim.settle();
    let warning = at_write(&sim, &edge).concat();
    expect!["the Service gets no address, as port 80 of the nodes belongs to the proxy for Ingresses: choose another port, add an AddressPool, or take it from skep's Ingresses with the annotation skep.io/take-ingress-ports=true"].assert_eq(&warning);
    let mut cloud = crate::counterparts::site();
    crate::counterparts::mark(&mut cloud, skep_api::marks::CLOUD, Some("true"));
    cloud.status::<Node>("a", |node| {
        node.status.ingress = sim.get::<Node>("a").status.ingress;
    });
    assert_eq!(at_write(&cloud, &edge), [""; 0]);
    let mut on_request = pool("lan", &["192.168.1.8/30"]);
    on_request.spec.auto_assign = false;
    cloud.create(on_request);
    assert_eq!(at_write(&cloud, &edge).concat(), warning);
    sim.create(edge.clone());
    sim.settle();
    let in_status = skep_controllers::status_warnings(&sim.state);
    assert_eq!(in_status, [format!("Service default/edge: {warning}")]);

    edge.metadata.annotations = [("skep.io/take-ingress-ports".to_owned(), "true".to_owned())].into();
    assert_eq!(at_write(&sim, &edge), [""; 0]);
    sim.edit::<Service>("edge", |live| {
        live.metadata.annotations = edge.metadata.annotations;
    });
    sim.settle();
    assert!(
        reported(&sim).starts_with("edge at [10.0.0.1 "),
        "{}",
        reported(&sim)
    );
}

#[test]
fn the_addresses_of_an_ingress_are_withdrawn_when_it_goes_to_another_controller() {
    let mut sim = cluster();
    sim.status::<Node>("a", |node| {
        node.status.ingress = Some(NodeIngress {
            http_port: 80,
            ..NodeIngress::default()
        });
    });
    let mut ingress = Ingress::default();
    ingress.metadata.name = "shop".to_owned();
    ingress.metadata.namespace = "default".to_owned();
    sim.create(ingress);
    sim.settle();
    let addresses = |sim: &Sim| sim.get::<Ingress>("shop").status.load_balancer.ingress;
    let mut theirs = addresses(&sim);
    sim.edit::<Ingress>("shop", |shop| {
        shop.spec.ingress_class_name = Some("other".to_owned());
    });
    sim.settle();
    assert_eq!(addresses(&sim), []);
    theirs[0].ip = "192.0.2.7".to_owned();
    sim.status::<Ingress>("shop", |shop| {
        shop.status.load_balancer.ingress.clone_from(&theirs);
    });
    sim.settle();
    assert_eq!(addresses(&sim), theirs);
}

#[test]
fn a_status_that_a_client_has_written_stays_even_with_the_address_of_a_node() {
    let mut sim = cluster();
    let metadata = serde_json::json!({ "name": "shop", "namespace": "default", "managedFields": [{
        "manager": "traefik", "operation": "Update", "subresource": "status", "fieldsType": "FieldsV1",
        "fieldsV1": { "f:status": { "f:loadBalancer": { "f:ingress": {} } } },
    }] });
    let theirs = vec![skep_api::LoadBalancerIngress {
        ip: "10.0.0.2".to_owned(),
        ..Default::default()
    }];
    let mut ingress = Ingress::default();
    let mut service = balanced("shop", 8080).build();
    ingress.metadata = serde_json::from_value(metadata).unwrap();
    service.metadata.clone_from(&ingress.metadata);
    sim.create(ingress);
    sim.create(service);
    sim.settle();
    sim.status::<Ingress>("shop", |shop| {
        shop.status.load_balancer.ingress.clone_from(&theirs);
    });
    sim.status::<Service>("shop", |shop| {
        shop.status.load_balancer.ingress.clone_from(&theirs);
    });
    for class in [None, Some("other".to_owned())] {
        sim.edit::<Ingress>("shop", |shop| shop.spec.ingress_class_name = class);
        sim.settle();
        assert_eq!(sim.get::<Ingress>("shop").status.load_balancer.ingress, theirs);
    }
    let status = sim.get::<Service>("shop").status;
    assert_eq!(
        (status.load_balancer.ingress, status.conditions),
        (theirs, Vec::new())
    );
}

#[test]
fn the_class_of_ingress_nginx_is_left_to_its_own_chart() {
    let is_served = |labels: &str| {
        let class = crate::sim::manifest(&format!(
            "{{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {{name: nginx, labels: {{{labels}}}}},
            spec: {{controller: k8s.io/ingress-nginx}}}}"
        ));
        IngressClass::serves(Some("nginx"), skep_api::Resource::from_object(&class))
    };
    assert!(is_served(""));
    assert!(!is_served(
        "app.kubernetes.io/name: ingress-nginx, app.kubernetes.io/component: controller"
    ));
}

#[test]
fn load_balancers_are_left_to_metallb_while_it_is_installed() {
    let mut sim = crate::counterparts::site();
    let addresses = |sim: &Sim| sim.get::<Service>("web").status.load_balancer.ingress.len();
    sim.create(balanced("web", 80));
    crate::counterparts::install(&mut sim, skep_api::Counterpart::MetalLb);
    assert_eq!(addresses(&sim), 0);
    sim.delete::<skep_api::Deployment>("metallb", Propagation::Background);
    sim.settle();
    assert_eq!(addresses(&sim), 3);
}

#[test]
fn an_address_of_a_pool_stays_when_metallb_comes_and_goes() {
    let mut sim = crate::counterparts::site();
    let address = |sim: &Sim| {
        sim.get::<Service>("web").status.load_balancer.ingress[0]
            .ip
            .clone()
    };
    sim.create(pool("office", &["192.168.1.8-192.168.1.12"]));
    for name in ["first", "web"] {
        sim.create(balanced(name, 80));
        sim.settle();
    }
    sim.delete::<Service>("first", Propagation::Background);
    crate::counterparts::install(&mut sim, skep_api::Counterpart::MetalLb);
    assert_eq!(address(&sim), "192.168.1.9");
    sim.edit::<Service>("web", |web| {
        let mark = "metallb.io/ip-allocated-from-pool".to_owned();
        web.metadata.annotations.insert(mark, "office".to_owned());
    });
    sim.delete::<skep_api::Deployment>("metallb", Propagation::Background);
    sim.settle();
    assert_eq!(address(&sim), "192.168.1.9");
    assert_eq!(
        sim.get::<Service>("web").exposure(),
        Some(skep_api::Exposure::Pool)
    );
}
