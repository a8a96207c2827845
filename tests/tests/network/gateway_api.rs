//! A Gateway on a real machine, as a client on its network sees it.

use std::{fs, path::Path, time::Duration};

use skep_tests::{Cluster, Host, Lan, WEB_V1, eventually, words};

const SOON: Duration = Duration::from_secs(60);

const SERVICE: &str = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}";

#[test]
fn requests_go_where_routes_say() {
    let lan = Lan::new();
    let machine = lan.machine(0);
    let address = machine.address();
    let cluster = Cluster::start_on_with(machine.engine, &["--pod-network", "skep"]);
    cluster.apply(&format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: web, labels: {{app: web}}}}, spec: {{\
         terminationGracePeriodSeconds: 1, containers: [{{name: main, image: '{WEB_V1}', imagePullPolicy: Never}}]}}}}"
    ));
    cluster.apply(include_str!("gateway_api.yaml"));
    let authority = cluster.path("ca.crt");
    let answers = |request: &str, parts: &[&str]| {
        let mut curl = lan.command(Path::new("curl"));
        curl.args(words(&format!(
            "-si -m 5 --noproxy * --connect-to ::{address}: {request}"
        )));
        eventually(&format!("{request} is answered with {parts:?}"), SOON, || {
            let answer = curl.output().expect("curl is installed").stdout;
            let answer = String::from_utf8_lossy(&answer);
            parts.iter().all(|part| answer.contains(part)).then_some(())
        });
    };
    answers(
        "http://shop.test/version",
        &["HTTP/1.1 500 ", "no usable backend"],
    );
    let described = cluster.ok(&words("describe httproute shop"));
    assert!(described.contains("default/web does not exist"), "{described}");

    cluster.apply(SERVICE);
    answers("http://shop.test/version", &["x-shop: open", "\r\n\r\nv1"]);
    answers("http://shop.test/api/version", &["\r\n\r\nv1"]);
    answers(
        "-H x-moved:yes http://shop.test/a?b",
        &[" 301 ", "location: https://shop.test/a?b\r\n"],
    );
    answers("http://other.test/version", &[" 404 ", "No route"]);
    answers("http://other.test:9000/version", &["\r\n\r\nv1"]);
    fs::write(&authority, cluster.ok(&words("ca services"))).expect("the folder takes files");
    answers(
        &format!("--cacert {} https://shop.test/version", authority.display()),
        &["HTTP/2 200", "\r\n\r\nv1"],
    );
    eventually("the Gateway shows its address", SOON, || {
        let table = cluster.ok(&words("get gateways"));
        (table.contains(&address) && table.contains("True")).then_some(())
    });

    cluster.ok(&words("delete gateway front"));
    eventually("its Service and its Certificate are gone", SOON, || {
        let left = cluster.ok(&words("get services,certificates"));
        (!left.contains("front-gateway") && !left.contains("shop-tls")).then_some(())
    });
}
