//! The same requests through skep and through nginx: the client gets the same response, and the service the same request.

mod client;
mod server;
mod services;

use std::collections::BTreeSet;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use skep_api::yaml;

use self::{
    client::{TestRequest, Version},
    server::Nginx,
    services::Services,
};
use crate::harness::{Proxy, ingress};

const ROUTES: &str = include_str!("routes.yaml");
const DIFFERENCES: &str = include_str!("differences.txt");

/// Made by `openssl passwd` and `htpasswd`.
const USERS: &str = include_str!("users");

const TARGETS: [&str; 21] = [
    "/",
    "/a/b?c=d&e",
    "/?",
    "//a///b",
    "/a/./b/../c",
    "/..",
    "/a%2Fb%20c",
    "/%2e%2e/a",
    "/caf%E9",
    "/%zz",
    "/%00",
    "/zürich?ü=ö",
    "/a;b=c,d",
    "/a|b[c]{d}^\\",
    "/\"a\"",
    "/`a`",
    r#"/?f={"a":"<b>"}"#,
    "/status/204",
    "/status/304",
    "/status/500",
    "/headers/120",
];

const HEADERS: [&str; 12] = [
    "cookie: a=1 | cookie: b=2",
    "x-a: 1 | x-a: 2",
    "x-empty: ",
    "x-text: zürich",
    "x_under: 1",
    "proxy: http://a.example",
    "x-forwarded-for: 192.0.2.1 | x-real-ip: 192.0.2.1 | x-forwarded-proto: https | x-forwarded-host: a.example",
    "x-original-forwarded-for: 192.0.2.1 | x-scheme: https",
    "x-forwarded-user: root | forwarded: for=192.0.2.1",
    "x-request-id: mine",
    "range: bytes=0-1 | if-none-match: \"a\"",
    "many 150",
];

const BODIES: [&str; 7] = [
    "body 0",
    "body 14",
    "chunks 0",
    "chunks 14",
    "chunks 300000",
    "body 3000000",
    "chunks 3000000",
];

/// The requests for a host: its own, and for some hosts generated ones.
fn requests(name: &str, route: &Value) -> Vec<String> {
    let stated = route["requests"].as_array().into_iter().flatten();
    let mut all: Vec<String> = stated
        .map(|request| request.as_str().unwrap().to_owned())
        .collect();
    if ["plain", "vhost", "alias"].contains(&name) {
        all.extend(["GET", "HEAD", "DELETE", "OPTIONS", "PROPFIND"].map(|method| format!("{method} /a")));
    }
    if name == "plain" {
        all.extend(TARGETS.map(|target| format!("GET {target}")));
        all.extend(HEADERS.map(|headers| format!("GET / | {headers}")));
    }
    if ["plain", "unbuffered", "large"].contains(&name) {
        all.extend(
            ["POST", "PUT"]
                .iter()
                .flat_map(|method| BODIES.map(|body| format!("{method} / | {body}"))),
        );
    }
    // Whether nginx streams a short body depends on whether it has come with its headers.
    all.retain(|request| {
        name != "unbuffered" || !request.ends_with("chunks 0") && !request.ends_with("chunks 14")
    });
    all
}

fn objects(routes: &Value, services: &Services) -> Vec<Value> {
    let mut objects = services.objects();
    objects.push(json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "users", "namespace": "shop"},
        "data": {"auth": BASE64_STANDARD.encode(USERS)},
    }));
    for (name, route) in routes.as_object().unwrap() {
        let annotations = route["annotations"].as_object().into_iter().flatten();
        let annotations: Vec<_> = annotations
            .map(|(key, value)| (key.as_str(), value.as_str().unwrap()))
            .collect();
        let mut ingress = ingress(name, route["service"].as_str().unwrap_or("web"), &annotations);
        if route["path"].is_string() {
            let path = &mut ingress["spec"]["rules"][0]["http"]["paths"][0];
            (path["path"], path["pathType"]) = (route["path"].clone(), json!("ImplementationSpecific"));
        }
        objects.push(ingress);
    }
    objects
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_and_responses_are_those_of_nginx() {
    let routes = yaml::documents(ROUTES).unwrap().remove(0);
    let services = Services::start().await;
    let ours = Proxy::start(&objects(&routes, &services)).await;
    let theirs = Nginx::start(&routes, &services).await;
    let known: Vec<&str> = DIFFERENCES
        .lines()
        .filter(|line| !line.starts_with('#'))
        .collect();
    let mut unused = BTreeSet::from_iter(known.clone());
    let mut unknown = Vec::new();
    let mut statuses = BTreeSet::new();
    for (host, route) in routes.as_object().unwrap() {
        for request in requests(host, route) {
            let question = TestRequest::parse(host, &request);
            for version in Version::ALL.into_iter().filter(|version| question.fits(*version)) {
                let seen = question.fetch(ours.http, version).await;
                let expected = question.fetch(theirs.address(version), version).await;
                statuses.extend(expected.first().cloned());
                if seen == expected {
                    continue;
                }
                let label = format!("{host}: {version:?} {request}");
                let explains = |line: &&&str| {
                    line.split(" => ")
                        .next()
                        .unwrap()
                        .split(" & ")
                        .all(|part| label.contains(part))
                };
                if let Some(line) = known.iter().find(explains) {
                    unused.remove(line);
                    continue;
                }
                let only = |one: &[String], other: &[String]| {
                    Vec::from_iter(one.iter().filter(|line| !other.contains(line)).take(8).cloned())
                };
                unknown.push(format!(
                    "{label}\n  skep:  {:?}\n  nginx: {:?}",
                    only(&seen, &expected),
                    only(&expected, &seen)
                ));
            }
        }
    }
    assert!(unknown.is_empty(), "{}", unknown.join("\n"));
    assert_eq!(unused, BTreeSet::new(), "these differences are gone");
    for status in ["200", "302", "308", "400", "401", "403", "413", "500", "502"] {
        assert!(statuses.contains(status), "nginx has never answered {status}");
    }
}
