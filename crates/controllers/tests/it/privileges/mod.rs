//! The privileges of a namespace's users with the built-in load balancer, Ingress proxy and issuers.

mod ingresses;

use skep_admission::privileges::{Request, check};
use skep_api::{Namespace, Object, admit, yaml};
use skep_controllers::status_warnings;
use skep_test_kit::namespace;

use crate::sim::Sim;

const BACKEND: &str = "{service: {name: web, port: {number: 80}}}";
const OWN_CA: &str = "{kind: ClusterIssuer, name: skep}";

fn object(api_version: &str, kind: &str, metadata: &str, spec: &str) -> Object {
    let text =
        format!("{{apiVersion: {api_version}, kind: {kind}, metadata: {{{metadata}}}, spec: {{{spec}}}}}");
    let document = yaml::manifests(&text).unwrap().remove(0);
    admit::decode(document, admit::Validation::Strict).unwrap().object
}

fn service(spec: &str) -> Object {
    object("v1", "Service", "name: web", spec)
}

fn balancer(port: u16) -> Object {
    service(&format!("type: LoadBalancer, ports: [{{port: {port}}}]"))
}

fn ingress(metadata: &str, spec: &str) -> Object {
    object(
        "networking.k8s.io/v1",
        "Ingress",
        &format!("name: web, {metadata}"),
        spec,
    )
}

fn rule(host: &str, path: &str) -> String {
    format!(
        "rules: [{{host: '{host}', http: {{paths: [{{path: {path}, pathType: Prefix, backend: {BACKEND}}}]}}}}]"
    )
}

fn certificate(issuer: &str, spec: &str) -> Object {
    let spec = format!("secretName: web, issuerRef: {issuer}, {spec}");
    object("cert-manager.io/v1", "Certificate", "name: web", &spec)
}

fn acme_issuer(server: &str) -> Object {
    let spec = format!(
        "acme: {{server: '{server}', privateKeySecretRef: {{name: key}}, solvers: [{{http01: {{}}}}]}}"
    );
    object("cert-manager.io/v1", "Issuer", "name: own", &spec)
}

/// The namespace `bank` has the host `bank.example.com`; users write to `default`.
fn cluster() -> Sim {
    let mut sim = Sim::new();
    sim.create(namespace("bank"));
    sim.create(ingress("namespace: bank", &rule("bank.example.com", "/")));
    sim.advance(2);
    sim
}

/// The refusals, or else the warnings.
fn write(sim: &Sim, is_administrator: bool, new: &Object) -> Result<String, String> {
    let request = Request {
        is_administrator,
        api_ports: &[9443],
    };
    let live = sim.state.object(new.kind(), &new.key()).map(|live| &**live);
    let checked = check(&sim.state, request, live, new).map(|warnings| warnings.join("\n"));
    checked.map_err(|errors| errors[0].to_string())
}

fn grant(sim: &mut Sim, setting: &str, value: &str) {
    sim.edit::<Namespace>("default", |namespace| {
        namespace.metadata.annotations = [(format!("skep.io/allow-{setting}"), value.to_owned())].into();
    });
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn a_privilege_needs_an_administrator_or_the_grant_that_the_refusal_names() {
    let canary = "annotations: {nginx.ingress.kubernetes.io/canary: 'true'}";
    let issued = "annotations: {cert-manager.io/cluster-issuer: skep}";
    let tls = |host: &str| {
        format!(
            "tls: [{{hosts: ['{host}'], secretName: web}}], {}",
            rule("shop.test", "/")
        )
    };
    let own = |spec: &str| certificate(OWN_CA, spec);
    let external = service("externalIPs: [10.244.1.7], ports: [{port: 80}]");
    let annotated = "name: web, annotations: {skep.io/localhost: 'true'}";
    let at_localhost = object(
        "v1",
        "Service",
        annotated,
        "type: LoadBalancer, ports: [{port: 5432}]",
    );
    let annotated = "name: web, annotations: {skep.io/take-ingress-ports: 'true'}";
    let taking = object(
        "v1",
        "Service",
        annotated,
        "type: LoadBalancer, ports: [{port: 8080}]",
    );
    let acme = "https://127.0.0.1:8443/x";
    let updating = object(
        "cert-manager.io/v1",
        "Issuer",
        "name: own",
        "acme: {server: 'https://acme-v02.api.letsencrypt.org/directory', privateKeySecretRef: {name: key},
          solvers: [{dns01: {rfc2136: {nameserver: '192.0.2.1:53'}}}]}",
    );
    for (object, field, setting, value) in [
        (balancer(22), "spec.ports[0].port", "ports", "20-25"),
        (
            at_localhost,
            "metadata.annotations[skep.io/localhost]",
            "ports",
            "5432",
        ),
        (
            taking,
            "metadata.annotations[skep.io/take-ingress-ports]",
            "hosts",
            "*",
        ),
        (external, "spec.externalIPs[0]", "addresses", "10.244.1.0/24"),
        (
            ingress("", &rule("bank.example.com", "/login")),
            "spec.rules[0].host",
            "hosts",
            "*.example.com",
        ),
        (
            ingress(canary, &rule("bank.example.com", "/")),
            "spec.rules[0].host",
            "hosts",
            "bank.example.com",
        ),
        (
            ingress("", &rule("*.example.com", "/")),
            "spec.rules[0].host",
            "hosts",
            "*.example.com",
        ),
        (
            ingress("", &tls("bank.example.com")),
            "spec.tls[0].hosts",
            "hosts",
            "a.test, bank.example.com",
        ),
        (
            ingress("", &format!("defaultBackend: {BACKEND}")),
            "spec.defaultBackend",
            "hosts",
            "*",
        ),
        (
            ingress(issued, &tls("db.bank.svc")),
            "spec.tls",
            "hosts",
            "*.bank.svc",
        ),
        (own("commonName: ca, isCA: true"), "spec.isCA", "ca", "true"),
        (
            own("commonName: web, duration: 80000h"),
            "spec.duration",
            "ca",
            "true",
        ),
        (
            own("commonName: web, usages: [ocsp signing]"),
            "spec.usages",
            "ca",
            "true",
        ),
        (
            own("uris: ['spiffe://cluster.local/ns/bank']"),
            "spec.uris",
            "ca",
            "true",
        ),
        (
            own("dnsNames: [db.bank.svc.cluster.local]"),
            "spec.dnsNames",
            "hosts",
            "*",
        ),
        (
            own("dnsNames: ['*.svc.cluster.local']"),
            "spec.dnsNames",
            "hosts",
            "*",
        ),
        (own("dnsNames: [db.later.svc]"), "spec.dnsNames", "hosts", "*"),
        (own("dnsNames: [db.bank]"), "spec.dnsNames", "hosts", "db.bank"),
        (
            own("commonName: Bank.Example.com"),
            "spec.commonName",
            "hosts",
            "bank.example.com",
        ),
        (
            own("ipAddresses: [10.96.0.1]"),
            "spec.ipAddresses",
            "addresses",
            "10.96.0.1",
        ),
        (
            certificate(
                "{kind: ClusterIssuer, name: acme}",
                "dnsNames: [bank.example.com]",
            ),
            "spec.dnsNames",
            "hosts",
            "*",
        ),
        (acme_issuer(acme), "spec.acme.server", "acme-servers", acme),
        (
            updating,
            "spec.acme.solvers[0].dns01.rfc2136.nameserver",
            "name-servers",
            "192.0.2.1:53",
        ),
    ] {
        let mut sim = cluster();
        let refusal = write(&sim, false, &object).expect_err(field);
        let remedy = format!("annotation skep.io/allow-{setting} of namespace default");
        assert!(
            refusal.starts_with(&format!("{field}: ")) && refusal.ends_with(&remedy),
            "{refusal}"
        );
        assert!(write(&sim, true, &object).is_ok(), "{refusal}");
        grant(&mut sim, setting, value);
        assert_eq!(write(&sim, false, &object), Ok(String::new()), "{refusal}");
    }
}

#[test]
fn what_stays_within_the_namespace_needs_no_grant() {
    let sim = cluster();
    let issued = "annotations: {cert-manager.io/cluster-issuer: skep}";
    let names =
        "dnsNames: [web, web.default, web.default.svc, '*.web.default.svc.cluster.local', shop.example.bank]";
    for object in [
        balancer(8080),
        service("ports: [{port: 7443}]"),
        ingress(
            issued,
            &format!("tls: [{{secretName: web}}], {}", rule("shop.example.com", "/")),
        ),
        ingress(
            "",
            &format!("defaultBackend: {BACKEND}, {}", rule("shop.example.com", "/")),
        ),
        ingress("", &rule("", "/shop")),
        certificate(
            OWN_CA,
            &format!("{names}, ipAddresses: [127.0.0.1], duration: 8760h"),
        ),
        certificate("{name: own}", "isCA: true, dnsNames: [bank.example.com]"),
        acme_issuer("https://acme-v02.api.letsencrypt.org/directory"),
    ] {
        assert_eq!(write(&sim, false, &object), Ok(String::new()));
    }
}

#[test]
fn an_object_keeps_its_privileges_gains_none_and_is_named_until_they_are_granted() {
    let mut sim = cluster();
    let shared = |path| ingress("", &rule("bank.example.com", path));
    let warning = write(&sim, true, &shared("/shop")).unwrap();
    assert_eq!(
        warning,
        "spec.rules[0].host: bank.example.com is or covers a host of another namespace"
    );
    sim.create(shared("/shop"));
    sim.create(balancer(25));
    assert!(write(&sim, false, &shared("/shop")).is_ok() && write(&sim, false, &balancer(25)).is_ok());
    assert!(write(&sim, false, &shared("/login")).is_err() && write(&sim, false, &balancer(22)).is_err());
    let of_owner = ingress("namespace: bank", &rule("bank.example.com", "/login"));
    assert!(write(&sim, false, &of_owner).is_ok());

    let named = |sim: &Sim| {
        Vec::from_iter(
            status_warnings(&sim.state)
                .iter()
                .map(|line| line.split(':').next().unwrap().to_owned()),
        )
    };
    assert_eq!(named(&sim), ["Service default/web", "Ingress default/web"]);
    grant(&mut sim, "ports", "25");
    assert_eq!(named(&sim), ["Ingress default/web"]);
}

#[test]
fn an_issuer_that_switches_to_acme_answers_for_its_certificates() {
    let mut sim = cluster();
    sim.create(certificate("{name: own}", "dnsNames: [bank.example.com]"));
    let issuer = acme_issuer("https://acme-v02.api.letsencrypt.org/directory");
    let refusal = write(&sim, false, &issuer).unwrap_err();
    assert!(
        refusal.starts_with("spec.acme: its Certificate web: bank.example.com"),
        "{refusal}"
    );
}

#[test]
fn nobody_gets_a_port_of_skep() {
    let mut sim = cluster();
    grant(&mut sim, "ports", "*");
    let vxlan = service("externalIPs: [192.0.2.1], ports: [{port: 8472, protocol: UDP}]");
    for object in [balancer(7443), balancer(9443), vxlan] {
        let refusal = write(&sim, true, &object).unwrap_err();
        assert!(
            refusal.starts_with("spec.ports[0].port: skep has port "),
            "{refusal}"
        );
    }
}

#[test]
fn a_grant_has_to_be_valid() {
    let sim = cluster();
    let granting = |ports: &str| {
        object(
            "v1",
            "Namespace",
            &format!("name: new, annotations: {{skep.io/allow-ports: '{ports}'}}"),
            "",
        )
    };
    assert!(write(&sim, true, &granting("22, 80-90")).is_ok());
    assert!(
        write(&sim, true, &granting("ssh"))
            .unwrap_err()
            .contains("`ssh` is not valid")
    );
}

#[test]
fn a_grant_of_sources_covers_only_what_is_below_it() {
    let mut sim = cluster();
    grant(
        &mut sim,
        "sources",
        "https://git.example.com/team/, git@git.example.com:shop",
    );
    let is_granted = |url: &str| {
        let source = format!("source: {{git: {{url: '{url}'}}, serviceAccountName: default}}");
        write(
            &sim,
            false,
            &object("skep.io/v1", "Application", "name: shop", &source),
        )
        .is_ok()
    };
    assert!(is_granted("https://git.example.com/team/shop.git") && is_granted("git@git.example.com:shop"));
    for url in [
        "https://git.example.com/team/../bank",
        "https://git.example.com/team/%2e%2e/bank",
        "https://git.example.com/teams/a",
        "git@git.example.com:shops",
    ] {
        assert!(!is_granted(url), "{url}");
    }
    let both = "source: {git: {url: 'git@git.example.com:shop'}, chart: {repository: 'https://h', name: a}, serviceAccountName: a}";
    assert!(
        write(
            &sim,
            false,
            &object("skep.io/v1", "Application", "name: shop", both)
        )
        .is_err()
    );
}

#[test]
fn a_name_on_another_stacks_network_needs_a_grant() {
    let named = |network: &str, names: &str| {
        let annotations = format!("skep.io/networks: {network}, skep.io/compose-name: '{names}'");
        object(
            "v1",
            "Service",
            &format!("name: web, annotations: {{{annotations}}}"),
            "clusterIP: None",
        )
    };
    let mut sim = cluster();
    write(&sim, false, &named("default_back", "web")).unwrap();
    write(&sim, false, &named("bank_default", "web")).unwrap_err();
    sim.create(named("bank_default", "web"));
    write(&sim, false, &named("bank_default", "web")).unwrap();
    let further = named("bank_default", "web,.com");
    assert!(
        write(&sim, false, &further)
            .unwrap_err()
            .contains("skep.io/allow-networks")
    );
    grant(&mut sim, "networks", "bank_default");
    write(&sim, false, &further).unwrap();
}
