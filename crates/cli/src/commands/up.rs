//! `skep up`: runs server and agent in one process, as a single-machine cluster.

use std::{net::SocketAddr, path::PathBuf, process::ExitCode};

use clap::Args;
use skep_client::Context;

use crate::{
    access_args::AccessArgs, daemon::DaemonArgs, history_args::HistoryArgs, network_args::NetworkArgs,
    node_args::NodeArgs, policy_args::PolicyArgs, recovery_args::RecoveryArgs, up,
};

/// Arguments of `skep up`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  sudo skep up
  skep up --data-dir ./data --listen none --config ./data/config
  sudo skep up --pool general --zone a --device example.com/serial=/dev/ttyS0,/dev/ttyS1

The client's config is written to the file that --config or SKEP_CONFIG names, else to ~/.skep/config.
Ctrl-C stops skep; containers keep running, and the next `skep up` adopts them.

To remove everything, stop skep and run `skep reset`.")]
pub(crate) struct UpArgs {
    /// Data folder
    #[arg(long, value_name = "FOLDER", default_value = "/var/lib/skep")]
    pub(crate) data_dir: PathBuf,
    /// Loopback address to listen on in addition to the Unix socket, port 0 for any; none for the socket alone
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:7443", value_parser = up::listen::parse)]
    pub(crate) listen: up::listen::Listen,
    #[command(flatten)]
    daemon: DaemonArgs,
    /// Describes this machine as a node.
    #[command(flatten)]
    pub(crate) node: NodeArgs,
    /// Address range of the pods; each node gets a /24 of it
    #[arg(long, value_name = "CIDR", default_value = "10.244.0.0/16")]
    pub(crate) pod_cidr: String,
    /// How the network is set up.
    #[command(flatten)]
    pub(crate) network: NetworkArgs,
    /// Scheduling and rebalancing.
    #[command(flatten)]
    pub(crate) policy: PolicyArgs,
    #[command(flatten)]
    pub(crate) access: AccessArgs,
    #[command(flatten)]
    pub(crate) history: HistoryArgs,
    #[command(flatten)]
    pub(crate) recovery: RecoveryArgs,
    /// The Docker engine, such as unix:///run/docker.sock [default: DOCKER_HOST, else the usual socket]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) docker_host: Option<String>,
    /// What to log: error, warn, info, debug, trace, or directives such as info,skep_agent=debug
    #[arg(
        long,
        value_name = "LEVEL",
        default_value = "info",
        env = "SKEP_LOG",
        hide_env_values = true
    )]
    pub(crate) log_level: String,
}

impl UpArgs {
    /// The address to listen on, if any.
    pub(crate) fn address(&self) -> Option<SocketAddr> {
        self.listen.0
    }
}

/// Runs server and agent until shutdown.
///
/// # Errors
/// If the cluster cannot be started, or a part of it fails.
pub(crate) async fn run(args: UpArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    args.daemon.prepare(&args.data_dir);
    up::run(&args, ctx.config_path()).await?;
    Ok(ExitCode::SUCCESS)
}
