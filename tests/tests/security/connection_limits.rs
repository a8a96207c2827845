//! Limits on unauthenticated and concurrent connections. Servers and clients are the test's own, on loopback.

use std::{path::Path, process::Command, sync::Arc, time::Duration};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use skep_pki::{Connection, Connector, KeyPairFile, Tls, Token, Wire, pinned_client_config};
use skep_tests::{ControlPlane, Host, eventually};
use tokio::{io::AsyncReadExt, runtime::Runtime};

const SOON: Duration = Duration::from_secs(60);

/// This machine with these limits on open files: the soft limit, and `hard`.
struct FileLimits {
    soft: u32,
    hard: u32,
}

impl Host for FileLimits {
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new("sh");
        let limited = format!(
            "ulimit -Sn {} && ulimit -Hn {} && exec \"$@\"",
            self.soft, self.hard
        );
        command.args(["-c", &limited, "sh"]).arg(program);
        command
    }

    fn address(&self) -> String {
        "127.0.0.1".to_owned()
    }
}

fn server(files: &FileLimits) -> (ControlPlane, Token) {
    skep_pki::install_crypto();
    // The clients are in this process.
    let (_, most) = getrlimit(Resource::RLIMIT_NOFILE).expect("a limit");
    setrlimit(Resource::RLIMIT_NOFILE, most, most).expect("up to the hard limit");
    let mut cluster = ControlPlane::new();
    cluster.add_server(files, &[]);
    let token = cluster.token("agent").parse().expect("a token");
    (cluster, token)
}

/// Writes more than one log file holds.
fn write_much(cluster: &ControlPlane) {
    let much = cluster.path("much");
    std::fs::write(&much, "a".repeat(900_000)).expect("a file");
    for number in 0..6 {
        let from = format!("--from-file=value={}", much.display());
        cluster.ok(&["create", "configmap", &format!("much-{number}"), &from]);
    }
}

#[test]
fn anonymous_connections_take_no_file_descriptors_from_the_log() {
    let files = FileLimits { soft: 256, hard: 256 };
    let (mut cluster, token) = server(&files);
    let address = cluster.addresses[0].clone();
    let runtime = Runtime::new().expect("a runtime");
    // Some clients never send anything, others send no certificate.
    let silent: Vec<_> = (0..150)
        .map(|_| std::net::TcpStream::connect(&address).expect("it listens"))
        .collect();
    let connector = Connector::new(pinned_client_config(token.ca()));
    let mut anonymous: Vec<Connection> = Vec::new();
    for _ in 0..300 {
        // A connection may be refused.
        anonymous.extend(runtime.block_on(connector.connect(&address)).ok());
    }
    write_much(&cluster);
    assert!(cluster.servers[0].is_running(), "{}", cluster.logs());
    let first = &mut anonymous[0];
    let ended = async { tokio::time::timeout(SOON, first.read_to_end(&mut Vec::new())).await };
    let ended = runtime.block_on(ended);
    assert!(ended.is_ok(), "the first anonymous connection is still open");
    drop((silent, anonymous));
}

#[test]
fn a_thousand_agents_talk_to_one_server() {
    const AGENTS: usize = 1100;
    let files = FileLimits {
        soft: 1024,
        hard: 4096,
    };
    let (mut cluster, token) = server(&files);
    let address = cluster.addresses[0].clone();
    let runtime = Runtime::new().expect("a runtime");
    let joined = runtime.block_on(skep_pki::join(
        &Wire::default(),
        std::slice::from_ref(&address),
        &token,
        &KeyPairFile::generate(),
        "a",
        "",
    ));
    let tls = Tls::new(joined.expect("it is let in").credentials).expect("credentials");
    let connector = Arc::new(Connector::new(tls.client_config()));
    let connections = runtime.block_on(async {
        let mut connections: Vec<Connection> = Vec::new();
        while connections.len() < AGENTS {
            let some = (0..50).map(|_| connector.connect(&address));
            let some = futures::future::join_all(some).await;
            connections.extend(some.into_iter().map(|connected| connected.expect("it is let in")));
        }
        connections
    });
    write_much(&cluster);
    assert!(cluster.servers[0].is_running(), "{}", cluster.logs());
    eventually("an administrator is let in as well", SOON, || {
        let listed = cluster.skep(&["member", "list"]);
        listed.stdout.contains("Ready").then_some(())
    });
    drop(connections);
}
