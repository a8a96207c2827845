//! TCP checks.

use std::net::{IpAddr, SocketAddr};

use skep_api::TcpSocketAction;
use tokio::net::{TcpStream, lookup_host};

use super::Target;

pub(super) async fn connect(target: &Target, action: &TcpSocketAction) -> Result<(), String> {
    let port = target.port(&action.port)?;
    open(target, &target.host(&action.host), port).await.map(drop)
}

/// Connects; the error names the address. The addresses that were checked are dialled: a name may resolve differently next time.
pub(super) async fn open(target: &Target, host: &str, port: u16) -> Result<TcpStream, String> {
    let may_be_loopback = target.may_use_loopback(host);
    let failed = |why: &str| format!("dial tcp {host}:{port}: {why}");
    let addresses = lookup_host((host.trim_matches(['[', ']']), port)).await;
    let addresses: Vec<SocketAddr> = addresses.map_err(|error| failed(&words(&error)))?.collect();
    if !may_be_loopback && addresses.iter().any(|address| is_loopback(address.ip())) {
        return Err(failed(
            "this is the node's loopback, which only pods with hostNetwork may call: leave `host` out to call the pod",
        ));
    }
    TcpStream::connect(&*addresses)
        .await
        .map_err(|error| failed(&words(&error)))
}

/// Linux connects the unspecified address to loopback.
fn is_loopback(address: IpAddr) -> bool {
    let address = address.to_canonical();
    address.is_loopback() || address.is_unspecified()
}

/// The system's error message without its number.
fn words(error: &std::io::Error) -> String {
    match error.kind() {
        std::io::ErrorKind::ConnectionRefused => "connect: connection refused".to_owned(),
        _ => error.to_string(),
    }
}
