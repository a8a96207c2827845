use expect_test::{Expect, expect};
use serde_json::{Value, json};

use super::*;

mod guards;

/// Services are called `s1` to `s9`; the endpoint of `s3` is 10.0.0.3.
struct Table {
    cluster: Cluster,
    created: u32,
}

impl Table {
    fn new() -> Self {
        let mut table = Self {
            cluster: Cluster::new(Arc::default()),
            created: 0,
        };
        for number in 1..=9 {
            table.put(service(number));
            table.put(slice(
                number,
                "a",
                &json!([{ "addresses": [format!("10.0.0.{number}")] }]),
            ));
        }
        table
    }

    fn put(&mut self, document: Value) {
        self.cluster.put(Object::from_value(document).unwrap());
    }

    /// Adds an Ingress, younger than those before it.
    fn ingress(&mut self, name: &str, annotations: &[(&str, &str)], spec: Value) {
        self.created += 1;
        let annotations: BTreeMap<_, _> = annotations
            .iter()
            .map(|(name, value)| {
                let prefix = if name.contains('/') { "" } else { Ingress::OPTION };
                (format!("{prefix}{name}"), *value)
            })
            .collect();
        let mut document = json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
            "metadata": {
                "name": name, "namespace": "shop", "annotations": annotations,
                "creationTimestamp": format!("2026-01-01T00:00:{:02}Z", self.created),
            },
        });
        document["spec"] = spec;
        self.put(document);
    }

    fn settle(&mut self) -> Vec<String> {
        let notices = self.cluster.settle();
        notices
            .iter()
            .map(|notice| format!("{}: {}: {}", notice.name, notice.reason, notice.message))
            .collect()
    }

    /// Where requests go, one a line: `HOST/PATH -> SERVICE`.
    fn check(&mut self, requests: &[&str], expected: &Expect) {
        self.settle();
        let lines: Vec<_> = requests
            .iter()
            .map(|request| format!("{request} -> {}", self.target(request)))
            .collect();
        expected.assert_eq(&lines.join("\n"));
    }

    fn target(&self, request: &str) -> String {
        let (host, path) = request.split_at(request.find('/').unwrap());
        let Some(route) = self.cluster.router.find(host, path) else {
            return "404".to_owned();
        };
        if route.options.refused.is_some() {
            return "closed".to_owned();
        }
        let endpoints = route.upstream.endpoints();
        let of = |endpoint: &Arc<crate::upstream::Endpoint>| {
            let address = endpoint.address.ip().to_string();
            format!("s{}", address.rsplit('.').next().unwrap())
        };
        let list: Vec<_> = endpoints.list.iter().map(of).collect();
        if list.is_empty() {
            "503".to_owned()
        } else {
            list.join(" ")
        }
    }
}

fn service(number: u8) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Service",
        "metadata": { "name": format!("s{number}"), "namespace": "shop" },
        "spec": { "ports": [{ "name": "http", "port": 80 }] },
    })
}

fn slice(service: u8, name: &str, endpoints: &Value) -> Value {
    let service = format!("s{service}");
    json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {
            "name": format!("{service}-{name}"), "namespace": "shop",
            "labels": { "kubernetes.io/service-name": service },
        },
        "addressType": "IPv4", "endpoints": endpoints, "ports": [{ "name": "http", "port": 8080 }],
    })
}

fn backend(service: u8) -> Value {
    json!({ "service": { "name": format!("s{service}"), "port": { "number": 80 } } })
}

/// Rules of one host: paths with their type and service.
fn rules(host: &str, paths: &[(&str, &str, u8)]) -> Value {
    let paths: Vec<_> = paths
        .iter()
        .map(|(path, path_type, service)| json!({ "path": path, "pathType": path_type, "backend": backend(*service) }))
        .collect();
    json!({ "rules": [{ "host": host, "http": { "paths": paths } }] })
}

#[test]
fn the_longest_path_wins_and_then_the_exact_one() {
    let mut table = Table::new();
    let paths = [
        ("/", "Prefix", 1),
        ("/foo", "Prefix", 2),
        ("/foo", "Exact", 3),
        ("/foo/bar/", "Prefix", 4),
        ("/baz/", "Exact", 5),
        ("/Case", "Prefix", 6),
    ];
    table.ingress("a", &[], rules("a.com", &paths));
    table.check(
        &[
            "a.com/",
            "a.com/foo",
            "a.com/foo/",
            "a.com/foobar",
            "a.com/foo/x",
            "a.com/foo/bar",
            "a.com/foo/bar/x",
            "a.com/foo/barx",
            "a.com/baz",
            "a.com/baz/",
            "a.com/case",
            "a.com/Case/x",
            "b.com/",
        ],
        &expect![[r#"
            a.com/ -> s1
            a.com/foo -> s3
            a.com/foo/ -> s2
            a.com/foobar -> s1
            a.com/foo/x -> s2
            a.com/foo/bar -> s4
            a.com/foo/bar/x -> s4
            a.com/foo/barx -> s2
            a.com/baz -> s1
            a.com/baz/ -> s5
            a.com/case -> s1
            a.com/Case/x -> s6
            b.com/ -> 404"#]],
    );
}

#[test]
fn a_wildcard_covers_one_label_and_the_closest_host_comes_first() {
    let mut table = Table::new();
    table.ingress("a", &[], rules("*.a.com", &[("/", "Prefix", 1)]));
    table.ingress("b", &[], rules("X.a.com", &[("/x", "Prefix", 2)]));
    table.ingress("c", &[], rules("", &[("/any", "Prefix", 3)]));
    table.check(
        &[
            "y.a.com/",
            "a.com/",
            "z.y.a.com/",
            "x.a.com/x",
            "x.a.com/y",
            "other.org/any",
            "y.a.com/any",
        ],
        &expect![[r#"
            y.a.com/ -> s1
            a.com/ -> 404
            z.y.a.com/ -> 404
            x.a.com/x -> s2
            x.a.com/y -> 404
            other.org/any -> s3
            y.a.com/any -> s1"#]],
    );
}

#[test]
fn default_backends_take_what_no_path_matches() {
    let mut table = Table::new();
    let mut spec = rules("a.com", &[("/a", "Prefix", 1)]);
    spec["defaultBackend"] = backend(2);
    table.ingress("a", &[], spec);
    table.ingress("b", &[], json!({ "defaultBackend": backend(3) }));
    table.ingress(
        "c",
        &[],
        json!({ "rules": [{ "host": "c.com" }], "defaultBackend": backend(4) }),
    );
    table.check(
        &["a.com/a", "a.com/b", "b.com/", "c.com/x"],
        &expect![[r#"
            a.com/a -> s1
            a.com/b -> s2
            b.com/ -> s3
            c.com/x -> s4"#]],
    );
}

#[test]
fn patterns_are_regular_expressions_among_plain_paths() {
    let mut table = Table::new();
    let paths = [
        ("/", "Prefix", 1),
        ("/shop(/|$)(.*)", "ImplementationSpecific", 2),
        ("/shop", "Exact", 3),
    ];
    table.ingress("a", &[("rewrite-target", "/$2")], rules("a.com", &paths));
    table.ingress(
        "b",
        &[("use-regex", "true")],
        rules("b.com", &[("/v[0-9]+", "ImplementationSpecific", 4)]),
    );
    table.ingress(
        "c",
        &[("use-regex", "true")],
        rules("c.com", &[("/a(?=b)", "ImplementationSpecific", 5)]),
    );
    let notices = table.settle();
    assert!(
        notices[0].starts_with("c: Ignored: path /a(?=b) is no regular expression"),
        "{notices:?}"
    );
    table.check(
        &[
            "a.com/shop/x",
            "a.com/SHOP",
            "a.com/shopping",
            "b.com/v12/x",
            "b.com/v",
            "c.com/ab",
        ],
        &expect![[r#"
            a.com/shop/x -> s2
            a.com/SHOP -> s2
            a.com/shopping -> s3
            b.com/v12/x -> s4
            b.com/v -> 404
            c.com/ab -> 404"#]],
    );
}

#[test]
fn the_older_ingress_wins_a_path_and_the_conflict_is_reported_once() {
    let mut table = Table::new();
    table.ingress("new", &[], rules("a.com", &[("/", "Prefix", 2)]));
    table.created = 10;
    table.ingress(
        "newer",
        &[],
        rules("a.com", &[("/", "Prefix", 3), ("/x", "Prefix", 3)]),
    );
    table.created = 0;
    table.ingress("old", &[], rules("a.com", &[("/", "Prefix", 1)]));
    let conflict = |name: &str, owner: &str| {
        format!(
            "{name}: Conflict: path / of host `a.com` belongs to Ingress shop/{owner} already, which is older: \
             this one gets no requests for it"
        )
    };
    // `new` and `old` are of the same second: the name decides.
    assert_eq!(table.settle(), [conflict("newer", "new"), conflict("old", "new")]);
    assert_eq!(table.target("a.com/"), "s2");
    assert_eq!(table.target("a.com/x"), "s3");
    table.put(service(1));
    assert_eq!(table.settle(), [""; 0]);
    table
        .cluster
        .remove(Kind::Ingress, &ObjectKey::new("shop", "new"));
    assert_eq!(table.settle(), [conflict("newer", "old")]);
    assert_eq!(table.target("a.com/"), "s1");
}

#[test]
fn endpoints_that_end_take_requests_only_while_there_are_no_others() {
    let mut table = Table::new();
    table.ingress("a", &[], rules("a.com", &[("/", "Prefix", 1)]));
    let member = |number: u8, ready: bool, serving: bool| {
        let conditions = json!({ "ready": ready, "serving": serving, "terminating": !ready });
        json!({ "addresses": [format!("10.0.0.{number}")], "conditions": conditions })
    };
    let mut after = |first: Value, second: Value| {
        table.put(slice(1, "a", &first));
        table.put(slice(1, "b", &second));
        table.settle();
        table.target("a.com/")
    };
    assert_eq!(
        after(
            json!([member(1, true, true)]),
            json!([member(1, true, true), member(2, true, true)])
        ),
        "s1 s2"
    );
    assert_eq!(
        after(json!([member(1, false, true)]), json!([member(2, true, true)])),
        "s2"
    );
    assert_eq!(
        after(json!([member(1, false, true)]), json!([member(2, false, false)])),
        "s1"
    );
    assert_eq!(after(json!([]), json!([member(2, false, false)])), "503");
}

#[test]
fn an_unusable_backend_is_reported() {
    let mut table = Table::new();
    table.ingress("a", &[], rules("a.com", &[("/", "Prefix", 12)]));
    assert_eq!(table.settle(), ["a: Backend: service shop/s12 does not exist"]);
    assert_eq!(table.target("a.com/"), "503");
    let mut port = rules("a.com", &[("/", "Prefix", 1)]);
    port["rules"][0]["http"]["paths"][0]["backend"]["service"]["port"] = json!({ "name": "grpc" });
    table.ingress("a", &[], port);
    assert_eq!(
        table.settle(),
        ["a: Backend: service shop/s1 has no TCP port `grpc`"]
    );
}

#[test]
fn a_host_with_a_certificate_sends_clients_to_https() {
    let mut table = Table::new();
    let tls = |hosts: Value| {
        let mut spec = rules("x.a.com", &[("/", "Prefix", 1)]);
        spec["tls"] = json!([{ "hosts": hosts, "secretName": "cert" }]);
        spec
    };
    let mut redirects = |annotations: &[(&str, &str)], spec: Value| {
        table.ingress("a", annotations, spec);
        table.settle();
        table
            .cluster
            .router
            .find("x.a.com", "/")
            .unwrap()
            .redirects_to_https
    };
    assert!(redirects(&[], tls(json!(["*.a.com"]))));
    assert!(redirects(&[], tls(json!([]))));
    assert!(!redirects(&[("ssl-redirect", "false")], tls(json!(["x.a.com"]))));
    assert!(!redirects(&[], tls(json!(["b.com"]))));
    assert!(!redirects(&[], rules("x.a.com", &[("/", "Prefix", 1)])));
    assert!(redirects(
        &[("force-ssl-redirect", "true")],
        rules("x.a.com", &[("/", "Prefix", 1)])
    ));
}

#[test]
fn a_canary_shares_the_route_of_another_ingress() {
    let mut table = Table::new();
    let canary = [("canary", "true"), ("canary-weight", "10")];
    table.ingress(
        "canary",
        &canary,
        rules("a.com", &[("/", "Prefix", 2), ("/x", "Prefix", 2)]),
    );
    table.ingress("main", &[], rules("a.com", &[("/", "Prefix", 1)]));
    assert_eq!(
        table.settle(),
        [
            "canary: Conflict: no other Ingress of its namespace has path /x of host `a.com`: this canary gets no requests for it"
        ]
    );
    assert_eq!(table.target("a.com/x"), "s1");
    let route = table.cluster.router.find("a.com", "/").unwrap();
    let (_, upstream) = route.canary.as_ref().unwrap();
    assert_eq!(upstream.endpoints().list[0].address, ([10, 0, 0, 2], 8080).into());
}

#[test]
fn counters_and_services_outlive_a_change_of_routes() {
    let mut table = Table::new();
    table.ingress("a", &[], rules("a.com", &[("/", "Prefix", 1)]));
    table.settle();
    let before = table.cluster.router.find("a.com", "/").unwrap();
    table.ingress("b", &[], rules("a.com", &[("/b", "Prefix", 2)]));
    table.settle();
    let after = table.cluster.router.find("a.com", "/").unwrap();
    assert!(!Arc::ptr_eq(&before, &after));
    assert!(Arc::ptr_eq(&before.counters, &after.counters) && Arc::ptr_eq(&before.upstream, &after.upstream));
}

#[test]
fn a_snapshot_replaces_everything() {
    let mut table = Table::new();
    table.ingress("a", &[], rules("a.com", &[("/", "Prefix", 1)]));
    table.ingress("b", &[], rules("b.com", &[("/", "Prefix", 12)]));
    assert_eq!(table.settle().len(), 1);
    table.cluster = table.cluster.successor();
    table.put(service(2));
    table.put(slice(2, "a", &json!([{ "addresses": ["10.0.0.2"] }])));
    table.ingress("b", &[], rules("b.com", &[("/", "Prefix", 2)]));
    table.ingress("c", &[], rules("c.com", &[("/", "Prefix", 1)]));
    assert_eq!(table.settle(), ["c: Backend: service shop/s1 does not exist"]);
    let targets = ["a.com/", "b.com/", "c.com/"].map(|request| table.target(request));
    assert_eq!(targets, ["404", "s2", "503"]);
}
