//! `skep server`: runs this machine as a server of a cluster, and administers it locally.

mod leave;
mod lock;
mod recover;
pub(crate) mod run;
mod status;
mod unlock;

use std::{net::SocketAddr, path::PathBuf, process::ExitCode};

use clap::{Args, Subcommand};
use skep_client::Context;
use skep_pki::tpm::Scope;

use crate::{
    args::{
        access::AccessArgs, address::server_address, history::HistoryArgs, network::NetworkArgs,
        policy::PolicyArgs, recovery::RecoveryArgs,
    },
    daemon::{self, DaemonArgs},
};

/// The default data directory of a server.
pub(crate) const DATA_DIR: &str = "/var/lib/skep";

/// Exists in the data directory of a machine that is a server, or was about to become one.
const MEMBER_FILE: &str = "member.json";

/// Arguments of `skep server`.
#[derive(Args, Clone, Debug)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Examples:
  skep server --init --advertise 10.0.0.1  create a cluster with its first server
  skep token create --role server          (there) create a token for further servers
  skep server --join 10.0.0.1:7443 --token-file /run/skep-token --advertise 10.0.0.2
  skep server                              restart a server that is a member already
  skep server leave                        remove this machine's server from its cluster
  skep server lock                         require a passphrase at each start
  skep server unlock                       enter the passphrase

A server that is a member already ignores --init and the token, so the same command line works for every start.
--init writes the administrator's config to the file that --config or SKEP_CONFIG names, else to ~/.skep/config."
)]
pub(crate) struct ServerArgs {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    run: RunArgs,
}

#[derive(Clone, Debug, Subcommand)]
enum Action {
    /// Remove this machine's server from its cluster, and stop it; usually, use `skep member remove`
    Leave(HereArgs),
    /// Make this machine's server the only one of its cluster, if the majority is permanently lost
    Recover(recover::RecoverArgs),
    /// Set, change or remove the passphrase of this server's encryption key, or rotate the key
    Lock(lock::LockArgs),
    /// Unlock this machine's server with its passphrase
    Unlock(unlock::UnlockArgs),
    /// Show whether this machine's server runs, or waits for its passphrase
    Status(HereArgs),
}

/// Selects a server on this machine.
#[derive(Args, Clone, Debug)]
struct HereArgs {
    /// Data directory of the server
    #[arg(long, value_name = "DIR", default_value = DATA_DIR)]
    data_dir: PathBuf,
}

#[derive(Args, Clone, Debug)]
struct RunArgs {
    /// Create a new cluster
    #[arg(long, conflicts_with = "join")]
    init: bool,
    /// Join the cluster of these servers, HOST:PORT; a member searches for the others there if they have moved
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', value_parser = server_address)]
    join: Vec<String>,
    /// Join token; other users of this machine can read it in the process list
    #[arg(long, env = "SKEP_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// File with the join token
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Data directory
    #[arg(long, value_name = "DIR", default_value = DATA_DIR)]
    data_dir: PathBuf,
    #[command(flatten)]
    daemon: DaemonArgs,
    /// Address to listen on
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:7443")]
    listen: SocketAddr,
    /// Address for other machines, HOST or HOST:PORT [default: the host name]
    #[arg(long, value_name = "ADDRESS")]
    advertise: Option<String>,
    /// Name of this server in the cluster [default: the host name]
    #[arg(long)]
    name: Option<String>,
    /// Stay a learner (without a vote) until promoted
    #[arg(long)]
    learner: bool,
    /// Vote, but hand the lead on, and serve no agents: the third server of two machines
    #[arg(long, conflicts_with_all = ["init", "learner"])]
    witness: bool,
    /// How the network is set up; the same for all servers.
    #[command(flatten)]
    network: NetworkArgs,
    /// Scheduling and rebalancing; the same for all servers.
    #[command(flatten)]
    policy: PolicyArgs,
    #[command(flatten)]
    access: AccessArgs,
    #[command(flatten)]
    history: HistoryArgs,
    #[command(flatten)]
    recovery: RecoveryArgs,
    /// What to log: error, warn, info, debug, trace, or directives such as info,skep_server=debug
    #[arg(
        long,
        value_name = "LEVEL",
        default_value = "info",
        env = "SKEP_LOG",
        hide_env_values = true
    )]
    log_level: String,
}

/// Runs the server, or a subcommand.
///
/// # Errors
/// If the server cannot be started or fails, or the subcommand fails.
pub(crate) async fn run(mut args: ServerArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        None => {
            args.run
                .daemon
                .prepare(&args.run.data_dir, ctx.config_path())
                .await;
            args.run.daemon.unseal(&args.run.data_dir, Scope::Server)?;
            let has_joined = args.run.data_dir.join(MEMBER_FILE).exists();
            if let Some(file) = &args.run.token_file {
                args.run.token = daemon::read_token(file, has_joined)?;
            }
            anyhow::ensure!(
                has_joined || args.run.join.is_empty() || args.run.token.is_some(),
                "--join needs --token or --token-file: `skep token create --role server` on a server makes one"
            );
            run::run(&args.run, ctx.config_path()).await
        }
        Some(Action::Leave(here)) => leave::run(&here).await,
        Some(Action::Recover(recover)) => recover::run(&recover).await,
        Some(Action::Lock(lock)) => lock::run(lock).await,
        Some(Action::Unlock(unlock)) => unlock::run(&unlock).await,
        Some(Action::Status(here)) => status::run(&here).await,
    }
}

impl ServerArgs {
    /// True if the command runs the server itself.
    pub(crate) fn is_daemon(&self) -> bool {
        self.action.is_none()
    }
}
