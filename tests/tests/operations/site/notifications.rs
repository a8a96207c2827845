//! Findings reach the real Alertmanager, ntfy and a mail server, also from servers without a quorum.

use std::{fs, time::Duration};

use serde_json::Value;
use skep_tests::{Background, Site, assert_contains, assert_fails, eventually};

use super::join;

const SOON: Duration = Duration::from_secs(150);

const CONFIGURATION: &str = "
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt -subj /CN=mail \\
  -addext subjectAltName=IP:192.168.99.254 -addext basicConstraints=CA:FALSE
echo '{route: {receiver: none}, receivers: [{name: none}]}' >alertmanager.yaml";

const SERVERS: [&str; 3] = [
    "ntfy serve --listen-http :2586 --visitor-request-limit-exempt-hosts 192.168.99.0/24",
    "prometheus-alertmanager --config.file alertmanager.yaml --storage.path alerts --cluster.listen-address=",
    "aiosmtpd -n -l 192.168.99.254:587 --tlscert tls.crt --tlskey tls.key -c aiosmtpd.handlers.Mailbox mail",
];

const RECEIVERS: &str = "
printf '\\xef\\xbb\\xbfsmtp://192.168.99.254?tls=required\\r\\n' >smtp-url.txt
skep status notify mail --email ops@example.com --smtp @smtp-url.txt --ca-file /mnt/tls.crt --site Müller
skep status notify phone --ntfy http://192.168.99.254:2586/shop --site Müller
skep status notify alerts --alertmanager http://192.168.99.254:9093
skep status notify alive --heartbeat http://192.168.99.254:8080/alive
skep status notify hook --webhook http://192.168.99.254:8080/hook";

const BROKEN_INGRESS: &str = "skep apply -f - <<END
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: shop}, spec: {defaultBackend: {service: {name: gone, port: {number: 80}}}}}
END";

/// A server at the switch that records requests: see [`heard`].
pub(super) fn start_receiver(site: &Site) -> Background {
    fs::write(site.shared("receiver.py"), include_str!("receiver.py")).expect("a writable directory");
    site.serve_outside("python3 receiver.py")
}

/// The bodies that have arrived at a path, oldest first.
pub(super) fn heard(site: &Site, path: &str) -> Vec<Value> {
    let lines = fs::read_to_string(site.shared("heard")).unwrap_or_default();
    let bodies = lines
        .lines()
        .filter_map(|line| line.split_once(&format!(" {path} ")));
    bodies
        .map(|(_, body)| serde_json::from_str(body).unwrap_or_default())
        .collect()
}

/// How often the webhook has heard that a finding with this code has `began` or `ended`.
fn count(site: &Site, list: &str, code: &str) -> usize {
    let notices = heard(site, "/hook");
    let findings = notices
        .iter()
        .filter_map(|notice| notice[list].as_array())
        .flatten();
    findings.filter(|finding| finding["code"] == code).count()
}

fn until_outside(site: &Site, commands: &str) {
    eventually(commands, SOON, || {
        (site.outside(commands).code == 0).then_some(())
    });
}

#[test]
fn each_receiver_hears_of_a_finding_once_and_of_its_end_also_after_an_outage() {
    let mut site = Site::new();
    site.provide("ntfy/bin/ntfy");
    site.found(1);
    assert_eq!(site.outside(CONFIGURATION).code, 0);
    let mut servers = Vec::from_iter(SERVERS.map(|line| site.serve_outside(line)));
    let _receiver = start_receiver(&site);
    site.until(1, RECEIVERS);
    assert_fails(
        &site.run(1, "skep status notify bad --ntfy ntfy.example.com"),
        "--ntfy: write a URL",
    );
    let untrusted =
        "skep status notify bad --email a@example.com --smtp 'smtp://192.168.99.254?tls=required'";
    assert_fails(&site.run(1, untrusted), "certificate");
    site.ok(1, "skep status notify bad --remove");
    assert_contains(&site.ok(1, "skep status notify"), "http://192.168.99.254:2586\n");
    eventually("a heartbeat follows its test", SOON, || {
        (heard(&site, "/alive").len() > 1).then_some(())
    });

    // The mail server is away from before the finding begins until after it has ended.
    servers.pop();
    site.ok(1, BROKEN_INGRESS);
    assert_eq!(site.run(1, "skep status --check").code, 2);
    let (alerts, topic) = (
        "curl -sf localhost:9093/api/v2/alerts",
        "curl -sf 'localhost:2586/shop/json?poll=1'",
    );
    until_outside(&site, &format!("{alerts} | grep RouteBroken"));
    until_outside(
        &site,
        &format!("{topic} | grep 'Müller: RouteBroken ingress/default/shop'"),
    );
    let heartbeats = heard(&site, "/alive").len();
    site.until(1, "skep status | grep 'the receiver mail'");
    site.ok(1, "skep status silence ReceiverFailing receiver/mail --for 1h");
    site.ok(1, "skep status | grep 'silenced for .*: the receiver mail'; skep status silence ReceiverFailing receiver/mail --end");
    site.stop(1);
    assert!(site.up(1, "skep up"));
    assert_eq!(heard(&site, "/alive").len(), heartbeats);

    site.until(1, "skep delete ingress shop");
    until_outside(
        &site,
        &format!("{topic} | grep 'ended after.*Ingress default/shop'"),
    );
    until_outside(
        &site,
        &format!("{alerts} >alerts.json; ! grep RouteBroken alerts.json"),
    );
    servers.push(site.serve_outside(SERVERS[2]));
    until_outside(&site, "grep -r 'ended after.*Ingress default/shop' mail");
    assert_eq!(
        ["began", "ended"].map(|list| count(&site, list, "RouteBroken")),
        [1, 1]
    );
}

#[test]
fn one_of_three_servers_speaks_and_the_last_one_does_without_a_quorum() {
    let mut site = Site::new();
    site.found(1);
    for machine in [2, 3] {
        assert!(join(&mut site, 1, machine, "server"));
    }
    let _receiver = start_receiver(&site);
    site.until(1, "[ $(skep member list | grep -cw Ready) = 3 ]");
    site.until(
        1,
        "skep status notify hook --webhook http://192.168.99.254:8080/hook",
    );
    site.until(3, "skep status --check && skep agent status --check");

    site.cut_power(1);
    eventually("the lost leader is told of", SOON, || {
        (count(&site, "began", "NodeSilent") > 0).then_some(())
    });
    site.until(3, "skep status | grep 'node m1 is not ready'");
    site.cut_power(2);
    eventually("the lost quorum is told of", SOON, || {
        (count(&site, "began", "NoQuorum") > 0).then_some(())
    });
    let notices = heard(&site, "/hook");
    let began = notices
        .iter()
        .filter_map(|notice| notice["began"].as_array())
        .flatten();
    let of_first = began.filter(|finding| finding["code"] == "NodeSilent" && finding["subject"] == "node/m1");
    assert_eq!(of_first.count(), 1, "{notices:#?}");
    site.until(
        3,
        "skep agent status | grep 'node m3 has no session with a server'",
    );
}
