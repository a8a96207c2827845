//! Benchmark: `skep ingress` against nginx, in turns on one core. The client (wrk) and the backend (nginx) share another core.

use std::{
    fs,
    io::Write,
    net::{Ipv4Addr, TcpStream},
    path::Path,
    process::{Command, Stdio},
    thread,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use nix::sched::{CloneFlags, unshare};
use prost::Message;
use serde_json::{Value, json};
use skep_api::convert;
use skep_proto::NetworkFacts;
use skep_tests::{as_soon_as, skep_binary};

use super::{
    cores::{Core, Process},
    site::SOON,
};
use crate::{
    process::cpu_seconds,
    report::{Report, Row},
    rounds::interleaved,
};

const BACKEND: u16 = 8000;
/// The ports for HTTP and HTTPS.
const SKEP: [u16; 2] = [80, 443];
const NGINX: [u16; 2] = [81, 444];

/// Makes wrk end with a line of exact figures: requests, microseconds, p99 in microseconds, errors.
const SUMMARY: &str = "done = function(all, latency)
  local e = all.errors
  print(string.format('[%d, %d, %d, %d]', all.requests, all.duration, latency:percentile(99),
    e.connect + e.read + e.write + e.status + e.timeout))
end";

/// Gives wrk the usual key exchange, whatever the machine's OpenSSL prefers.
const OPENSSL: &str = "openssl_conf = init
[init]
ssl_conf = ssl
[ssl]
system_default = client
[client]
Groups = X25519:P-256
";

/// Shorter rounds cannot tell a ratio of 1 from one of 1.2.
const ROUND_SECONDS: u32 = 10;

/// A kind of traffic.
#[derive(Clone, Copy)]
struct Load {
    is_tls: bool,
    is_kept_alive: bool,
}

pub(crate) fn run(report: &mut Report, rounds: usize) {
    let loads = [false, true].map(|is_tls| {
        [true, false].map(|is_kept_alive| Load {
            is_tls,
            is_kept_alive,
        })
    });
    for hosts in [1, 1000] {
        in_namespace(|directory| compare(report, rounds, directory, hosts, loads.as_flattened()));
    }
    super::routes::run(report, rounds * 10);
}

/// The part of [`run`] with 1,000 routes and HTTP on connections that are kept alive.
pub(crate) fn plain_http(report: &mut Report, rounds: usize) {
    let load = Load {
        is_tls: false,
        is_kept_alive: true,
    };
    in_namespace(|directory| compare(report, rounds, directory, 1000, &[load]));
}

/// Runs the work in a network namespace of its own, with a directory that has wrk's files.
fn in_namespace(work: impl FnOnce(&Path) + Send) {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("summary.lua"), SUMMARY).expect("the directory takes files");
    fs::write(directory.path().join("openssl.cnf"), OPENSSL).expect("the directory takes files");
    thread::scope(|scope| {
        scope.spawn(|| {
            unshare(CloneFlags::CLONE_NEWNET).expect("the benchmark runs as root");
            let up = Command::new("ip").args(["link", "set", "lo", "up"]).status();
            assert!(up.expect("iproute2 is installed").success());
            work(directory.path());
        });
    });
}

fn compare(report: &mut Report, rounds: usize, directory: &Path, hosts: usize, loads: &[Load]) {
    let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let made =
        rcgen::CertificateParams::new(["shop.test".to_owned()]).and_then(|params| params.self_signed(&pair));
    let certificate = made.expect("a certificate").pem();
    let key = pair.serialize_pem();
    fs::write(directory.join("tls.pem"), format!("{certificate}{key}")).expect("the directory takes files");
    let page = format!("server {{ listen {BACKEND}; return 200 {}; }}", "x".repeat(1000));
    let _backend = nginx(directory, "backend", Core::Client, &page);
    let proxies = [
        (skep(objects(&certificate, &key, hosts)), SKEP),
        (
            nginx(directory, "proxy", Core::Server, &nginx_proxy(hosts)),
            NGINX,
        ),
    ];
    for port in SKEP.into_iter().chain(NGINX).chain([BACKEND]) {
        as_soon_as(&format!("port {port} is open"), SOON, || {
            TcpStream::connect((Ipv4Addr::LOCALHOST, port)).ok()
        });
    }
    for load in loads {
        let scheme = if load.is_tls { "https" } else { "http" };
        let (connections, header) = if load.is_kept_alive {
            ("kept alive", "Accept: */*")
        } else {
            ("new connections", "Connection: close")
        };
        let name = format!("{hosts} routes, {scheme}, {connections}");
        eprintln!("ingress: {name}");
        let measure_for = |seconds, (proxy, ports): &(Process, [u16; 2])| {
            let url = format!("{scheme}://127.0.0.1:{}/", ports[usize::from(load.is_tls)]);
            measure(directory, proxy, &url, header, seconds)
        };
        interleaved(1, &proxies, |proxy| measure_for(1, proxy));
        let [ours, peer] = interleaved(rounds, &proxies, |proxy| measure_for(ROUND_SECONDS, proxy));
        let row = |what: String, figure: usize, unit, aim| {
            Row::new("ingress", what, [ours[figure], peer[figure]], unit, aim)
        };
        report.add_at_least(row(format!("requests with {name}, against nginx"), 0, "1/s", 0.9));
        report.add(row("their p99".to_owned(), 1, "ms", 1.1));
        report.add(row("processor time for each".to_owned(), 2, "us", 1.1));
    }
}

/// Requests a second, the p99 in milliseconds, and the proxy's microseconds per request.
fn measure(directory: &Path, proxy: &Process, url: &str, header: &str, seconds: u32) -> [f64; 3] {
    let before = cpu_seconds(proxy.pid());
    let mut wrk = Core::Client.command("wrk");
    wrk.args([
        "-t1",
        "-c32",
        &format!("-d{seconds}s"),
        "-s",
        "summary.lua",
        "-H",
        header,
        "-H",
        "Host: h0.test",
        url,
    ]);
    wrk.env("OPENSSL_CONF", directory.join("openssl.cnf"));
    let output = wrk.current_dir(directory).stderr(Stdio::inherit()).output();
    let cpu = cpu_seconds(proxy.pid()) - before;
    let text = String::from_utf8(output.expect("util-linux is installed").stdout).expect("text");
    let summary = serde_json::from_str(text.lines().last().unwrap_or_default());
    let [requests, micros, p99, errors]: [f64; 4] = summary.expect("wrk prints the summary");
    assert!(
        errors == 0.0 && requests > 0.0,
        "not all requests were answered: {text}"
    );
    [requests / micros * 1e6, p99 / 1e3, cpu * 1e6 / requests]
}

fn nginx(directory: &Path, name: &str, core: Core, servers: &str) -> Process {
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("{kind}_temp_path {name};"))
        .concat();
    let config = format!(
        "daemon off; master_process off; pid {name}.pid; error_log stderr crit;
         events {{ worker_connections 4096; }}
         http {{ access_log off; keepalive_requests 100000000; {temporary} {servers} }}"
    );
    let file = directory.join(format!("{name}.conf"));
    fs::write(&file, config).expect("the directory takes files");
    Process::start(core.command("nginx").arg("-p").arg(directory).arg("-c").arg(file))
}

/// Sets the same headers as skep.
fn nginx_proxy(hosts: usize) -> String {
    let [http, https] = NGINX;
    let server = |number: usize| {
        format!(
        "server {{
           listen {http}; listen {https} ssl; server_name h{number}.test;
           location / {{
             proxy_pass http://web; proxy_http_version 1.1; proxy_set_header Connection ''; proxy_set_header Host $host;
             proxy_set_header X-Request-ID $request_id; proxy_set_header X-Real-IP $remote_addr;
             proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header X-Forwarded-Host $host;
             proxy_set_header X-Forwarded-Port $server_port; proxy_set_header X-Forwarded-Proto $scheme;
             proxy_set_header X-Forwarded-Scheme $scheme;
           }}
         }}"
    )
    };
    format!(
        "upstream web {{ server 127.0.0.1:{BACKEND}; keepalive 64; keepalive_requests 100000000; }}
         ssl_certificate tls.pem; ssl_certificate_key tls.pem; ssl_protocols TLSv1.2 TLSv1.3; server_names_hash_max_size 8192; {}",
        String::from_iter((0..hosts).map(server))
    )
}

/// Starts the proxy, and sends it the objects as an agent does.
fn skep(objects: Vec<Value>) -> Process {
    let mut command = Core::Server.command(skep_binary());
    let mut proxy = Process::start(command.arg("ingress").stdin(Stdio::piped()).stdout(Stdio::null()));
    let facts = NetworkFacts {
        snapshot: true,
        upserts: objects
            .into_iter()
            .filter_map(convert::struct_from_value)
            .collect(),
        ..NetworkFacts::default()
    };
    let mut message = (facts.encoded_len() as u32).to_be_bytes().to_vec();
    message.extend(facts.encode_to_vec());
    let input = proxy.0.stdin.as_mut().expect("its input is piped");
    input.write_all(&message).expect("the proxy reads its input");
    proxy
}

fn objects(certificate: &str, key: &str, hosts: usize) -> Vec<Value> {
    let named = |name: &str| json!({ "name": name, "namespace": "shop", "labels": { "kubernetes.io/service-name": "web" } });
    let backend = json!({ "service": { "name": "web", "port": { "number": 80 } } });
    let mut objects = vec![
        json!({ "apiVersion": "v1", "kind": "Service", "metadata": named("web"), "spec": { "ports": [{ "port": 80 }] } }),
        json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": named("web-a"), "addressType": "IPv4",
            "endpoints": [{ "addresses": ["127.0.0.1"] }], "ports": [{ "port": BACKEND }],
        }),
        json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": named("cert"), "type": "kubernetes.io/tls",
            "data": { "tls.crt": BASE64_STANDARD.encode(certificate), "tls.key": BASE64_STANDARD.encode(key) },
        }),
    ];
    // The first also has a rule without a host, for the certificate of clients that name none.
    objects.extend((0..hosts).map(|number| {
        let names = [format!("h{number}.test")].into_iter().chain((number == 0).then(String::new));
        let rules = names.map(|host| json!({ "host": host, "http": { "paths": [{ "path": "/", "pathType": "Prefix", "backend": backend }] } }));
        json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
            "metadata": {
                "name": format!("h{number}"), "namespace": "shop", "annotations": { "nginx.ingress.kubernetes.io/ssl-redirect": "false" },
            },
            "spec": {
                "tls": [{ "secretName": "cert" }],
                "rules": Vec::from_iter(rules),
            },
        })
    }));
    objects
}
