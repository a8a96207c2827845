//! `skep convert --to gateway`: the routes answer as the Ingresses do.

use std::{fs, path::Path, time::Duration};

use expect_test::expect;
use serde_json::json;
use skep_tests::{ControlPlane, Host, Lan, Outcome, eventually, words};

use super::backends::Backends;

const INGRESSES: &str = include_str!("ingresses.yaml");

const ADDRESS: &str = "192.168.99.100";

/// Arguments of curl, and the status that both answer with.
const REQUESTS: [(&str, u16); 17] = [
    ("https://shop.test/", 302),
    ("https://shop.test/page?a=b", 200),
    ("http://shop.test/page?a=b", 308),
    ("https://shop.test/cart", 200),
    ("https://shop.test/cart/", 200),
    ("-H x-one:forged -H x-two:forged https://shop.test/page", 200),
    ("-H x-try:always https://shop.test/cart", 200),
    ("https://www.shop.test/page?a", 308),
    ("https://alias.shop.test/cart", 200),
    ("http://blog.test/api/posts/1?a", 200),
    ("http://blog.test/api", 200),
    ("http://blog.test/apis", 404),
    ("http://old.test/a/b?c", 301),
    ("http://x.wide.test/only", 200),
    ("http://y.wide.test/other", 200),
    ("http://x.wide.test/other", 404),
    ("https://backend.test/", 200),
];

#[test]
fn converted_ingresses_answer_as_before() {
    let lan = Lan::new();
    let machine = lan.empty_machine(0);
    let backends = Backends::start(&lan);
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(&machine, &[]);
    cluster.add_agent(&machine, &machine.engine.host(), &[]);
    let pool = json!({ "apiVersion": "skep.io/v1", "kind": "AddressPool", "metadata": { "name": "lan" }, "spec": { "addresses": [format!("{ADDRESS}/32")] } });
    let items = [
        vec![pool],
        backends.objects(&format!("name: cert, {INGRESSES}"), "default"),
    ]
    .concat();
    cluster.apply(&json!({ "apiVersion": "v1", "kind": "List", "items": items }).to_string());
    cluster.apply(INGRESSES);

    let file = cluster.path("stored.yaml");
    fs::write(&file, cluster.ok(&words("get ingresses,services -A -o yaml"))).unwrap();
    let converted = cluster.skep(&["convert", "--to", "gateway", "-f", file.to_str().unwrap()]);
    expect![[r"
        warning: Ingress default/blog: the path /api becomes case-sensitive, and matches whole segments only
        warning: Ingress default/private: its rules answer 500, as these guards do not carry over: nginx.ingress.kubernetes.io/allowlist-source-range. Keep the Ingress, or remove the filter NotConverted to serve everybody
        warning: Ingress default/shop: its redirect keeps the query of the request
        warning: Ingress default/shop: nginx.ingress.kubernetes.io/proxy-body-size does not carry over: bodies have no limit
        warning: Ingress default/through: backend.test is served by TLS only: requests in plain HTTP get 404
        warning: Ingress default/wide: *.wide.test also takes names with more labels
    "]].assert_eq(&converted.stderr);
    cluster.apply(&converted.stdout);

    let send = |address: &str, request: &str| {
        let mut curl = lan.command(Path::new("curl"));
        curl.args(words(
            "-sk -m 5 --noproxy * -w |%{http_code}|%{redirect_url}|%header{x-frame-options} --connect-to",
        ));
        let answer = Outcome::from(
            curl.arg(format!("::{address}:"))
                .args(words(request))
                .output()
                .unwrap(),
        )
        .stdout;
        // The proxy's own pages differ.
        let start = if answer.starts_with('<') && answer.contains("client=") {
            0
        } else {
            answer.find('|').unwrap()
        };
        answer[start..].to_owned()
    };
    let same = |request: &str, statuses: [u16; 2]| {
        eventually(
            &format!("{request} gets {statuses:?}"),
            Duration::from_secs(60),
            || {
                let answers = [send(&machine.address(), request), send(ADDRESS, request)];
                let are_ready = answers
                    .iter()
                    .zip(statuses)
                    .all(|(answer, status)| answer.contains(&format!("|{status}|")));
                are_ready.then_some(answers)
            },
        )
    };
    for (request, status) in REQUESTS {
        let [before, after] = same(request, [status; 2]);
        assert_eq!(before, after, "{request}");
    }
    same("http://private.test/", [403, 500]);
}
