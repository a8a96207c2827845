//! Certificates as browsers see them: from an ACME server that validates the hosts itself, and renewed in time.

use std::{
    fs,
    path::Path,
    process::{Output, Stdio},
    time::Duration,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::json;
use skep_tests::{Background, Clock, Cluster, ControlPlane, Host, Lan, eventually, words};

const SOON: Duration = Duration::from_secs(90);

/// Where all clients are, and the ACME server with them.
const OUTSIDE: &str = "192.168.99.254";

const PEBBLE_PROGRAMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/pebble/bin");

const DAY: i64 = 24 * 3600;

/// Pebble, the ACME server for tests, and a DNS server that has every name lead to the cluster.
struct Pebble {
    _running: Vec<Background>,
}

impl Pebble {
    /// Starts it outside of the cluster, with this certificate of its own.
    fn start(lan: &Lan, directory: &Path, certificate: &Path, key: &Path, cluster: &str) -> Self {
        let config = json!({ "pebble": {
            "listenAddress": "0.0.0.0:14000", "managementListenAddress": "127.0.0.1:15000",
            "certificate": certificate, "privateKey": key, "httpPort": 80, "tlsPort": 443,
        } });
        let file = directory.join("pebble.json");
        fs::write(&file, config.to_string()).expect("the directory takes files");
        let start = |program: &str, args: &[&str]| {
            let mut command = lan.command(&Path::new(PEBBLE_PROGRAMS).join(program));
            let log = fs::File::create(directory.join(program)).expect("the directory takes files");
            command
                .args(args)
                .env("PEBBLE_VA_NOSLEEP", "1")
                .stdin(Stdio::null());
            command.stdout(log.try_clone().expect("a log")).stderr(log);
            Background(command.spawn().expect("`scripts/install pebble` has run"))
        };
        let names = [
            "-defaultIPv4",
            cluster,
            "-defaultIPv6",
            "",
            "-dnsserver",
            "127.0.0.1:8053",
        ];
        let others = [
            "-http01",
            "",
            "-https01",
            "",
            "-tlsalpn01",
            "",
            "-doh",
            "",
            "-management",
            "127.0.0.1:8055",
        ];
        let file = file.to_str().expect("a path in plain letters");
        Self {
            _running: vec![
                start("pebble-challtestsrv", &[&names[..], &others[..]].concat()),
                start("pebble", &["-config", file, "-dnsserver", "127.0.0.1:8053"]),
            ],
        }
    }
}

fn curl(lan: &Lan, args: &[&str]) -> Output {
    let mut curl = lan.command(Path::new("curl"));
    curl.args(["--silent", "--show-error", "--max-time", "10"])
        .args(args);
    curl.output().expect("curl is installed")
}

fn entry(cluster: &Cluster, secret: &str, name: &str) -> Vec<u8> {
    let secret = cluster.object(&format!("secret/{secret}"));
    let text = secret["data"][name].as_str().unwrap_or_default();
    BASE64_STANDARD.decode(text).expect("base64")
}

#[test]
fn an_ingress_is_served_with_a_certificate_of_an_acme_server() {
    let lan = Lan::new();
    let machine = lan.machine(0);
    let address = machine.address();
    let cluster = Cluster::start_on_with(machine.engine, &["--pod-network", "skep"]);

    // The ACME server's own certificate is from the cluster.
    cluster.apply(&format!(
        "
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{name: pebble}}
spec: {{secretName: pebble, issuerRef: {{name: skep, kind: ClusterIssuer}}, ipAddresses: [{OUTSIDE}]}}
"
    ));
    cluster.ok(&words(
        "wait --for=condition=Ready certificate/pebble --timeout=60s",
    ));
    let certificate = cluster.path("pebble.crt");
    let key = cluster.path("pebble.key");
    fs::write(&certificate, entry(&cluster, "pebble", "tls.crt")).expect("the directory takes files");
    fs::write(&key, entry(&cluster, "pebble", "tls.key")).expect("the directory takes files");
    let ca = cluster.ok(&["ca", "services"]);
    let directory = tempfile::tempdir().expect("a directory");
    let _pebble = Pebble::start(&lan, directory.path(), &certificate, &key, &address);
    eventually("pebble answers", SOON, || {
        let answer = curl(&lan, &["--insecure", "https://127.0.0.1:14000/dir"]);
        answer.status.success().then_some(())
    });

    cluster.apply(&format!(
        "
apiVersion: cert-manager.io/v1
kind: ClusterIssuer
metadata: {{name: pebble}}
spec:
  acme:
    server: https://{OUTSIDE}:14000/dir
    email: admin@shop.test
    caBundle: {}
    privateKeySecretRef: {{name: pebble-account}}
    solvers: [{{http01: {{ingress: {{ingressClassName: skep}}}}}}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{name: shop, annotations: {{cert-manager.io/cluster-issuer: pebble}}}}
spec:
  tls: [{{hosts: [shop.test, www.shop.test], secretName: shop}}]
  defaultBackend: {{service: {{name: shop, port: {{number: 80}}}}}}
",
        BASE64_STANDARD.encode(ca)
    ));
    // `wait` fails for an object that does not exist.
    eventually("the Ingress has its Certificate", SOON, || {
        (cluster.skep(&["get", "certificate/shop"]).code == 0).then_some(())
    });
    let ready = [
        "wait",
        "--for=condition=Ready",
        "certificate/shop",
        "--timeout=90s",
    ];
    if cluster.skep(&ready).code != 0 {
        let description = cluster.ok(&["describe", "certificate", "shop"]);
        let log = fs::read_to_string(directory.path().join("pebble")).unwrap_or_default();
        panic!("{description}\n{log}");
    }
    let answers = cluster.ok(&["get", "configmaps", "-n", "kube-system", "-o", "name"]);
    assert!(!answers.contains("acme-challenge"), "{answers}");

    let root = curl(&lan, &["--insecure", "https://127.0.0.1:15000/roots/0"]).stdout;
    let file = directory.path().join("root");
    fs::write(&file, root).expect("the directory takes files");
    let file = file.to_str().expect("a path in plain letters");
    let resolve = format!("www.shop.test:443:{address}");
    eventually("a browser accepts the certificate", SOON, || {
        let page = curl(
            &lan,
            &["--cacert", file, "--resolve", &resolve, "https://www.shop.test/"],
        );
        page.status.success().then_some(())
    });

    is_renewed_when_the_server_asks(&lan, &cluster, directory.path());
}

/// Pebble moves the renewal window of the certificate `shop` into the past, as a CA does when it revokes.
fn is_renewed_when_the_server_asks(lan: &Lan, cluster: &Cluster, directory: &Path) {
    let window = json!({"suggestedWindow": {"start": "2026-01-01T00:00:00Z", "end": "2026-01-02T00:00:00Z"}});
    let chain = String::from_utf8(entry(cluster, "shop", "tls.crt")).expect("PEM");
    let body = json!({"Certificate": chain, "ARIResponse": window.to_string()}).to_string();
    let url = "https://127.0.0.1:15000/set-renewal-info/";
    let set = curl(lan, &["--insecure", "--fail", "--data-binary", &body, url]);
    assert!(set.status.success(), "{set:?}");
    // After a change of the issuer, the leader asks at once instead of within 12 hours.
    let patch = r#"{"spec": {"acme": {"email": "other@shop.test"}}}"#;
    cluster.ok(&["patch", "clusterissuer", "pebble", "--type=merge", "-p", patch]);
    cluster.watch("certificate/shop", "it is renewed", SOON, |shop| {
        (shop["status"]["revision"] == 2).then_some(())
    });
    assert_ne!(entry(cluster, "shop", "tls.crt"), chain.as_bytes());
    let log = fs::read_to_string(directory.join("pebble")).expect("a log");
    assert!(log.contains("is a replacement of"), "{log}");
}

#[test]
fn a_certificate_is_renewed_when_its_time_has_come() {
    let directory = tempfile::tempdir().expect("a directory");
    let clock = Clock::new(directory.path().join("clock"));
    let mut cluster = ControlPlane::new();
    let server = cluster.add_server(&clock, &[]);
    let issue = |cluster: &ControlPlane, name: &str| {
        cluster.apply(&format!(
            "
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{name: {name}}}
spec: {{secretName: {name}, issuerRef: {{name: skep, kind: ClusterIssuer}}, dnsNames: [shop.test]}}
"
        ));
        cluster.watch(
            &format!("certificate/{name}"),
            &format!("certificate {name} is issued"),
            SOON,
            |issued| (issued["status"]["revision"] == 1).then_some(()),
        );
    };
    issue(&cluster, "web");
    for (days, revision) in [(59, 1), (61, 2)] {
        clock.set(days * DAY);
        cluster.servers[server].kill();
        cluster.start_server(server, &clock);
        // Once this certificate is issued, the other one has been reconciled.
        issue(&cluster, &format!("day-{days}"));
        cluster.watch("certificate/web", &format!("revision {revision}"), SOON, |web| {
            (web["status"]["revision"] == revision).then_some(())
        });
    }
    // Without a restart, or any write that would wake the server.
    clock.set(0);
    cluster.watch(
        "certificate/web",
        "it is valid by the corrected clock",
        SOON,
        |web| (web["status"]["revision"] == 3).then_some(()),
    );
}
