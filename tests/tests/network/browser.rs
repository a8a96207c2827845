//! Chromium and a Django site under gunicorn, with an Ingress between them. Site and script are in `tests/browser`.

use std::{fs, path::Path, time::Duration};

use skep_tests::{Cluster, Host, Lan, Outcome, eventually, kubernetes::in_repository, stand_in, words};

/// Waits until the site answers at this node, with a certificate of the cluster's CA.
fn wait_for_site(lan: &Lan, cluster: &Cluster, address: &str) {
    let authority = cluster.path("ca.crt");
    fs::write(&authority, cluster.ok(&words("ca services"))).expect("the directory takes files");
    let request =
        format!("-sf -m 30 --noproxy * --resolve portal.test:443:{address} https://portal.test/login");
    let mut curl = lan.command(Path::new("curl"));
    curl.args(words(&request)).arg("--cacert").arg(authority);
    eventually("the site answers over TLS", Duration::from_secs(60), || {
        let output = curl.output().expect("curl is installed");
        output.status.success().then_some(())
    });
}

#[track_caller]
fn assert_succeeded(cluster: &Cluster, Outcome { code, stdout, stderr }: Outcome) {
    println!("{stdout}{stderr}");
    let log = || cluster.skep(&words("logs deployment/portal")).stdout;
    assert_eq!(code, 0, "the site's log:\n{}", log());
}

#[test]
fn a_browser_keeps_session_upload_and_websocket_through_an_ingress() {
    let lan = Lan::new();
    let machine = lan.empty_machine(0);
    let address = machine.address();
    stand_in::make_django(&machine.engine, "skep-test/django:1");
    let cluster = Cluster::start_on_with(machine.engine, &["--pod-network", "skep"]);
    let source = format!(
        "--from-file={}",
        in_repository("tests/browser/portal.py").display()
    );
    cluster.ok(&["create", "configmap", "portal", &source]);
    cluster.apply(include_str!("../../browser/portal.yaml"));
    let rollout = cluster.skep(&words("rollout status deployment/portal --timeout=120s"));
    assert_succeeded(&cluster, rollout);
    wait_for_site(&lan, &cluster, &address);

    // At the switch, where no pod adds an interface: Chromium aborts its requests when one changes.
    let mut node = lan.command(Path::new("node"));
    node.arg(in_repository("tests/browser/portal.test.js"))
        .env("INGRESS_ADDRESS", address)
        .env("SKEP", cluster.command(&[]).get_program())
        .env("SKEP_CONFIG", cluster.path("config"));
    assert_succeeded(&cluster, node.output().expect("nsenter is installed").into());
}
