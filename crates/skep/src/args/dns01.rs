//! The daemons' flags for ACME's dns-01 challenges; those for resolvers are named as cert-manager's.

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
};

use clap::Args;
use skep_server::ServerConfig;

use crate::args::secret::absolute;

const HEADING: &str = "Certificates";

#[derive(Args, Clone, Debug)]
pub(crate) struct Dns01Args {
    /// A program that ClusterIssuers may run to write DNS records, as this server's user; may be repeated
    #[arg(long, value_name = "FILE", value_parser = absolute, help_heading = HEADING)]
    dns01_program: Vec<PathBuf>,
    /// Resolvers for dns-01 challenges, IP or IP:PORT, with commas [default: the machine's]
    #[arg(long, value_name = "ADDRESS", value_parser = resolver, value_delimiter = ',', help_heading = HEADING)]
    dns01_recursive_nameservers: Vec<SocketAddr>,
    /// Check a challenge's record at the resolvers, not at the zone's name servers
    #[arg(long, help_heading = HEADING)]
    dns01_recursive_nameservers_only: bool,
}

impl Dns01Args {
    pub(crate) fn apply(&self, config: &mut ServerConfig) {
        let settings = &mut config.dns01;
        settings.programs.clone_from(&self.dns01_program);
        settings.resolvers.clone_from(&self.dns01_recursive_nameservers);
        settings.resolvers_only = self.dns01_recursive_nameservers_only;
    }
}

fn resolver(text: &str) -> Result<SocketAddr, &'static str> {
    let without_port = |_| text.parse::<IpAddr>().map(|ip| (ip, 53).into());
    let address = text.parse().or_else(without_port);
    address.map_err(|_| "write an IP address, such as 192.0.2.1 or 192.0.2.1:53")
}
