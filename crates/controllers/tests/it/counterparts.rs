//! Who serves, as the programs that skep has counterparts of come, fail and go.

use skep_api::{
    ClusterRoleBinding, Counterpart, Deployment, IngressClass, Kind, Namespace, ObjectKey, Resource, Service,
    marks::{AWAITS_PROGRAM, CLOUD, HANDED_OVER, SERVED_BY},
};
use skep_controllers::{absent_programs, unserved};
use skep_state::{Handover, Propagation};
use skep_test_kit::{deployment, namespace};

use crate::{
    load_balancers::{balanced, cluster},
    sim::{Sim, manifest},
};

/// A cluster whose leader has made its first decision.
pub(crate) fn site() -> Sim {
    let mut sim = cluster();
    sim.create(namespace("kube-system"));
    sim.settle();
    sim
}

/// Lets the account `default` write the status that only the program's controller may.
fn grant(sim: &mut Sim, program: Counterpart, binding: &str) {
    let (name, (group, resource)) = (program.name(), program.status());
    sim.create(manifest(&format!(
        "{{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {{name: {name}}},
        rules: [{{verbs: [update], apiGroups: ['{group}'], resources: [{resource}/status]}}]}}"
    )));
    sim.create(manifest(&format!(
        "{{apiVersion: rbac.authorization.k8s.io/v1, kind: {binding}, metadata: {{name: {name}}},
        roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {name}}},
        subjects: [{{kind: ServiceAccount, name: default, namespace: default}}]}}"
    )));
}

pub(crate) fn install(sim: &mut Sim, program: Counterpart) {
    grant(sim, program, "ClusterRoleBinding");
    sim.create(deployment(program.name(), 1));
    sim.advance(30);
}

fn scale(sim: &mut Sim, program: Counterpart, replicas: i32) {
    sim.edit::<Deployment>(program.name(), |one| one.spec.replicas = replicas);
    sim.advance(60);
}

pub(crate) fn mark(sim: &mut Sim, key: &str, value: Option<&str>) {
    sim.edit::<Namespace>("kube-system", |system| {
        system.metadata.annotations.remove(key);
        system
            .metadata
            .annotations
            .extend(value.map(|value| (key.to_owned(), value.to_owned())));
    });
    sim.settle();
}

fn absent(sim: &Sim) -> Vec<Counterpart> {
    absent_programs(&sim.state).map(|one| one.program).collect()
}

#[test]
fn each_program_serves_from_its_start_until_its_removal_and_its_outage_is_a_finding() {
    for program in Counterpart::ALL {
        let name = program.name();
        let mut sim = site();
        grant(&mut sim, program, "ClusterRoleBinding");
        sim.create(deployment(name, 0));
        sim.advance(30);
        assert_eq!(
            sim.state.handover(program),
            Handover::NotYet,
            "{name} is only installed"
        );
        scale(&mut sim, program, 1);
        let to = Handover::To(Kind::Deployment, ObjectKey::new("default", name));
        assert_eq!((sim.state.handover(program), absent(&sim)), (to.clone(), vec![]));
        assert_eq!(
            Counterpart::ALL
                .into_iter()
                .filter(|one| sim.state.is_handed_over(*one))
                .count(),
            1
        );
        scale(&mut sim, program, 0);
        sim.delete::<ClusterRoleBinding>(name, Propagation::Background);
        sim.outage(600);
        sim.settle();
        assert_eq!((sim.state.handover(program), absent(&sim)), (to, vec![program]));
        sim.delete::<Deployment>(name, Propagation::Background);
        sim.settle();
        assert_eq!(
            (sim.state.handover(program), absent(&sim)),
            (Handover::NotYet, vec![])
        );
    }
}

#[test]
fn a_name_and_the_rights_in_one_namespace_take_over_nothing() {
    for program in Counterpart::ALL {
        let mut sim = site();
        grant(&mut sim, program, "RoleBinding");
        sim.create(deployment(program.name(), 1));
        sim.advance(30);
        assert_eq!(sim.state.handover(program), Handover::NotYet, "{program:?}");
    }
}

#[test]
fn definitions_that_an_earlier_installation_has_left_let_no_namespace_take_over() {
    let program = Counterpart::CertManager;
    let mut sim = site();
    sim.create(manifest(
        "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: certificates.cert-manager.io},
        spec: {group: cert-manager.io, scope: Namespaced, names: {kind: Certificate, plural: certificates},
        versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}",
    ));
    grant(&mut sim, program, "RoleBinding");
    sim.create(deployment(program.name(), 1));
    sim.advance(30);
    assert_eq!(sim.state.handover(program), Handover::NotYet);
    let found = unserved(&sim.state);
    assert!(
        matches!(&found[..], [(Kind::Deployment, _, problem)] if problem.contains("add cert-manager=program")),
        "{found:?}"
    );
    mark(&mut sim, SERVED_BY, Some("cert-manager=program"));
    assert_eq!((unserved(&sim.state), absent(&sim)), (vec![], vec![]));
}

#[test]
fn a_setting_wins_over_what_runs() {
    let program = Counterpart::CertManager;
    let mut sim = site();
    mark(
        &mut sim,
        SERVED_BY,
        Some("metallb=program, cert-manager=built-in"),
    );
    install(&mut sim, program);
    assert_eq!(sim.state.handover(program), Handover::Never);
    assert_eq!(absent(&sim), [Counterpart::MetalLb]);
    mark(&mut sim, SERVED_BY, None);
    assert!(sim.state.is_handed_over(program) && absent(&sim).is_empty());
}

#[test]
fn a_chart_on_standby_stays_so_after_an_upgrade() {
    let mut sim = cluster();
    install(&mut sim, Counterpart::CertManager);
    sim.create(namespace("kube-system"));
    sim.settle();
    assert_eq!(sim.state.system_mark(SERVED_BY), Some("cert-manager=built-in"));
    assert_eq!(sim.state.system_mark(HANDED_OVER), Some(""));
    assert!(!sim.state.is_handed_over(Counterpart::CertManager));
}

#[test]
fn the_class_of_ingress_nginx_is_served_until_that_runs() {
    let mut sim = site();
    sim.create(manifest(
        "{apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {controller: k8s.io/ingress-nginx},
        metadata: {name: nginx, labels: {app.kubernetes.io/name: ingress-nginx, app.kubernetes.io/component: controller}}}",
    ));
    sim.settle();
    assert!(sim.get::<IngressClass>("nginx").is_served());
    install(&mut sim, Counterpart::IngressNginx);
    let class = sim.get::<IngressClass>("nginx");
    assert!(!class.is_served() && !class.metadata.annotations.contains_key(AWAITS_PROGRAM));
    let own = sim.get::<IngressClass>("skep");
    assert!(
        own.is_served() && own.metadata.annotations.is_empty(),
        "it is not the default"
    );
}

#[test]
fn the_finalizers_of_a_program_go_only_after_it() {
    let program = Counterpart::ExternalSecrets;
    let mut sim = site();
    install(&mut sim, program);
    let mut held = balanced("held", 80).build();
    held.metadata.finalizers = vec![program.finalizers()[0].to_owned()];
    sim.create(held);
    sim.delete::<Service>("held", Propagation::Background);
    scale(&mut sim, program, 0);
    assert!(sim.find::<Service>("held").is_some());
    sim.delete::<Deployment>(program.name(), Propagation::Background);
    sim.settle();
    assert!(sim.find::<Service>("held").is_none());
}

#[test]
fn the_finalizer_of_a_balancer_goes_unless_a_program_may_have_made_one() {
    for (cloud, class, is_held) in [
        (None, None, false),
        (None, Some("example.com/other"), true),
        (Some("true"), None, true),
    ] {
        let mut sim = site();
        mark(&mut sim, skep_api::marks::CLOUD, cloud);
        let mut exported = balanced("exported", 80).build();
        exported.metadata.finalizers = vec!["service.kubernetes.io/load-balancer-cleanup".to_owned()];
        exported.spec.load_balancer_class = class.map(str::to_owned);
        sim.create(exported);
        sim.settle();
        sim.delete::<Service>("exported", Propagation::Background);
        sim.settle();
        assert_eq!(
            sim.find::<Service>("exported").is_some(),
            is_held,
            "{cloud:?} {class:?}"
        );
    }
}

#[test]
fn a_balancer_that_has_added_its_finalizer_removes_it_itself() {
    let finalizers =
        serde_json::json!({ "f:finalizers": { "v:\"service.kubernetes.io/load-balancer-cleanup\"": {} } });
    for (fields, is_held) in [
        (serde_json::json!({ "f:metadata": finalizers }), true),
        (
            serde_json::json!({ "f:metadata": finalizers, "f:spec": { "f:type": {} } }),
            false,
        ),
    ] {
        let mut sim = site();
        let mut service = balanced("web", 80).build();
        service.metadata.finalizers = vec!["service.kubernetes.io/load-balancer-cleanup".to_owned()];
        service.metadata.managed_fields =
            serde_json::from_value(serde_json::json!([{ "manager": "a", "fieldsV1": fields }])).unwrap();
        sim.create(service);
        sim.settle();
        sim.delete::<Service>("web", Propagation::Background);
        sim.settle();
        assert_eq!(sim.find::<Service>("web").is_some(), is_held, "{fields}");
    }
}

#[test]
fn objects_that_nobody_serves_are_named() {
    let mut sim = site();
    for text in [
        "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web},
        spec: {ingressClassName: traefik, defaultBackend: {service: {name: web, port: {number: 80}}}}}",
        "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: LoadBalancer, loadBalancerClass: a.example/b, ports: [{port: 80}]}}",
        "{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: cni}, spec: {selector: {matchLabels: {a: b}}, template: {
        metadata: {labels: {a: b}}, spec: {volumes: [{name: v, hostPath: {path: /etc/cni/net.d/}}], nodeSelector: {a: b},
        containers: [{name: c, image: c, volumeMounts: [{name: v, mountPath: /host}]}]}}}}",
        "{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge},
        spec: {gatewayClassName: istio, listeners: [{name: http, port: 80, protocol: HTTP}]}}",
    ] {
        let document = skep_api::yaml::documents(text).unwrap().remove(0);
        let decoded = sim.state.decode(document, skep_api::admit::Validation::Strict);
        sim.create(decoded.unwrap().object);
    }
    sim.settle();
    let lines = unserved(&sim.state)
        .into_iter()
        .map(|(kind, key, problem)| format!("{kind} {key}: {problem}\n"));
    expect_test::expect![[r#"
        Ingress default/web: nobody serves it, as there is no IngressClass traefik: install its controller, or name the class skep
        Service default/web: it has no address: it waits for the balancer of the class a.example/b
        DaemonSet default/cni: it installs a CNI plug-in, which has no effect: skep connects pods itself, and calls none
        Gateway default/edge: nobody serves it, as there is no GatewayClass istio: install its controller and the definitions of the Gateway API, which it may look for, or name the class skep
    "#]].assert_eq(&String::from_iter(lines));
}

#[test]
fn on_a_cloud_only_the_ports_of_stacks_open_on_the_nodes() {
    let mut sim = site();
    mark(&mut sim, CLOUD, Some("true"));
    sim.create(balanced("internal", 80));
    let mut published = balanced("published", 81).build();
    published
        .metadata
        .labels
        .insert(skep_api::marks::STACK.to_owned(), "shop".to_owned());
    published.spec.allocate_load_balancer_node_ports = Some(false);
    sim.create(published);
    sim.settle();
    let shown = |service: &Service| {
        (
            service.key().name,
            service.has_own_balancer(),
            service.status.load_balancer.ingress.len(),
        )
    };
    assert_eq!(
        Vec::from_iter(sim.state.list(None).map(shown)),
        [
            ("internal".to_owned(), false, 0),
            ("published".to_owned(), true, 3)
        ]
    );
}
