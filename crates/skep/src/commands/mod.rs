//! The commands that need a daemon's code or flags, or the whole command line. All others are in `skep_cli`.

pub(crate) mod agent;
pub(crate) mod backup;
pub(crate) mod completion;
pub(crate) mod ingress;
pub(crate) mod install;
pub(crate) mod invite;
pub(crate) mod netd;
pub(crate) mod reset;
pub(crate) mod server;
pub(crate) mod snapshot;
pub(crate) mod up;

use std::process::ExitCode;

use clap::Subcommand;
use skep_cli::ClientCommand;
use skep_client::Context;

/// Every command; the first line of each is its help text.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    Client(ClientCommand),
    /// Show this node's state and pods, or run only a node; usually, use `up`
    Agent(Box<agent::AgentArgs>),
    /// List, make and restore the backups of a BackupSchedule
    Backup(Box<backup::BackupArgs>),
    /// Print the completion script for a shell
    Completion(Box<completion::CompletionArgs>),
    /// Serve Ingresses; the agent starts it
    #[command(hide = true)]
    Ingress(Box<ingress::IngressArgs>),
    /// Serve names, mutual TLS and announced addresses; the agent starts it
    #[command(hide = true)]
    Netd(Box<netd::NetdArgs>),
    /// Run `up`, `server` or `agent` as a systemd service
    Install(Box<install::InstallArgs>),
    /// Print the line that lets another machine join
    Invite(Box<invite::InviteArgs>),
    /// Remove skep from this machine
    Reset(Box<reset::ResetArgs>),
    /// Recover or lock this machine's server, or run only a server; usually, use `up`
    Server(Box<server::ServerArgs>),
    /// Save, inspect and restore the cluster's state; for regular backups, use `backup`
    Snapshot(Box<snapshot::SnapshotArgs>),
    /// Run a cluster on this machine, or join one
    Up(Box<crate::up::args::UpArgs>),
}

impl Command {
    /// True for commands that run a server or agent.
    pub(crate) fn is_daemon(&self) -> bool {
        match self {
            Self::Up(_) => true,
            Self::Server(args) => args.is_daemon(),
            Self::Agent(args) => args.is_daemon(),
            _ => false,
        }
    }
}

/// Runs the command.
///
/// # Errors
/// The error that ended it; `exit_code` prints it.
pub(crate) async fn run(command: Command, ctx: &Context) -> anyhow::Result<ExitCode> {
    match command {
        Command::Client(command) => command.run(ctx).await,
        Command::Agent(args) => agent::run(*args, ctx).await,
        Command::Backup(args) => backup::run(*args, ctx).await,
        Command::Completion(args) => completion::run(*args, ctx).await,
        Command::Ingress(args) => ingress::run(*args).await,
        Command::Netd(args) => netd::run(*args).await,
        Command::Install(args) => install::run(&args).await,
        Command::Invite(args) => invite::run(*args, ctx).await,
        Command::Reset(args) => reset::run(*args, ctx).await,
        Command::Server(args) => server::run(*args, ctx).await,
        Command::Snapshot(args) => snapshot::run(*args, ctx).await,
        Command::Up(args) => up::run(*args, ctx).await,
    }
}
