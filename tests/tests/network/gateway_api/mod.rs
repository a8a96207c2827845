//! A Gateway on a real machine, as a client on its network sees it.

mod backends;
mod convert;
mod stories;

use std::{fs, path::Path, time::Duration};

use skep_tests::{Cluster, Host, Lan, WEB_V2, assert_contains, eventually, manifest, words};

const SOON: Duration = Duration::from_secs(60);

const SERVICE: &str = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}";

const CANARY: &str = "skep.io/canary=[{pods: 50%}, {pause: manual}, {traffic: 90%}, {pause: manual}]";

#[test]
fn requests_follow_routes() {
    let lan = Lan::new();
    let machine = lan.machine(0);
    let address = machine.address();
    let mut cluster = Cluster::start_on_with(machine.engine, &["--pod-network", "skep"]);
    cluster.apply(&manifest::web("web", 1, ""));
    cluster.apply(include_str!("shop.yaml"));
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
    fs::write(&authority, cluster.ok(&words("ca services"))).expect("the directory takes files");
    answers(
        &format!("--cacert {} https://shop.test/version", authority.display()),
        &["HTTP/2 200", "\r\n\r\nv1"],
    );
    eventually("the Gateway shows its address", SOON, || {
        let table = cluster.ok(&words("get gateways"));
        (table.contains(&address) && table.contains("True")).then_some(())
    });

    let versions = |least: usize, most: usize| {
        let mut curl = lan.command(Path::new("curl"));
        curl.args(words(&format!(
            "-s -m 5 --noproxy * --connect-to ::{address}: http://shop.test/version?[1-100]"
        )));
        eventually(
            &format!("{least} to {most} of 100 requests reach the canary"),
            SOON,
            || {
                let answers = String::from_utf8(curl.output().unwrap().stdout).unwrap();
                let [old, new] = ["v1", "v2"].map(|version| answers.matches(version).count());
                (old + new == 100 && (least..=most).contains(&new)).then_some(())
            },
        );
    };
    cluster.ok(&[
        "annotate",
        "deployment/web",
        "skep.io/min-healthy-time=1s",
        CANARY,
    ]);
    cluster.ok(&["set", "image", "deployment/web", &format!("main={WEB_V2}")]);
    cluster.ok(&words(
        "wait deployment/web --for=jsonpath={.status.rollout.phase}=Paused --timeout=2m",
    ));
    versions(0, 0);
    cluster.ok(&words("rollout promote deployment/web"));
    versions(75, 99);
    assert_contains(
        &cluster.ok(&words("describe httproute shop")),
        "90% to the canary",
    );
    cluster.ok(&words("rollout abort deployment/web"));
    versions(0, 0);

    cluster.kill();
    answers("http://shop.test/version", &["\r\n\r\nv1"]);
    cluster.up_and_wait();
    answers("http://other.test:9000/version", &["\r\n\r\nv1"]);

    cluster.ok(&words("delete gateway front"));
    eventually("its Service and its Certificate are gone", SOON, || {
        let left = cluster.ok(&words("get services,certificates"));
        (!left.contains("front-gateway") && !left.contains("shop-tls")).then_some(())
    });
}
