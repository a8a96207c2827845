//! This program as a client of its own server, in a child process: for pulls, and for the dashboard's operations.

mod program;

use std::{
    convert::Infallible,
    env,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::process::geteuid;
use skep_pki::Stream;
use skep_sys::child;
use skep_upgrade::Finding;
use tokio::{net::TcpListener, process::Command, sync::mpsc};

/// Takes connections that the API serves with TLS.
pub(crate) type Connections = mpsc::Sender<(Stream, SocketAddr)>;

/// The user and group `nobody`.
pub(crate) const NOBODY: u32 = 65534;

/// The server's environment variables that the child process inherits.
const VARIABLES: [&str; 10] = [
    "PATH",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "TMPDIR",
    "HTTPS_PROXY",
    "https_proxy",
    "HTTP_PROXY",
    "http_proxy",
    "NO_PROXY",
    "no_proxy",
];

/// A port of the API for one process. The server's own addresses may be a socket for root alone.
pub(crate) struct Loopback {
    listener: TcpListener,
    pub url: String,
}

/// `skep app SUBCOMMAND`, without the server's environment.
pub(crate) fn command(subcommand: &'static str, home: &Path) -> Command {
    let mut command = Command::new(program::path());
    command.arg0("skep");
    command.args(["app", subcommand]).env_clear().current_dir("/");
    command.envs(
        VARIABLES
            .into_iter()
            .filter_map(|name| Some((name, env::var_os(name)?))),
    );
    command.env("HOME", home);
    command
}

/// The parent of the processes' directories. `/tmp` is often in memory, and bundles are large.
pub(crate) fn scratch_root() -> PathBuf {
    env::var_os("TMPDIR").map_or_else(|| PathBuf::from("/var/tmp"), PathBuf::from)
}

/// The finding of a probe whose process has failed: the program is the cause if the machine lets another one do the same.
pub(crate) async fn diagnose(why: String) -> Finding {
    let mut command = Command::new("test");
    command.arg("-w").arg(scratch_root());
    if geteuid().is_root() {
        command.uid(NOBODY).gid(NOBODY);
    }
    match child::run(&mut command, child::Options::default()).await {
        Ok(output) if output.status.success() => Finding::Broken(why),
        _ => Finding::Unavailable(why),
    }
}

impl Loopback {
    pub(crate) async fn bind() -> Result<Self, String> {
        let no_port = |error| format!("cannot listen on 127.0.0.1: {error}");
        let listener = TcpListener::bind("127.0.0.1:0").await.map_err(no_port)?;
        let url = format!("https://{}", listener.local_addr().map_err(no_port)?);
        Ok(Self { listener, url })
    }

    pub(crate) async fn forward(self, connections: &Connections) -> Infallible {
        loop {
            match self.listener.accept().await {
                Ok((stream, peer)) => {
                    stream.set_nodelay(true).ok();
                    connections.send((Stream::Tcp(stream), peer)).await.ok();
                }
                // Out of file descriptors.
                Err(_) => tokio::time::sleep(Duration::from_secs(1)).await,
            }
        }
    }
}
