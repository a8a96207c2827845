//! `skep ingress`: the proxy for Ingresses, as a process of its own.

use std::{net::SocketAddr, path::PathBuf, process::ExitCode};

use clap::Args;
use nix::sys::prctl;
use skep_net_ingress::Options;
use tokio::signal::unix::{SignalKind, signal};

use crate::{daemon, up::logging};

/// `skep ingress [--http ADDRESS] [--https ADDRESS] [--socket PATH] [--access-log FILE]`.
#[derive(Args, Debug)]
pub(crate) struct IngressArgs {
    /// Where to serve plain HTTP
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:80")]
    http: SocketAddr,
    /// Where to serve TLS
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:443")]
    https: SocketAddr,
    /// For 0.0.0.0, also listen on all IPv6 addresses
    #[arg(long)]
    ipv6: bool,
    /// Take over from the proxy that has this Unix socket, and pass on to the next one by it
    #[arg(long, value_name = "PATH")]
    socket: Option<PathBuf>,
    /// The file for lines about requests, where annotations enable them; without it, they go to standard output
    #[arg(long, value_name = "FILE")]
    access_log: Option<PathBuf>,
    /// Threads that serve connections [default: one for each processor]
    #[arg(long, value_name = "COUNT")]
    threads: Option<usize>,
}

/// Serves until SIGTERM or SIGINT comes, or another proxy takes over.
///
/// # Errors
/// Where the process cannot get what it needs.
pub(crate) async fn run(args: IngressArgs) -> anyhow::Result<ExitCode> {
    // With -v, there is a log already.
    drop(logging::start("warn"));
    daemon::raise_files();
    // This process holds private keys.
    prctl::set_dumpable(false)?;
    let mut terminated = signal(SignalKind::terminate())?;
    let mut interrupted = signal(SignalKind::interrupt())?;
    let end = async move {
        tokio::select! {
            _ = terminated.recv() => {}
            _ = interrupted.recv() => {}
        }
    };
    let threads = args
        .threads
        .or_else(|| std::thread::available_parallelism().ok().map(Into::into))
        .unwrap_or(1);
    let options = Options {
        http: args.http,
        https: args.https,
        ipv6: args.ipv6,
        socket: args.socket,
        access_log: args.access_log,
        threads,
    };
    skep_net_ingress::run(options, tokio::io::stdin(), std::io::stdout(), end).await?;
    Ok(ExitCode::SUCCESS)
}
