//! The privileges and warnings that follow from an Ingress' annotations and backends.

use super::{cluster, grant, ingress, rule, service, write};

#[test]
fn guards_count_only_on_ingresses_that_skep_serves() {
    let sim = cluster();
    let guarded = |key: &str, class: &str| {
        ingress(
            &format!("annotations: {{{key}: x}}"),
            &format!("{class}{}", rule("a.test", "/")),
        )
    };
    let kong = "konghq.com/plugins";
    let nginx = "nginx.ingress.kubernetes.io/auth-url";
    for key in [kong, nginx] {
        let warned = write(&sim, true, &guarded(key, "")).unwrap();
        assert!(warned.contains("the routes answer 503"), "{warned}");
        assert_eq!(
            write(&sim, false, &guarded(key, "ingressClassName: theirs, ")),
            Ok(String::new())
        );
    }
}

#[test]
fn an_alias_needs_what_a_rule_for_its_name_would() {
    let mut sim = cluster();
    let with = |option: &str, host: &str| {
        ingress(
            &format!("annotations: {{nginx.ingress.kubernetes.io/{option}}}"),
            &rule(host, "/"),
        )
    };
    for taking in [
        with("server-alias: 'b.test, BANK.example.com'", "a.test"),
        with("from-to-www-redirect: 'true'", "www.bank.example.com"),
    ] {
        let refusal = write(&sim, false, &taking).unwrap_err();
        assert!(
            refusal.contains("bank.example.com is or covers a host of another namespace"),
            "{refusal}"
        );
    }
    sim.create(with("server-alias: b.test", "a.test"));
    assert!(write(&sim, false, &ingress("namespace: bank", &rule("b.test", "/"))).is_err());
}

#[test]
fn the_proxy_connects_beyond_a_namespace_only_with_a_grant() {
    let mut sim = cluster();
    let alias = |name: &str| service(&format!("type: ExternalName, externalName: {name}"));
    let login = |url: &str| {
        ingress(
            &format!("annotations: {{nginx.ingress.kubernetes.io/auth-url: '{url}'}}"),
            "rules: [{host: a.test}]",
        )
    };
    let front = ingress("", &rule("a.test", "/"));
    let bank = "db.bank.svc.cluster.local";
    for own in [
        login("https://$host/check"),
        login("http://login.default.svc/"),
        alias(bank),
        front.clone(),
    ] {
        assert_eq!(write(&sim, false, &own), Ok(String::new()));
    }
    sim.create(alias(bank));
    for beyond in [
        &front,
        &login("http://web.default.svc/"),
        &login("http://192.0.2.7/"),
    ] {
        let refusal = write(&sim, false, beyond).unwrap_err();
        assert!(refusal.contains("skep.io/allow-backends"), "{refusal}");
        assert_eq!(write(&sim, true, beyond), Ok(String::new()));
    }
    sim.create(front);
    assert_eq!(write(&sim, false, &alias("api.default.svc")), Ok(String::new()));
    assert!(write(&sim, false, &alias("nas.example.com")).is_err());
    grant(&mut sim, "backends", "*.example.com");
    assert_eq!(write(&sim, false, &alias("nas.example.com")), Ok(String::new()));
    grant(&mut sim, "backends", "api.bank.svc.cluster.local");
    assert_eq!(write(&sim, false, &alias("api.bank.svc")), Ok(String::new()));
}

#[test]
fn a_misspelt_or_missing_option_is_named_at_the_write() {
    let sim = cluster();
    for (option, words) in [
        ("auht-url", "answer 503: did you mean `auth-url`?"),
        (
            "rewrite-taget",
            "no effect in skep: did you mean `rewrite-target`?",
        ),
        ("mirror-target", "no effect in skep: remove it"),
    ] {
        let annotated = ingress(
            &format!("annotations: {{nginx.ingress.kubernetes.io/{option}: x}}"),
            &rule("a.test", "/"),
        );
        let warned = write(&sim, true, &annotated).unwrap();
        assert!(warned.ends_with(words), "{warned}");
    }
}
