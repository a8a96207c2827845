//! The table of docs/security/overview.md: what credentials, a disk or the network give to somebody who should not have them.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::{Arc, Mutex},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use expect_test::expect;
use prost::Message as _;
use prost_types::FileDescriptorSet;
use skep_proto::FILE_DESCRIPTOR_SET;
use skep_tests::{Loopback, eventually, rest::Rest, words};
use tokio::{
    io,
    net::{TcpListener, TcpStream},
    runtime::Runtime,
};
use tokio_util::io::{InspectReader, InspectWriter};

use super::{
    SOON, Site, decision,
    table::{node_credentials, pod_token, rows, shop},
};

/// The value of the Secret in [`shop`].
const SECRET: &str = "confidential";
const READ_SECRET: &str = "get secret password -n shop -o jsonpath={.data.key}";

/// Columns: a node's certificate; a pod's token that may get pods; `view` in `shop`; `admin` in all namespaces.
const ATTEMPTS: &str = "
no  no  no  yes | run other --image web:1 --dry-run=server
no  no  no  no  | label namespace shop pod-security.kubernetes.io/enforce=privileged
no  no  no  no  | delete imagepolicy release
no  no  no  no  | image rm web:1
no  no  no  no  | image pin web:1
no  no  no  no  | image prune
no  no  no  yes | image settings --offline=true
no  no  no  no  | ca rotate
no  no  yes yes | audit -n shop";

/// Kinds of `skep.io` whose author decides what runs, or reaches the servers' own files.
const FOR_ADMINISTRATORS: &str =
    "AlertPolicy HostDevice Image ImagePolicy PodSecurityConfiguration ScanReport SecretSource Upgrade";

fn node_config(site: &Site) -> PathBuf {
    let node = node_credentials(site);
    site.with_certificate("node", &node.certificate_pem(), &node.key().pem())
}

#[test]
fn stolen_credentials_lift_no_policy_and_can_be_revoked() {
    let site = shop();
    let callers = [
        node_config(&site),
        pod_token(&site),
        site.user("reader", "--role view"),
        site.user("operator", "--role admin -A"),
    ];
    let verdicts = |line: &str| {
        callers
            .each_ref()
            .map(|config| decision(&site.skep(config, line)))
    };
    for (expected, line) in rows(ATTEMPTS) {
        assert_eq!(expected, verdicts(line), "{line}");
    }
    let manifest = site.0.path("object.yaml");
    for kind in words(FOR_ADMINISTRATORS) {
        fs::write(
            &manifest,
            format!("{{apiVersion: skep.io/v1, kind: {kind}, metadata: {{name: mine}}}}"),
        )
        .unwrap();
        assert_eq!(
            verdicts(&format!("create -f {}", manifest.display())),
            ["no"; 4],
            "{kind}"
        );
    }

    for line in [
        "node remove worker",
        "delete pod web -n shop",
        "user remove reader",
    ] {
        site.ok(line);
    }
    eventually("only the operator is still let in", SOON, || {
        let accepted = callers
            .each_ref()
            .map(|config| site.skep(config, "auth whoami").code == 0);
        (accepted == [false, false, false, true]).then_some(())
    });
}

/// A new method that forgets to authorize appears in these lists. `Configure` without changes only reads.
#[test]
fn few_methods_answer_an_empty_request_of_a_node_or_a_reader() {
    let site = shop();
    let answering = |config: &Path| {
        Runtime::new()
            .unwrap()
            .block_on(answering_methods(config, &site.0.addresses[0]))
    };
    let node = answering(&node_config(&site));
    let reader = answering(&site.user("reader", "--role view"));
    expect![[r#"
        node: Cluster/ApiResources Cluster/Info Images/Configure Images/List Images/Survey Join/Clock SealingKeys/Current
        reader: Cluster/ApiResources Cluster/Info Join/Clock SealingKeys/Current"#]].assert_eq(&format!("node: {node}\nreader: {reader}"));
}

async fn answering_methods(config: &Path, address: &str) -> String {
    let client = Rest::new(config, address);
    let mut answering = Vec::new();
    let files = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).unwrap().file;
    for service in files.iter().flat_map(|file| &file.service) {
        for method in &service.method {
            let name = format!("{}/{}", service.name(), method.name());
            let empty_message = Bytes::from_static(&[0; 5]);
            let answer = client
                .send(
                    "POST",
                    &format!("/skep.v1.{name}"),
                    "application/grpc",
                    empty_message,
                )
                .await
                .unwrap();
            // An error has no body, and a stream that stays open was accepted.
            let body = tokio::time::timeout(SOON, answer.bytes()).await;
            answering.extend((!body.is_ok_and(|body| body.unwrap_or_default().is_empty())).then_some(name));
        }
    }
    answering.sort();
    answering.join(" ")
}

#[test]
fn a_servers_disk_opens_by_itself_unless_it_has_a_passphrase() {
    let mut site = shop();
    let directory = site.0.servers[0].data_dir();
    let passphrase = site.0.path("passphrase");
    site.0.servers[0].kill();
    let found = Command::new("grep")
        .args([
            "-rlF",
            "-e",
            SECRET,
            "-e",
            &STANDARD.encode(SECRET),
            "-e",
            "PRIVATE KEY",
        ])
        .arg(&directory)
        .output()
        .unwrap();
    assert_eq!(found.status.code(), Some(1), "{found:?}");

    // The local socket needs no credentials.
    let read = format!("--server unix://{}/skep.sock {READ_SECRET}", directory.display());
    site.0.start_server(0, &Loopback);
    eventually("the directory alone gives the Secret", SOON, || {
        (site.0.skep(&words(&read)).stdout == STANDARD.encode(SECRET)).then_some(())
    });

    let server = |action: &str| {
        format!(
            "server {action} --data-dir {} --passphrase-file {}",
            directory.display(),
            passphrase.display()
        )
    };
    fs::write(&passphrase, "the right passphrase").unwrap();
    site.ok(&server("lock"));
    site.0.servers[0].kill();
    site.0.start_server(0, &Loopback);
    fs::write(&passphrase, "another passphrase").unwrap();
    eventually("a guess is refused", SOON, || {
        site.0
            .skep(&words(&server("unlock")))
            .stderr
            .contains("not fit")
            .then_some(())
    });
    let refused = site.0.skep(&words(&read));
    assert!(
        refused.code != 0 && refused.stderr.contains("locked"),
        "{refused:?}"
    );
}

#[test]
fn the_network_shows_no_secret_and_cannot_pose_as_a_server() {
    let site = shop();
    let runtime = Runtime::new().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let tap = listener.local_addr().unwrap().to_string();
    let seen = Arc::default();
    runtime.spawn(relay(listener, site.0.addresses[0].clone(), Arc::clone(&seen)));
    let token = site.0.token("agent");
    let join = |address: &String| {
        let wire = skep_pki::Wire::default();
        let key = skep_pki::KeyPairFile::generate();
        runtime.block_on(skep_pki::join(
            &wire,
            std::slice::from_ref(address),
            &token.parse().unwrap(),
            &key,
            "worker",
            "",
        ))
    };
    let read = |address: &str| {
        let config = fs::read_to_string(site.0.config())
            .unwrap()
            .replace(&site.0.addresses[0], address);
        fs::write(site.0.path("redirected"), config).unwrap();
        site.skep(&site.0.path("redirected"), READ_SECRET)
    };
    skep_pki::install_crypto();

    let impostor = Site::start(&[]);
    assert!(join(&impostor.0.addresses[0]).is_err());
    let refused = read(&impostor.0.addresses[0]);
    assert!(
        refused.code != 0 && refused.stderr.contains("certificate"),
        "{refused:?}"
    );

    join(&tap).unwrap();
    assert_eq!(read(&tap).stdout, STANDARD.encode(SECRET));
    let seen = String::from_utf8_lossy(&seen.lock().unwrap()).into_owned();
    assert!(seen.len() > 4096, "the traffic has passed the relay");
    for text in [
        &STANDARD.encode(SECRET),
        &token[token.len() - 16..],
        "password",
        "worker",
    ] {
        assert!(!seen.contains(text), "{text}");
    }
}

/// Forwards connections to the server, and records both directions.
async fn relay(listener: TcpListener, server: String, seen: Arc<Mutex<Vec<u8>>>) {
    while let Ok((client, _)) = listener.accept().await {
        let mut server = TcpStream::connect(&server).await.unwrap();
        let seen = Arc::clone(&seen);
        let record = move |bytes: &[u8]| seen.lock().unwrap().extend_from_slice(bytes);
        let mut client = InspectWriter::new(InspectReader::new(client, record.clone()), record);
        tokio::spawn(async move { io::copy_bidirectional(&mut client, &mut server).await });
    }
}
