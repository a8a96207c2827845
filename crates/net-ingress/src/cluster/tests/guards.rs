//! No request passes a guard, or leaves its host's namespace, on the way to another route.

use super::*;

const ANY: &str = "ImplementationSpecific";
const OFFICE: (&str, &str) = ("allowlist-source-range", "192.0.2.0/24");
const LOGIN: (&str, &str) = ("traefik.ingress.kubernetes.io/router.middlewares", "login@file");

/// The expected routes are those of nginx 1.22 with the locations that ingress-nginx writes for these Ingresses.
#[test]
fn paths_match_as_in_ingress_nginx() {
    let mut table = Table::new();
    let plain = [
        ("/", "Prefix", 1),
        ("/admin", ANY, 2),
        ("/api", "Prefix", 3),
        ("/one", "Exact", 4),
    ];
    table.ingress("plain", &[], rules("plain", &plain));
    table.ingress(
        "open",
        &[("use-regex", "true")],
        rules("regex", &[("/(.*)", ANY, 1)]),
    );
    let others = [
        ("/reports/[0-9]+", ANY, 2),
        ("/private", "Prefix", 3),
        ("/single", "Exact", 4),
        ("/secret$", ANY, 5),
    ];
    table.ingress("office", &[OFFICE], rules("regex", &others));
    for (request, expected) in [
        ("plain/admin", "s2"),
        ("plain/admin.php", "s2"),
        ("plain/administrator/x", "s2"),
        ("plain/Admin", "s1"),
        ("plain/api", "s3"),
        ("plain/api/x", "s3"),
        ("plain/apix", "s1"),
        ("plain/one", "s4"),
        ("plain/one/", "s1"),
        ("regex/reports/2024", "s2"),
        ("regex/REPORTS/1x", "s2"),
        ("regex/reports/x", "s1"),
        ("regex/private", "s3"),
        ("regex/Private/x", "s3"),
        ("regex/privateer", "s3"),
        ("regex/single", "s4"),
        ("regex/single/x", "s4"),
        ("regex/secret", "s5"),
        ("regex/secret\n", "s5"),
        ("regex/secrets", "s1"),
    ] {
        table.settle();
        assert_eq!(table.target(request), expected, "{request}");
    }
}

#[test]
fn another_controllers_guard_closes_all_that_it_may_have_covered() {
    let mut table = Table::new();
    table.ingress(
        "open",
        &[],
        rules("a.com", &[("/", "Prefix", 1), ("/admin/help", "Prefix", 2)]),
    );
    table.ingress("all", &[], rules("", &[("/", "Prefix", 3)]));
    let paths = [("/admin", "Prefix", 1), ("/v[0-9]/keys", ANY, 1)];
    table.ingress("login", &[LOGIN], rules("a.com", &paths));
    let fallback = json!({ "rules": [{ "host": "b.com" }], "defaultBackend": backend(1) });
    table.ingress("rest", &[LOGIN], fallback);
    let notices = table.settle();
    assert!(
        notices[0].starts_with(&format!("login: Refused: annotation {}", LOGIN.0)),
        "{notices:?}"
    );
    table.check(
        &[
            "a.com/",
            "a.com/admin",
            "a.com/admin/x",
            "a.com/admin.php",
            "a.com/admin/help",
            "a.com/v1/keys",
            "b.com/",
        ],
        &expect![[r#"
            a.com/ -> s1
            a.com/admin -> closed
            a.com/admin/x -> closed
            a.com/admin.php -> closed
            a.com/admin/help -> s2
            a.com/v1/keys -> closed
            b.com/ -> closed"#]],
    );
}

#[test]
fn a_guarded_pattern_that_cannot_be_compiled_closes_the_paths_that_begin_like_it() {
    let mut table = Table::new();
    table.ingress(
        "open",
        &[("use-regex", "true")],
        rules("a.com", &[("/", "Prefix", 1)]),
    );
    let paths = [("/admin/.*(?!help)", ANY, 2), ("/large/(a{999}){999}", ANY, 2)];
    table.ingress("office", &[OFFICE, ("use-regex", "true")], rules("a.com", &paths));
    table.settle();
    let targets = ["a.com/admin/x", "a.com/large/a", "a.com/x"].map(|request| table.target(request));
    assert_eq!(targets, ["closed", "closed", "s1"]);
}

#[test]
fn a_canary_of_another_namespace_or_with_an_unknown_guard_gets_nothing() {
    let mut table = Table::new();
    table.ingress("main", &[], rules("a.com", &[("/", "Prefix", 1)]));
    table.ingress(
        "login",
        &[("canary", "true"), LOGIN],
        rules("a.com", &[("/", "Prefix", 2)]),
    );
    table.put(json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "spec": rules("a.com", &[("/", "Prefix", 2)]),
        "metadata": { "name": "stranger", "namespace": "other", "annotations": { "nginx.ingress.kubernetes.io/canary": "true" } },
    }));
    let notices = table.settle();
    assert!(
        notices[0].starts_with("stranger: Conflict: no other Ingress of its namespace"),
        "{notices:?}"
    );
    assert!(table.cluster.router.find("a.com", "/").unwrap().canary.is_none());
}

#[test]
fn only_the_servers_namespace_answers_acme_challenges() {
    let mut table = Table::new();
    for namespace in ["shop", "kube-system"] {
        table.put(json!({
            "apiVersion": "v1", "kind": "ConfigMap", "data": { "token": namespace, "answer": "x" },
            "metadata": { "name": "c", "namespace": namespace, "labels": { CHALLENGE: "" } },
        }));
    }
    table.settle();
    let general = table.cluster.router.general();
    assert_eq!(Vec::from_iter(general.challenges.keys()), ["kube-system"]);
}
