//! Certificates: their next step, their status, and the certificates that Ingresses request.

use std::time::Duration;

use expect_test::{Expect, expect};
use skep_api::{
    Certificate, ClusterIssuer, Condition, Event, Ingress, Object, ObjectKey, PrivateKeyAlgorithm, Resource,
    Secret, Time, admit, yaml,
};
use skep_controllers::certificates::{
    AnyIssuer, Challenge, Content, ExistingSecret, Step, challenge, check_issued, failed, filled, issued,
    issuer_status, labelled, next, next_try, status,
};
use skep_state::Propagation;

use crate::sim::Sim;

const WEB: &str = "
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: web}
spec: {secretName: web-tls, issuerRef: {name: ca, kind: ClusterIssuer}, dnsNames: [a.com]}
";

const CA: &str = "
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata: {name: ca}
spec: {ca: {secretName: ca}}
";

fn objects(manifests: &str) -> Vec<Object> {
    let documents = yaml::manifests(manifests).unwrap();
    let decoded = documents
        .into_iter()
        .map(|document| admit::decode(document, admit::Validation::Strict));
    decoded.map(|decoded| decoded.unwrap().object).collect()
}

fn cluster(manifests: &str) -> Sim {
    let mut sim = Sim::new();
    for object in objects(manifests) {
        sim.create(object);
    }
    sim.settle();
    sim
}

fn with_issuer(manifests: &str) -> Sim {
    let mut sim = cluster(&format!("{manifests}\n---{CA}"));
    let now = sim.now;
    sim.status::<ClusterIssuer>("ca", |ca| {
        ca.status = issuer_status(AnyIssuer::Cluster(ca), Ok("it signs"), now);
    });
    sim
}

/// A certificate for `a.com` that is valid for 90 days from now.
fn content(now: Time) -> Content {
    Content {
        names: ["a.com".to_owned()].into(),
        key: (PrivateKeyAlgorithm::ECDSA, 256),
        not_before: now,
        not_after: now.plus(Duration::from_secs(90 * 24 * 3600)),
        is_of_issuer: true,
        ..Content::default()
    }
}

/// Puts what an issuer has made into the secret, as the leader does.
fn issue(sim: &mut Sim, content: &Content) {
    let certificate = sim.get::<Certificate>("web");
    let secret = filled(
        &certificate,
        sim.find("web-tls").as_ref(),
        skep_api::StringMap::new(),
    );
    match sim.find::<Secret>("web-tls") {
        Some(_) => sim.edit::<Secret>("web-tls", |present| *present = secret),
        None => sim.create(secret),
    }
    let now = sim.now;
    sim.status::<Certificate>("web", |web| web.status = issued(web, content, now));
}

/// The certificate's next step; its status is written as the leader does.
fn next_step(sim: &mut Sim, content: Option<Result<&Content, &str>>) -> Step {
    let secret = sim.find::<Secret>("web-tls");
    let content = content.map(|content| content.cloned().map_err(str::to_owned));
    let found = secret
        .as_ref()
        .zip(content)
        .map(|(secret, content)| ExistingSecret { secret, content });
    let certificate = sim.get::<Certificate>("web");
    let step = next(&sim.state, &certificate, found.as_ref(), sim.now);
    let status = status(&certificate, found.as_ref(), &step, sim.now);
    sim.status::<Certificate>("web", |web| web.status = status);
    step
}

fn conditions(sim: &Sim) -> String {
    let line = |one: Condition| {
        format!(
            "{} {:?} {}: {}\n",
            one.r#type, one.status, one.reason, one.message
        )
    };
    sim.get::<Certificate>("web")
        .status
        .conditions
        .into_iter()
        .map(line)
        .collect()
}

#[test]
fn a_certificate_is_issued_kept_and_renewed_when_its_time_has_come() {
    let mut sim = with_issuer(WEB);
    let why = "secret web-tls does not exist yet".to_owned();
    assert_eq!(next_step(&mut sim, None), Step::Issue(why));
    let first = content(sim.now);
    issue(&mut sim, &first);
    let renewal = sim.now.plus(Duration::from_secs(60 * 24 * 3600));
    assert_eq!(next_step(&mut sim, Some(Ok(&first))), Step::Keep(renewal));
    let web = sim.get::<Certificate>("web").status;
    assert_eq!((web.revision, web.renewal_time), (Some(1), Some(renewal)));
    sim.set_clock(60 * 24 * 3600);
    assert!(matches!(next_step(&mut sim, Some(Ok(&first))), Step::Issue(_)));
    expect!["Ready True Ready: it is up to date\n"].assert_eq(&conditions(&sim));
    sim.set_clock(30 * 24 * 3600);
    next_step(&mut sim, Some(Ok(&first)));
    assert!(
        conditions(&sim).starts_with("Ready False"),
        "{}",
        conditions(&sim)
    );
}

#[test]
fn a_certificate_or_failure_from_a_clock_that_was_ahead_delays_nothing() {
    let mut sim = with_issuer(WEB);
    let next_year = sim.now.plus(Duration::from_hours(365 * 24));
    let early = content(next_year);
    issue(&mut sim, &early);
    sim.status::<Certificate>("web", |web| web.status = failed(web, "away", next_year));
    let why = "it is not valid before 2027-01-01T00:00:00Z".to_owned();
    assert_eq!(next_step(&mut sim, Some(Ok(&early))), Step::Issue(why));
    let of_acme = Content {
        is_acme: true,
        ..early
    };
    assert!(matches!(next_step(&mut sim, Some(Ok(&of_acme))), Step::Keep(_)));
}

#[test]
fn a_certificate_that_differs_from_its_spec_is_replaced() {
    let mut sim = with_issuer(WEB);
    let good = content(sim.now);
    issue(&mut sim, &good);
    let why = |sim: &mut Sim, content: Result<&Content, &str>| match next_step(sim, Some(content)) {
        Step::Issue(why) => why + "\n",
        other => panic!("{other:?}"),
    };
    let mut reported = why(&mut sim, Err("`tls.key` is not the key"));
    let foreign = Content {
        is_of_issuer: false,
        ..good.clone()
    };
    reported += &why(&mut sim, Ok(&foreign));
    sim.edit::<Certificate>("web", |web| web.spec.duration = Some("48h".to_owned()));
    reported += &why(&mut sim, Ok(&good));
    sim.edit::<Certificate>("web", |web| web.spec.dns_names.push("b.com".to_owned()));
    reported += &why(&mut sim, Ok(&good));
    expect![[r#"
        secret web-tls: `tls.key` is not the key
        its issuer has another CA by now
        the certificate in secret web-tls is one that was asked for before
        the certificate in secret web-tls is another one: it is not for b.com
    "#]]
    .assert_eq(&reported);
}

#[test]
fn failures_are_reported_and_pauses_grow() {
    let mut sim = with_issuer(WEB);
    let mut pauses = Vec::new();
    for _ in 0..10 {
        let now = sim.now;
        sim.status::<Certificate>("web", |web| web.status = failed(web, "the server is away", now));
        let at = next_try(&sim.get::<Certificate>("web").status).unwrap();
        assert_eq!(next_step(&mut sim, None), Step::Wait(at));
        pauses.push(at.since(now).as_secs() / 60);
        sim.set_clock(at.since(now).as_secs());
        assert!(matches!(next_step(&mut sim, None), Step::Issue(_)));
    }
    assert_eq!(pauses, [5, 10, 20, 40, 80, 160, 320, 640, 720, 720]);
    let now = sim.now;
    sim.status::<Certificate>("web", |web| web.status = failed(web, "the server is away", now));
    expect![[r#"
        Issuing False Failed: the server is away
        Ready False Failed: the server is away
    "#]]
    .assert_eq(&conditions(&sim));
}

#[test]
fn a_useless_certificate_is_a_failure_instead_of_being_issued_again_and_again() {
    let sim = with_issuer(WEB);
    let spec = sim.get::<Certificate>("web").spec;
    let short = Content {
        not_after: sim.now,
        ..content(sim.now)
    };
    let other = Content {
        names: ["b.com".to_owned()].into(),
        ..content(sim.now)
    };
    let reported = [short, other].map(|content| check_issued(&spec, &content, sim.now).unwrap_err());
    expect![[r#"
        the issuer gives certificates until 2026-01-01T00:00:00Z only: renew its CA
        the issuer has given a certificate that is of no use: it is not for a.com"#]]
    .assert_eq(&reported.join("\n"));
}

fn blocked(manifests: &str, expected: &Expect) {
    let mut sim = with_issuer(manifests);
    let Step::Blocked { reason, message } = next_step(&mut sim, None) else {
        panic!("it is issued")
    };
    expected.assert_eq(&format!("{reason}: {message}"));
    assert!(conditions(&sim).contains(&message));
}

#[test]
fn a_blocked_certificate_reports_the_remedy() {
    blocked(
        &WEB.replace("name: ca,", "name: cb,"),
        &expect![
            "IssuerNotFound: there is no ClusterIssuer cb: create it, or name another one in spec.issuerRef"
        ],
    );
    blocked(
        &format!("{WEB}---\napiVersion: v1\nkind: Secret\nmetadata: {{name: web-tls}}"),
        &expect![
            "SecretInUse: there is a secret web-tls of the type Opaque: delete it, or choose another name in spec.secretName"
        ],
    );
    blocked(
        &WEB.replace("dnsNames", "subject: {organizations: [a, b]}, dnsNames"),
        &expect![
            "NotSupported: spec.subject.organizations[1] is not implemented by skep: install cert-manager, or remove it"
        ],
    );
}

#[test]
fn a_blocked_acme_certificate_reports_the_remedy() {
    let acme = |certificate: &str, solvers: &str| {
        format!(
            "
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{name: web}}
spec: {{secretName: web-tls, issuerRef: {{name: le}}, {certificate}}}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {{name: le}}
spec: {{acme: {{server: 'https://acme.example.com', privateKeySecretRef: {{name: le}}, solvers: [{solvers}]}}}}
"
        )
    };
    blocked(
        &acme("dnsNames: ['*.a.com']", ""),
        &expect![
            "NotSupported: the wildcard *.a.com needs a dns01 solver, and the issuer has none for it: add one, or name another issuer"
        ],
    );
    blocked(
        &acme("dnsNames: [a.com], commonName: Web Server", ""),
        &expect![
            "NotSupported: ACME servers give certificates for hosts only, and spec.commonName `Web Server` is none: remove it, or name another issuer"
        ],
    );
    blocked(
        &acme(
            "dnsNames: [a.com, b.com]",
            "{selector: {dnsZones: [a.com]}, http01: {}}",
        ),
        &expect![
            "NotSupported: no solver of the issuer is for b.com: add one whose selector matches, or name another issuer"
        ],
    );
    blocked(
        &acme("dnsNames: [a.com]", ""),
        &expect!["IssuerNotReady: Issuer le is not ready: it is being looked at"],
    );
}

#[test]
fn the_most_specific_solver_that_can_prove_a_name_is_chosen() {
    let manifests = "
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: web, labels: {team: a}}
spec: {secretName: web, issuerRef: {name: le}, dnsNames: [a.com]}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: le}
spec:
  acme:
    server: https://acme.example.com
    privateKeySecretRef: {name: le}
    solvers:
    - dns01: {rfc2136: {nameserver: any}}
    - {selector: {matchLabels: {team: b}, dnsNames: [a.com]}, dns01: {rfc2136: {nameserver: other-team}}}
    - {selector: {dnsZones: [a.com]}, dns01: {rfc2136: {nameserver: zone}}}
    - {selector: {dnsZones: [a.com]}, dns01: {rfc2136: {nameserver: later}}}
    - {selector: {dnsZones: [b.a.com]}, dns01: {rfc2136: {nameserver: subzone}}}
    - {selector: {dnsZones: [b.a.com], matchLabels: {team: a}}, http01: {}}
    - {selector: {dnsNames: [www.b.a.com]}, dns01: {rfc2136: {nameserver: name}}}
    - {selector: {dnsNames: [c.com], dnsZones: [d.com]}, dns01: {rfc2136: {nameserver: both}}}
";
    let [Object::Certificate(web), Object::Issuer(issuer)] = &objects(manifests)[..] else {
        unreachable!("they have these kinds")
    };
    let chosen = |name| match challenge(issuer.spec.acme.as_ref().unwrap(), web, name) {
        Ok(Challenge::Dns01(dns01)) => dns01.rfc2136.as_ref().unwrap().nameserver.as_str(),
        Ok(Challenge::Http01) => "http",
        Err(_) => "none",
    };
    for (name, solver) in [
        ("a.com", "zone"),
        ("*.a.com", "zone"),
        ("aa.com", "any"),
        ("b.a.com", "http"),
        ("*.b.a.com", "subzone"),
        ("www.b.a.com", "name"),
        ("c.com", "any"),
        ("192.0.2.1", "none"),
    ] {
        assert_eq!(chosen(name), solver, "{name}");
    }
}

#[test]
fn a_secret_belongs_to_one_certificate() {
    let mut sim = with_issuer(WEB);
    let now = sim.now;
    issue(&mut sim, &content(now));
    for object in objects(&WEB.replace("name: web}", "name: second}")) {
        sim.create(object);
    }
    let second = sim.get::<Certificate>("second");
    let step = next(&sim.state, &second, None, sim.now);
    expect![[r#"Blocked { reason: "SecretInUse", message: "secret web-tls belongs to Certificate web: choose another name in spec.secretName" }"#]].assert_eq(&format!("{step:?}"));
    sim.delete::<Certificate>("web", Propagation::Background);
    sim.settle();
    assert!(matches!(next(&sim.state, &second, None, sim.now), Step::Issue(_)));
}

#[test]
fn labels_of_the_template_come_and_go_and_others_stay() {
    let mut sim = with_issuer(WEB);
    let now = sim.now;
    issue(&mut sim, &content(now));
    sim.edit::<Secret>("web-tls", |secret| {
        drop(secret.metadata.labels.insert("own".into(), "1".into()));
    });
    let mut labels = |template: &str| {
        let template = serde_json::from_value(yaml::manifests(template).unwrap().remove(0)).unwrap();
        sim.edit::<Certificate>("web", |web| web.spec.secret_template = template);
        let secret = sim.get::<Secret>("web-tls");
        let changed = labelled(&sim.get("web"), &secret).unwrap_or(secret);
        sim.edit::<Secret>("web-tls", |secret| *secret = changed);
        let secret = sim.get::<Secret>("web-tls");
        assert_eq!(labelled(&sim.get("web"), &secret), None);
        secret
            .metadata
            .labels
            .keys()
            .cloned()
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!(labels("labels: {a: '1', b: '2'}"), "a b own");
    assert_eq!(labels("labels: {b: '2'}"), "b own");
}

fn ingress(annotations: &str, tls: &str) -> Ingress {
    let manifest = format!(
        "
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{name: shop, annotations: {{{annotations}}}}}
spec: {{tls: [{tls}], rules: [{{host: a.com}}, {{host: b.com}}]}}
"
    );
    Ingress::from_object(&objects(&manifest)[0]).unwrap().clone()
}

/// The Certificates, and the events of the Ingress.
fn certificates(sim: &Sim) -> String {
    let mut reported = String::new();
    for certificate in sim.state.list::<Certificate>(None) {
        let mut spec = serde_json::to_value(&certificate.spec).unwrap();
        spec["issuerRef"].as_object_mut().unwrap().remove("group");
        reported += &format!("{}: {spec}\n", certificate.metadata.name);
    }
    let events = sim.state.list::<Event>(None);
    let events = events.filter(|event| event.reason == "BadConfig");
    let mut messages: Vec<&str> = events.map(|event| event.message.as_str()).collect();
    messages.sort_unstable();
    for message in messages {
        reported += &format!("{message}\n");
    }
    reported
}

#[test]
fn an_ingress_gets_a_certificate_for_each_secret_as_long_as_it_requests_one() {
    let mut sim = cluster("");
    let annotations = "cert-manager.io/cluster-issuer: skep, cert-manager.io/duration: 48h, cert-manager.io/private-key-algorithm: RSA";
    sim.create(ingress(
        annotations,
        "{hosts: [a.com], secretName: a}, {secretName: all}",
    ));
    sim.settle();
    expect![[r#"
        a: {"dnsNames":["a.com"],"duration":"48h","issuerRef":{"kind":"ClusterIssuer","name":"skep"},"privateKey":{"algorithm":"RSA"},"secretName":"a"}
        all: {"dnsNames":["a.com","b.com"],"duration":"48h","issuerRef":{"kind":"ClusterIssuer","name":"skep"},"privateKey":{"algorithm":"RSA"},"secretName":"all"}
    "#]].assert_eq(&certificates(&sim));
    let fewer = ingress("cert-manager.io/issuer: own", "{hosts: [a.com], secretName: a}");
    sim.edit::<Ingress>("shop", |shop| {
        shop.metadata.annotations = fewer.metadata.annotations;
        shop.spec = fewer.spec;
    });
    sim.settle();
    expect![[r#"
        a: {"dnsNames":["a.com"],"issuerRef":{"kind":"Issuer","name":"own"},"secretName":"a"}
    "#]]
    .assert_eq(&certificates(&sim));
    sim.delete::<Ingress>("shop", Propagation::Background);
    sim.settle();
    assert_eq!(certificates(&sim), "");
}

#[test]
fn annotations_that_make_no_sense_are_reported_and_others_certificates_left_alone() {
    let mut sim = cluster(&WEB.replace("name: web}", "name: web-tls}"));
    let annotations = "cert-manager.io/cluster-issuer: ca, cert-manager.io/private-key-size: big";
    sim.create(ingress(annotations, "{hosts: [a.com], secretName: web-tls}"));
    sim.settle();
    sim.edit::<Ingress>("shop", |shop| {
        shop.spec.tls[0].hosts.push("b.com".to_owned());
        shop.metadata
            .annotations
            .insert("cert-manager.io/duration".into(), "soon".into());
    });
    sim.settle();
    sim.edit::<Ingress>("shop", |shop| {
        drop(shop.metadata.annotations.remove("cert-manager.io/duration"));
    });
    sim.settle();
    expect![[r#"
        web-tls: {"dnsNames":["a.com"],"issuerRef":{"kind":"ClusterIssuer","name":"ca"},"secretName":"web-tls"}
        Certificate web-tls is not this Ingress's, and not for b.com: choose another secretName in spec.tls
        no Certificate web-tls can be made: spec.duration: `soon` is not a duration such as 30s, 5m or 1h30m
        the annotation cert-manager.io/private-key-size is `big`, which is no number of bits such as 2048
    "#]].assert_eq(&certificates(&sim));
}

#[test]
fn a_cluster_issuers_secret_may_be_where_cert_manager_has_it() {
    let mut sim = with_issuer("apiVersion: v1\nkind: Namespace\nmetadata: {name: cert-manager}");
    let key = |sim: &Sim| {
        let ca = sim.get::<ClusterIssuer>("ca");
        AnyIssuer::Cluster(&ca).secret(&sim.state, "ca")
    };
    assert_eq!(key(&sim), ObjectKey::new("kube-system", "ca"));
    sim.create(skep_test_kit::secret("ca").namespace("cert-manager"));
    assert_eq!(key(&sim), ObjectKey::new("cert-manager", "ca"));
}

#[test]
fn a_key_that_is_never_to_change_is_not_replaced_for_another_type() {
    let mut sim = with_issuer(&WEB.replace(
        "dnsNames",
        "privateKey: {rotationPolicy: Never, algorithm: RSA}, dnsNames",
    ));
    let present = content(sim.now);
    issue(&mut sim, &present);
    let step = next_step(&mut sim, Some(Ok(&present)));
    assert!(
        matches!(
            step,
            Step::Blocked {
                reason: "CannotRegenerateKey",
                ..
            }
        ),
        "{step:?}"
    );
    let web = sim.get::<Certificate>("web");
    assert!(
        web.status
            .conditions
            .iter()
            .all(|one| one.observed_generation == web.metadata.generation)
    );
}

#[test]
fn the_type_of_a_key_is_stated_for_cert_manager_without_a_new_certificate() {
    let mut sim = with_issuer(WEB);
    let present = content(sim.now);
    issue(&mut sim, &present);
    let stated = |sim: &Sim| skep_controllers::certificates::state_key(&sim.state, &sim.get("web"), &present);
    assert_eq!(stated(&sim), None);
    sim.create(crate::sim::manifest(
        "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: certificates.cert-manager.io},
        spec: {group: cert-manager.io, scope: Namespaced, names: {kind: Certificate, plural: certificates},
        versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}",
    ));
    let change = stated(&sim).unwrap();
    sim.propose(change).unwrap();
    let key = sim.get::<Certificate>("web").spec.private_key.unwrap();
    assert_eq!(
        (key.algorithm, stated(&sim)),
        (Some(PrivateKeyAlgorithm::ECDSA), None)
    );
    assert!(matches!(next_step(&mut sim, Some(Ok(&present))), Step::Keep(_)));
}

#[test]
fn a_certificate_with_a_field_that_needs_cert_manager_is_not_issued_without_it() {
    let constrained = WEB.replace(
        "dnsNames",
        "isCA: true, nameConstraints: {permitted: {dnsDomains: [a.com]}}, dnsNames",
    );
    blocked(
        &constrained,
        &expect![
            "NotSupported: spec.nameConstraints is not implemented by skep: install cert-manager, or remove it"
        ],
    );
    blocked(
        &WEB.replace("kind: ClusterIssuer", "kind: StepIssuer, group: step.example.com"),
        &expect![
            "NotSupported: spec.issuerRef.group is not implemented by skep: install cert-manager, or remove it"
        ],
    );
}
