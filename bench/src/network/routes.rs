//! Benchmark: one route among thousands is changed, from the API call until a client gets the new answer.

use std::{
    io::{Read, Write},
    net::TcpStream,
    time::Duration,
};

use serde_json::{Value, json};
use skep_tests::{Host, as_soon_as};

use super::site::{SOON, Site};
use crate::{
    report::{Report, Row},
    rounds::{median, timed, wait},
};

const ROUTES: usize = 5000;
const BOUND_MILLIS: f64 = 100.0;

/// Between two changes, and between two requests that poll for one.
const PAUSES: (Duration, Duration) = (Duration::from_millis(100), Duration::from_millis(1));

const GATEWAY: &str = "{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: front}, \
spec: {gatewayClassName: skep, listeners: [{name: http, port: 8080, protocol: HTTP}]}}";

/// The object for a host, which redirects to a version.
type Document = fn(usize, usize) -> Value;

pub(super) fn run(report: &mut Report, samples: usize) {
    let site = Site::start();
    site.cluster.apply(GATEWAY);
    for (kind, port, document) in [("HTTPRoute", 8080, route as Document), ("Ingress", 80, ingress)] {
        eprintln!("ingress: {ROUTES} objects of the kind {kind}");
        let address = format!("{}:{port}", site.machine.address());
        let is_served = |number, version| {
            answer(&address, number).is_some_and(|text| text.contains(&format!("//v{version}.test")))
        };
        let all = timed(|| {
            site.create((0..ROUTES).map(|number| document(number, 0)));
            site.machine.inside(|| {
                as_soon_as("the last one is served", SOON, || {
                    is_served(ROUTES - 1, 0).then_some(())
                });
            });
        });
        eprintln!("ingress: all were created and served in {all:.1} s");
        // The statuses of all of them are still being written.
        as_soon_as("the last one has a status", SOON, || {
            let status = site.cluster.object(&format!("{kind}/r{}", ROUTES - 1))["status"].to_string();
            (status.contains("Accepted") || status.contains("\"ip\"")).then_some(())
        });
        let change = |version: usize| {
            wait(PAUSES.0);
            let number = version * 37 % ROUTES;
            1e3 * timed(|| {
                site.update(document(number, version));
                site.machine.inside(|| {
                    let polls = SOON.div_duration_f64(PAUSES.1) as usize;
                    let is_seen = (0..polls).any(|_| {
                        is_served(number, version) || {
                            wait(PAUSES.1);
                            false
                        }
                    });
                    assert!(is_seen, "the change is served");
                });
            })
        };
        let mut millis = Vec::from_iter((1..=samples).map(change));
        let slowest = millis.iter().copied().fold(0.0, f64::max);
        for (what, figure) in [("median", median(&mut millis)), ("slowest", slowest)] {
            let row =
                format!("a changed {kind} among {ROUTES} is served, {what} of {samples}, against the bound");
            report.add(Row::new("ingress", row, [figure, BOUND_MILLIS], "ms", 1.0));
        }
    }
}

fn answer(address: &str, number: usize) -> Option<String> {
    let mut stream = TcpStream::connect(address).ok()?;
    let mut text = String::new();
    stream
        .write_all(format!("GET / HTTP/1.0\r\nhost: r{number}.test\r\n\r\n").as_bytes())
        .ok()?;
    stream.read_to_string(&mut text).ok()?;
    Some(text)
}

fn route(number: usize, version: usize) -> Value {
    let redirect =
        json!({ "type": "RequestRedirect", "requestRedirect": { "hostname": format!("v{version}.test") } });
    json!({
        "apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute", "metadata": { "name": format!("r{number}"), "namespace": "default" },
        "spec": { "parentRefs": [{ "name": "front" }], "hostnames": [format!("r{number}.test")], "rules": [{ "filters": [redirect] }] },
    })
}

fn ingress(number: usize, version: usize) -> Value {
    let annotations =
        json!({ "nginx.ingress.kubernetes.io/temporal-redirect": format!("http://v{version}.test") });
    let path = json!({ "path": "/", "pathType": "Prefix", "backend": { "service": { "name": "web", "port": { "number": 80 } } } });
    json!({
        "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": { "name": format!("r{number}"), "namespace": "default", "annotations": annotations },
        "spec": { "ingressClassName": "nginx", "rules": [{ "host": format!("r{number}.test"), "http": { "paths": [path] } }] },
    })
}
