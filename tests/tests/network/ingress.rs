//! Ingresses on real machines: who answers which request, and that none is lost while pods, nodes and agents come and go.

use std::{
    fs::{File, read, read_dir, read_to_string},
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError, Sender, channel},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use nix::sched::{CloneFlags, setns};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned, pki_types::CertificateDer};
use skep_tests::{Cluster, Daemon, Host, Lan, LanCluster, WEB_V1, WEB_V2, eventually, words};

const SOON: Duration = Duration::from_secs(60);

/// Answers for two more seconds after SIGTERM: on a busy machine, its short queue may drop the first packet of a connection,
/// which the client repeats after a second.
const SERVE: &str =
    "httpd -f -p 8080 -h /www & trap \"sleep 2; kill $!; sleep 1; exit 0\" TERM; while :; do wait; done";

/// Agrees to every change of the protocol, and sends back what it gets.
const ECHO: &str = r#"exec busybox nc -ll -p 9000 -e sh -c 'while read -r line && [ ${#line} -gt 1 ]; do :; done; printf "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n"; exec cat'"#;

const ROUTES: &str = "
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: echo}
spec: {selector: {app: echo}, ports: [{port: 80, targetPort: 9000}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  tls: [{hosts: [safe.test], secretName: safe}]
  defaultBackend: {service: {name: web, port: {number: 80}}}
  rules:
  - host: shop.test
    http:
      paths:
      - {path: /version, pathType: Exact, backend: {service: {name: web, port: {number: 80}}}}
      - {path: /echo, pathType: Prefix, backend: {service: {name: echo, port: {number: 80}}}}
  - host: safe.test
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: below
  annotations: {nginx.ingress.kubernetes.io/rewrite-target: /$1, skep.io/access-log: 'true'}
spec:
  rules:
  - host: shop.test
    http: {paths: [{path: '/below/(.*)', pathType: ImplementationSpecific, backend: {service: {name: web, port: {number: 80}}}}]}
";

const GUESTS: &str = "
apiVersion: v1
kind: Service
metadata: {name: device}
spec: {type: ExternalName, externalName: ADDRESS}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: device}
spec: {rules: [{host: device.test}], defaultBackend: {service: {name: device, port: {number: 8080}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: closed
  annotations: {nginx.ingress.kubernetes.io/auth-type: basic, nginx.ingress.kubernetes.io/auth-secret: users}
spec: {rules: [{host: closed.test}], defaultBackend: {service: {name: web, port: {number: 80}}}}
";

/// Runs this in a network namespace.
fn inside<T: Send>(namespace: &str, work: impl FnOnce() -> T + Send) -> T {
    let entered = || {
        enter(namespace);
        work()
    };
    thread::scope(|scope| scope.spawn(entered).join().expect("it does not panic"))
}

fn enter(namespace: &str) {
    let file = File::open(namespace).expect("the namespace is there");
    setns(file, CloneFlags::CLONE_NEWNET).expect("tests run as root");
}

fn connect(address: SocketAddr) -> std::io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&address, Duration::from_secs(5))?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    Ok(stream)
}

/// The whole answer to a request, on a connection of its own.
fn http_get(mut stream: impl Read + Write, host: &str, path: &str) -> std::io::Result<String> {
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n"
    )?;
    let mut answer = Vec::new();
    // Servers may end TLS without a word of farewell.
    match stream.read_to_end(&mut answer) {
        Err(error) if answer.is_empty() => return Err(error),
        _ => {}
    }
    Ok(String::from_utf8_lossy(&answer).into_owned())
}

/// The echo that comes back over a WebSocket.
fn echoed(mut stream: TcpStream) -> std::io::Result<[u8; 4]> {
    let head = "GET /echo HTTP/1.1\r\nhost: shop.test\r\nconnection: Upgrade\r\nupgrade: websocket\r\n\r\n";
    stream.write_all(head.as_bytes())?;
    let mut answer = Vec::new();
    while !answer.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        stream.read_exact(&mut byte)?;
        answer.extend(byte);
    }
    if !answer.starts_with(b"HTTP/1.1 101 ") {
        return Err(std::io::Error::other("it stays with HTTP"));
    }
    stream.write_all(b"ping")?;
    let mut echo = [0; 4];
    stream.read_exact(&mut echo)?;
    Ok(echo)
}

fn pod(app: &str, image: &str, script: &str) -> String {
    let script = serde_json::Value::from(script);
    let container =
        format!("{{name: main, image: '{image}', imagePullPolicy: Never, command: [/bin/sh, -c, {script}]}}");
    skep_tests::manifest::pod(app, &container, "").replace(
        &format!("metadata: {{name: {app}}}"),
        &format!("metadata: {{name: {app}, labels: {{app: {app}}}}}"),
    )
}

/// The secret of a password reaches the proxy, and so does a Service that stands for an address.
fn logins_and_names_outside(cluster: &Cluster, answers: &impl Fn(&str, &str, &str, &str)) {
    let pod = cluster.object("pod/web");
    let address = pod["status"]["podIP"].as_str().expect("an address");
    cluster.apply(&GUESTS.replace("ADDRESS", address));
    answers("device.test", "/version", "200", "\r\n\r\nv1");
    answers("closed.test", "/version", "503", "guard");
    cluster.ok(&words(
        "create secret generic users --from-literal=auth=ann:{PLAIN}one",
    ));
    answers("closed.test", "/version", "401", "www-authenticate: Basic");
    answers(
        "closed.test\r\nauthorization: Basic YW5uOm9uZQ==",
        "/version",
        "200",
        "\r\n\r\nv1",
    );
}

#[test]
fn requests_follow_ingress_rules() {
    let lan = Lan::new();
    let machine = lan.machine(0);
    let address = machine.address();
    let cluster = Cluster::start_on_with(machine.engine, &["--pod-network", "skep"]);
    let own = rcgen::generate_simple_self_signed(["safe.test".to_owned()]).expect("a certificate");
    for (file, text) in [("crt", own.cert.pem()), ("key", own.signing_key.serialize_pem())] {
        std::fs::write(cluster.path(file), text).expect("the directory takes files");
    }
    let crt = cluster.path("crt");
    let key = cluster.path("key");
    cluster.ok(&[
        "create",
        "secret",
        "tls",
        "safe",
        &format!("--cert={}", crt.display()),
        &format!("--key={}", key.display()),
    ]);
    cluster.apply(
        &[
            pod("web", WEB_V1, SERVE),
            pod("echo", WEB_V1, ECHO),
            ROUTES.to_owned(),
        ]
        .join("---\n"),
    );
    let from = lan.namespace();
    let at = |port: u16| SocketAddr::new(address.parse().expect("an address"), port);
    let get = |host: &str, path: &str| {
        inside(&from, || {
            connect(at(80)).and_then(|stream| http_get(stream, host, path))
        })
        .unwrap_or_default()
    };
    let answers = |host: &str, path: &str, status: &str, text: &str| {
        eventually(&format!("{host}{path} answers {text}"), SOON, || {
            let answer = get(host, path);
            (answer.starts_with(&format!("HTTP/1.1 {status} ")) && answer.contains(text)).then_some(())
        });
    };
    answers("shop.test", "/version", "200", "\r\n\r\nv1");
    answers("shop.test", "/below/version?a=1", "200", "\r\n\r\nv1");
    answers("shop.test", "/version/", "404", "");
    answers("elsewhere.test", "/version", "404", "No Ingress");
    answers("safe.test", "/version", "308", "https://safe.test/version");

    let mut roots = RootCertStore::empty();
    let der: CertificateDer<'static> = own.cert.der().clone();
    roots.add(der).expect("a certificate");
    let provider = skep_http::crypto_provider();
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("the provider has suites")
        .with_root_certificates(roots)
        .with_no_client_auth();
    let name = "safe.test".try_into().expect("a name");
    let session = ClientConnection::new(Arc::new(config), name).expect("a session");
    let answer = inside(&from, || {
        let stream = connect(at(443)).expect("it listens");
        http_get(StreamOwned::new(session, stream), "safe.test", "/version")
            .expect("its certificate is that of the host")
    });
    assert!(answer.ends_with("\r\n\r\nv1"), "{answer}");

    eventually("a WebSocket echoes", SOON, || {
        let echo = inside(&from, || connect(at(80)).and_then(echoed));
        (echo.ok()? == *b"ping").then_some(())
    });

    let log = read_to_string(cluster.path("data/agent/ingress.access.log")).expect("an access log");
    assert!(
        log.contains("/below/version?a=1") && !log.contains("safe.test"),
        "{log}"
    );
    eventually("the Ingress shows its address and its requests", SOON, || {
        let text = cluster.ok(&["describe", "ingress", "web"]);
        (text.contains(&address) && text.contains("Requests since")).then_some(())
    });

    logins_and_names_outside(&cluster, &answers);

    cluster.ok(&["delete", "ingress", "--all"]);
    eventually("nobody listens any more", SOON, || {
        inside(&from, || connect(at(80)).is_err()).then_some(())
    });
}

/// Clients that send requests at a fixed rate, each on a new connection, until they are stopped.
struct LoadClients {
    /// Dropping a sender stops its client.
    stops: Vec<Sender<()>>,
    clients: Vec<JoinHandle<(u32, Vec<String>)>>,
}

impl LoadClients {
    const CLIENTS: u32 = 5;

    fn start(namespace: &str, address: SocketAddr, host: &'static str, per_second: u32) -> Self {
        let pause = Duration::from_secs(1) * Self::CLIENTS / per_second;
        let client = |_| {
            let (stop, stopped) = channel();
            let namespace = namespace.to_owned();
            let client = thread::spawn(move || {
                enter(&namespace);
                request_until_stopped(address, host, pause, &stopped)
            });
            (stop, client)
        };
        let (stops, clients) = (0..Self::CLIENTS).map(client).unzip();
        Self { stops, clients }
    }

    /// The number of requests sent, and the requests that were lost.
    fn end(self) -> (u32, Vec<String>) {
        drop(self.stops);
        let mut sent = 0;
        let mut lost = Vec::new();
        for client in self.clients {
            let (count, more) = client.join().expect("it does not panic");
            sent += count;
            lost.extend(more);
        }
        (sent, lost)
    }
}

fn request_until_stopped(
    address: SocketAddr,
    host: &str,
    pause: Duration,
    stopped: &Receiver<()>,
) -> (u32, Vec<String>) {
    let mut sent = 0;
    let mut lost = Vec::new();
    let mut next = Instant::now();
    loop {
        let begin = Instant::now();
        let answer = connect(address).and_then(|stream| http_get(stream, host, "/version"));
        sent += 1;
        match answer {
            Ok(answer) if answer.starts_with("HTTP/1.") && answer.contains(" 200 ") => {}
            other => lost.push(format!("{address} after {:?}: {other:?}", begin.elapsed())),
        }
        // After a pause, requests are made up for, but not all at once.
        next = (next + pause).max(Instant::now() - Duration::from_secs(1));
        let left = next.saturating_duration_since(Instant::now());
        if stopped.recv_timeout(left) == Err(RecvTimeoutError::Disconnected) {
            return (sent, lost);
        }
    }
}

/// True if the agent's own proxy is the only one that serves for it: that of the agent before has ended.
fn has_taken_over(agent: &Daemon) -> bool {
    let directory = agent.data_dir().display().to_string();
    let own = format!("PPid:\t{}\n", agent.pid());
    let processes = read_dir("/proc").expect("the kernel's table").flatten();
    let proxies = processes.filter(|process| {
        let line = read(process.path().join("cmdline")).unwrap_or_default();
        let line = String::from_utf8_lossy(&line);
        line.contains("\0ingress\0") && line.contains(&directory)
    });
    let parents = proxies.map(|proxy| read_to_string(proxy.path().join("status")).unwrap_or_default());
    let parents: Vec<String> = parents.collect();
    parents.len() == 1 && parents[0].contains(&own)
}

fn deploy_web(site: &LanCluster, replicas: u32, image: &str) {
    let script = serde_json::Value::from(SERVE);
    let container = format!(
        "{{name: main, image: '{image}', imagePullPolicy: Never, command: [/bin/sh, -c, {script}], \
         readinessProbe: {{httpGet: {{path: /ready, port: 8080}}, periodSeconds: 1}}}}"
    );
    site.cluster.apply(&skep_tests::manifest::deployment(
        "web",
        replicas,
        &container,
        "strategy: {rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}",
    ));
    site.cluster
        .ok(&["rollout", "status", "deployment/web", "--timeout=120s"]);
}

#[test]
fn no_request_is_lost_while_pods_nodes_and_agents_come_and_go() {
    let mut site = LanCluster::start(2, 1, &[], &["--pod-network", "skep"]);
    deploy_web(&site, 3, WEB_V1);
    let routes = ROUTES.replace("tls: [{hosts: [safe.test], secretName: safe}]", "");
    site.cluster.apply(&routes);
    let service = site.cluster.object("service/web");
    let service = service["spec"]["clusterIP"]
        .as_str()
        .expect("an address")
        .to_owned();
    let address = |text: &str| SocketAddr::new(text.parse().expect("an address"), 80);
    let from = site.lan.namespace();
    let first = address(&site.machines[0].address());
    let second = address(&site.machines[1].address());
    for proxy in [first, second] {
        eventually(&format!("{proxy} serves"), SOON, || {
            let answer = inside(&from, || {
                connect(proxy).and_then(|stream| http_get(stream, "shop.test", "/version"))
            });
            answer.is_ok_and(|answer| answer.contains(" 200 ")).then_some(())
        });
    }
    let machine = format!(
        "/run/netns/{}",
        site.machines[0].engine.namespace().expect("its own")
    );
    let loads = [
        (
            "the Service",
            LoadClients::start(&machine, address(&service), "web", 250),
        ),
        (
            "the first node",
            LoadClients::start(&from, first, "shop.test", 125),
        ),
        (
            "the second node",
            LoadClients::start(&from, second, "shop.test", 125),
        ),
    ];
    deploy_web(&site, 3, WEB_V2);
    deploy_web(&site, 2, WEB_V2);
    let node = site.cluster.agents[1].name.clone();
    site.cluster.ok(&["drain", &node, "--timeout=120s"]);
    for index in 0..2 {
        site.cluster.agents[index].stop();
        let LanCluster {
            cluster, machines, ..
        } = &mut site;
        cluster.start_agent(index, &machines[index]);
        cluster.wait_for_node(index, "True");
        eventually("the new agent's proxy has taken over", SOON, || {
            has_taken_over(&cluster.agents[index]).then_some(())
        });
    }
    for (whom, loads) in loads {
        let (sent, lost) = loads.end();
        assert!(
            lost.is_empty(),
            "{whom}: {} of {sent} lost: {lost:#?}",
            lost.len()
        );
        assert!(sent > 500, "{whom} got only {sent} requests");
    }
}
