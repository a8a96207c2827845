//! `skep netd`: names, mutual TLS and announced addresses, as a process that outlives the agent.

use std::{
    os::{fd::AsFd, unix::net::UnixStream},
    path::PathBuf,
    process::ExitCode,
};

use anyhow::Context;
use clap::Args;
use nix::sys::prctl;
use tokio::signal::unix::{SignalKind, signal};

use crate::{daemon, up::logging};

/// `skep netd --socket PATH`, with the agent's socket as standard input.
#[derive(Args, Debug)]
pub(crate) struct NetdArgs {
    /// Take over from the process that has this Unix socket in the agent's directory, and pass on to the next one by it
    #[arg(long, value_name = "PATH")]
    socket: PathBuf,
}

/// Serves until SIGTERM comes, or nothing is left to serve.
///
/// # Errors
/// If the process cannot get what it needs.
pub(crate) async fn run(args: NetdArgs) -> anyhow::Result<ExitCode> {
    // With -v, there is a log already.
    drop(logging::start("warn"));
    daemon::raise_files();
    // This process holds private keys.
    prctl::set_dumpable(false)?;
    let agent = UnixStream::from(std::io::stdin().as_fd().try_clone_to_owned()?);
    agent
        .peer_addr()
        .context("standard input is not an agent's socket: agents start this command themselves")?;
    let directory = args.socket.parent().context("--socket has no directory")?;
    let mut terminated = signal(SignalKind::terminate())?;
    tokio::select! {
        served = skep_net_daemon::run(directory.to_owned(), agent.try_into()?) => served?,
        _ = terminated.recv() => {}
    }
    Ok(ExitCode::SUCCESS)
}
