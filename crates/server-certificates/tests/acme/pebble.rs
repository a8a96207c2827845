//! Pebble, Let's Encrypt's ACME server for tests.

use std::{fs, net::TcpStream, process::Command};

use serde_json::json;
use skep_api::{CertificateSpec, PrivateKeyAlgorithm, PrivateKeyEncoding};
use skep_server_certificates::{PrivateKey, acme::Server, self_signed};
use tempfile::TempDir;

use crate::process::{Process, eventually, free_port};

/// The key of the external account `shop`, and the same in base64url.
pub(crate) const EXTERNAL_KEY: (&[u8], &str) = (
    b"000000000000000000000000000000000",
    "MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAw",
);

pub(crate) struct Pebble {
    pub(crate) server: Server,
    pub(crate) port: u16,
    _process: Process,
    _directory: TempDir,
}

impl Pebble {
    /// Pebble resolves names at `dns_port` of loopback.
    pub(crate) async fn start(port: u16, dns_port: u16, needs_binding: bool) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let file = |name: &str, text: &str| {
            let path = directory.path().join(name);
            fs::write(&path, text).unwrap();
            path
        };
        let (chain, key) = tls_pair();
        let config = json!({ "pebble": {
            "listenAddress": format!("127.0.0.1:{port}"),
            "certificate": file("tls.crt", &chain),
            "privateKey": file("tls.key", &key),
            "httpPort": free_port(),
            "externalAccountBindingRequired": needs_binding,
            "externalAccountMACKeys": { "shop": EXTERNAL_KEY.1 },
        } });
        let mut command = Command::new("pebble");
        command
            .arg("-config")
            .arg(file("config.json", &config.to_string()));
        command.args(["-dnsserver", &format!("127.0.0.1:{dns_port}")]);
        command.envs([
            ("PEBBLE_VA_NOSLEEP", "1"),
            ("PEBBLE_WFE_NONCEREJECT", "0"),
            ("PEBBLE_AUTHZREUSE", "0"),
        ]);
        let process = Process::start(&mut command, directory.path().join("log"));
        eventually("pebble has started", || process.log().contains("Listening on")).await;
        eventually("pebble listens", || {
            TcpStream::connect(("127.0.0.1", port)).is_ok()
        })
        .await;
        let server = Server {
            directory: format!("https://127.0.0.1:{port}/dir"),
            roots: None,
            skip_tls_verify: true,
            profile: String::new(),
        };
        Self {
            server,
            port,
            _process: process,
            _directory: directory,
        }
    }
}

/// A self-signed certificate and its key, in PEM.
pub(crate) fn tls_pair() -> (String, String) {
    let key = PrivateKey::generate(PrivateKeyAlgorithm::ECDSA, 256).unwrap();
    let spec = CertificateSpec {
        common_name: "acme".to_owned(),
        ..CertificateSpec::default()
    };
    let issued = self_signed(&spec, &key, skep_test_kit::start()).unwrap();
    (issued.chain, key.pem(PrivateKeyEncoding::PKCS8))
}
