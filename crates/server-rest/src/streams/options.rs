//! The query parameters of exec, attach and port-forward.

use std::num::NonZeroU16;

use tonic::Status;

use crate::query::Query;

/// Each takes two channels, and base64 protocols write a channel as one ASCII character.
const PORTS_MAX: usize = 32;

/// The standard streams that a client asks for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stdio {
    pub(super) stdin: bool,
    pub(super) stdout: bool,
    /// Never with `tty`: a terminal has one output.
    pub(super) stderr: bool,
    pub(super) tty: bool,
}

impl Stdio {
    pub(super) fn parse(query: &Query) -> Result<Self, Status> {
        let [stdin, stdout, stderr, tty] = ["stdin", "stdout", "stderr", "tty"].map(|name| query.flag(name));
        if !(stdin || stdout || stderr) {
            return Err(Status::invalid_argument(
                "no stream is requested: set stdin, stdout or stderr to true",
            ));
        }
        Ok(Self {
            stdin,
            stdout,
            stderr: stderr && !tty,
            tty,
        })
    }
}

/// The ports of a port-forward over WebSocket channels.
pub(super) fn ports(query: &Query) -> Result<Vec<u16>, Status> {
    let ports = query.all("ports").flat_map(|list| list.split(','));
    let ports: Vec<u16> = ports.map(port).collect::<Result<_, _>>()?;
    if !(1..=PORTS_MAX).contains(&ports.len()) {
        return Err(Status::invalid_argument(format!(
            "ports: name 1 to {PORTS_MAX} ports, such as ports=80,443"
        )));
    }
    Ok(ports)
}

pub(super) fn port(text: &str) -> Result<u16, Status> {
    let port = text.parse().map(NonZeroU16::get);
    port.map_err(|_| Status::invalid_argument(format!("port: {text:?} is not a number from 1 to 65535")))
}
