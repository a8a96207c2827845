//! `skep agent`: runs this machine as a node, shows its pods, or shuts it down.

mod accept;
mod falco;
mod local;
mod run;
mod shutdown;

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, Subcommand};
use skep_agent::TlsFiles;
use skep_client::Context;
use skep_pki::tpm::Scope;

use crate::{
    args::{address::server_address, node::NodeArgs},
    daemon::{self, DaemonArgs},
};

/// The default data directory of an agent.
const DATA_DIR: &str = "/var/lib/skep/agent";

/// Arguments of `skep agent`.
#[derive(Args, Clone, Debug)]
#[command(
    args_conflicts_with_subcommands = true,
    after_help = "\
Examples:
  skep token create --role agent           (on a server) create a join token
  skep agent --join 10.0.0.1:7443 --token-file /run/skep-token
  skep agent --join 10.0.0.1:7443 --token TOKEN --pool gpu --zone a --taint gpu=yes:NoSchedule
  skep agent --device example.com/serial=/dev/ttyS0,/dev/ttyS1 --gpu-shares 4
  skep agent --cpu-manager static --reserved-cpus 0-1 --system-reserved memory=1Gi
  skep agent                               restart a node that has joined before
  skep agent status                        (on the node) these work without a connection to a server
  skep agent pods
  skep agent logs web-0 -f

A node that has joined ignores the token and remembers the servers."
)]
pub(crate) struct AgentArgs {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    run: RunArgs,
}

#[derive(Clone, Debug, Subcommand)]
enum Action {
    /// Show whether this node's parts do their jobs, from the local agent
    Status(local::StatusArgs),
    /// List the pods of this node, from the local agent
    Pods(local::PodsArgs),
    /// Print the logs of a container on this node, from the local agent
    Logs(local::LogsArgs),
    /// Stop this node's pods and release its addresses and volumes, before the machine goes down
    Shutdown(shutdown::ShutdownArgs),
    /// Go on with what a path leads to now, although its data was on another disk
    Accept(accept::AcceptArgs),
    /// Raise alerts for Falco's JSON output, read from standard input
    Falco(HereArgs),
    /// Read a checkpoint's store; the agent runs this before it opens the store itself
    #[command(hide = true)]
    CheckCheckpoint {
        /// The store's directory
        directory: PathBuf,
    },
}

/// Selects an agent on this machine.
#[derive(Args, Clone, Debug)]
struct HereArgs {
    /// Data directory of the agent
    #[arg(long, value_name = "DIR", default_value = DATA_DIR)]
    data_dir: PathBuf,
}

#[derive(Args, Clone, Debug)]
struct RunArgs {
    /// Servers of the cluster, HOST:PORT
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
    #[command(flatten)]
    node: NodeArgs,
    /// The Docker engine, such as unix:///run/docker.sock [default: DOCKER_HOST, else the usual socket]
    #[arg(long, value_name = "ADDRESS")]
    docker_host: Option<String>,
    /// What to log: error, warn, info, debug, trace, or directives such as info,skep_agent=debug
    #[arg(
        long,
        value_name = "LEVEL",
        default_value = "info",
        env = "SKEP_LOG",
        hide_env_values = true
    )]
    log_level: String,
}

/// Runs the agent, or a query to a running one.
///
/// # Errors
/// If the agent cannot be started, fails, or cannot be reached.
pub(crate) async fn run(mut args: AgentArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        None => {
            args.run
                .daemon
                .prepare(&args.run.data_dir, ctx.config_path())
                .await;
            args.run.daemon.unseal(&args.run.data_dir, Scope::Agent)?;
            if let Some(file) = &args.run.token_file {
                let has_joined = TlsFiles::in_data_dir(&args.run.data_dir).has_joined();
                args.run.token = daemon::read_token(file, has_joined)?;
            }
            run::run(&args.run).await
        }
        Some(Action::Accept(args)) => accept::run(&args, ctx),
        Some(Action::Falco(here)) => falco::run(&here, ctx).await,
        Some(Action::CheckCheckpoint { directory }) => Ok(skep_agent::check_checkpoint(&directory)),
        Some(Action::Shutdown(args)) => shutdown::run(&args).await,
        Some(Action::Status(args)) => local::status(&args, ctx).await,
        Some(Action::Pods(pods)) => local::pods(&pods, ctx).await,
        Some(Action::Logs(logs)) => local::logs(&logs, ctx).await,
    }
}

impl AgentArgs {
    /// True if the command runs the agent itself.
    pub(crate) fn is_daemon(&self) -> bool {
        self.action.is_none()
    }
}
