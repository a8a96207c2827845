//! The node's membership in a cluster: its certificate, obtained with a join token and renewed automatically, and the known
//! servers.

mod cluster_clock;
mod join;
mod renew;
mod servers;

use std::{net::IpAddr, sync::Arc};

use skep_agent_node::config::{AgentConfig, ServerAddress, TlsFiles};
use skep_pki::{Connector, Credentials, Identity, Tls, Token, TrustError, Wire};
use tokio::sync::Notify;

use self::cluster_clock::ClusterClock;
use crate::error::AgentError;
pub(crate) use servers::Servers;

/// The node's membership in a cluster.
pub(crate) struct Membership {
    node_name: String,
    files: TlsFiles,
    join_token: Option<Token>,
    tls: Tls,
    wire: Wire,
    servers: Servers,
    /// Requests a certificate of another CA.
    renew: Notify,
    clock: ClusterClock,
}

impl Membership {
    /// Loads the node's credentials; `None` if servers are not reached over TLS.
    ///
    /// # Errors
    /// If the files or the join token are invalid, or the files belong to another node.
    pub(crate) fn open(config: &AgentConfig) -> Result<Option<Arc<Self>>, AgentError> {
        let ServerAddress::Tls {
            addresses,
            files,
            join_token,
        } = &config.server
        else {
            return Ok(None);
        };
        let membership = Self {
            node_name: config.node_name.clone(),
            files: files.clone(),
            join_token: join_token.as_deref().map(str::parse).transpose()?,
            tls: Tls::default(),
            wire: config.wire.clone(),
            servers: Servers::new(addresses, files.clone()),
            renew: Notify::new(),
            clock: ClusterClock::default(),
        };
        if let Some(credentials) = Credentials::load(&files.dir)? {
            membership.check(&credentials)?;
            membership.tls.replace(credentials)?;
        }
        Ok(Some(Arc::new(membership)))
    }

    /// Connects to servers with the current credentials.
    pub(crate) fn connector(&self) -> Connector {
        Connector::new(self.tls.client_config()).over(&self.wire)
    }

    /// The node's certificate and the trusted CAs.
    pub(crate) fn tls(&self) -> &Tls {
        &self.tls
    }

    pub(crate) fn servers(&self) -> &Servers {
        &self.servers
    }

    /// Discovers servers on the link of the address `from`. True if one answers at an unknown address, which is dialled next.
    pub(crate) async fn search(&self, cluster_id: &str, from: Option<IpAddr>) -> bool {
        let found = self.wire.search(cluster_id, &self.servers.all(), from).await;
        self.servers.add_found(found)
    }

    fn check(&self, credentials: &Credentials) -> Result<(), AgentError> {
        match credentials.identity() {
            Identity::Node { name } if *name == self.node_name => Ok(()),
            other => Err(AgentError::Config(format!(
                "this machine has joined as {other}, not as node {}: leave --node-name out to go on as that, or remove {} to join \
                 anew",
                self.node_name,
                self.files.dir.display()
            ))),
        }
    }

    /// Saves and applies new credentials.
    fn take(&self, credentials: Credentials) -> Result<(), TrustError> {
        credentials.save(&self.files.dir)?;
        self.tls.replace(credentials)
    }
}
