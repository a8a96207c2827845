//! The flags of `skep up`.

use std::{net::SocketAddr, path::PathBuf};

use clap::Args;

use super::{listen, record::Role};
use crate::{
    args::{
        access::AccessArgs, address::server_address, history::HistoryArgs, network::NetworkArgs,
        node::NodeArgs, policy::PolicyArgs, recovery::RecoveryArgs,
    },
    daemon::DaemonArgs,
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

`skep invite` prints the line for another machine. A machine that has joined remembers its part: `skep up` is enough there.

To remove everything, stop skep and run `skep reset`.")]
pub(crate) struct UpArgs {
    /// Data directory
    #[arg(long, value_name = "DIR", default_value = "/var/lib/skep")]
    pub(crate) data_dir: PathBuf,
    /// Loopback address to listen on in addition to the Unix socket, port 0 for any; none for the socket alone
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:7443", value_parser = listen::parse)]
    pub(crate) listen: listen::Listen,
    /// Join the cluster of these servers, HOST:PORT, as `skep invite` says; a member searches for them there if they have moved
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', value_parser = server_address)]
    pub(crate) join: Vec<String>,
    /// What this machine runs in the cluster that it joins [default: node]
    #[arg(long, value_enum, requires = "join")]
    pub(crate) role: Option<Role>,
    /// Join token; other users of this machine can read it in the process list
    #[arg(long, env = "SKEP_TOKEN", hide_env_values = true)]
    pub(crate) token: Option<String>,
    /// File with the join token
    #[arg(long, value_name = "FILE")]
    pub(crate) token_file: Option<PathBuf>,
    /// Let other machines reach the server at this address, HOST or HOST:PORT [default: the node's, once the cluster is open]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) advertise: Option<String>,
    #[command(flatten)]
    pub(crate) daemon: DaemonArgs,
    /// Describes this machine as a node.
    #[command(flatten)]
    pub(crate) node: NodeArgs,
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
