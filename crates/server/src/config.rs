//! Configuration of a server.

use std::{net::SocketAddr, ops::RangeInclusive, path::PathBuf, sync::Arc, time::Duration};

use skep_access::oidc::OidcConfig;
use skep_controllers::{Rebalancing, Scoring};
use skep_observe_history::Retention;
use skep_pki::Wire;
use skep_server_certificates::acme::dns01;
use skep_server_node_providers::config::AutoscalingConfig;
use skep_server_secrets::LocalSources;
use skep_store::BackupConfig;
use tokio::sync::Notify;

use crate::audit::AuditConfig;

/// Configuration of a server.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// The directory of the log and the snapshots; created if it is missing.
    pub data_dir: PathBuf,
    /// The Unix socket to serve on, mode 0600. A stale socket is replaced.
    pub socket: PathBuf,
    /// An additional loopback address to serve on, port 0 for any; with TLS, and in plaintext for calls with a token.
    /// The address may have the port of [`ClusterConfig::listen`].
    pub listen: Option<SocketAddr>,
    /// The bearer token that calls over TCP must carry (`authorization: Bearer TOKEN`).
    pub token: String,
    /// Further means of authentication, and the audit log.
    pub access: AccessConfig,
    /// Address range of the pods; each node gets a /24 of it.
    pub pod_cidr: String,
    /// How the cluster's network is set up.
    pub network: NetworkConfig,
    /// How long pods without a toleration of their own stay on a lost node; for ever if `None`.
    pub eviction: Option<Duration>,
    /// Scoring for nodes without a pool, and for pools that state none.
    pub scoring: Scoring,
    /// Settings of the rebalancer.
    pub rebalancing: Rebalancing,
    /// The providers and metric sources that autoscalers may use.
    pub autoscaling: AutoscalingConfig,
    /// The directories and programs that SecretSources may use.
    pub secret_sources: LocalSources,
    /// The hooks and resolvers for ACME's dns-01 challenges.
    pub dns01: dns01::Settings,
    /// Bounds of the history of past states; nothing is recorded if `None`.
    pub history: Option<Retention>,
    /// Periodic backups of the state; none if `None`.
    pub backups: Option<BackupConfig>,
    /// False to run neither controllers nor the scheduler as the leader, so that an administrator can repair objects.
    pub controllers: bool,
    /// Interval between the leader's heartbeats, which the election timeouts follow; the store's default if `None`.
    pub heartbeat: Option<Duration>,
    /// Membership of a multi-server cluster; `None` for a single server on one machine.
    pub cluster: Option<ClusterConfig>,
    /// Votes, but hands the leadership on and serves no agents.
    pub is_witness: bool,
    /// Addresses, `host:port`, at which to look for the other servers while none answers at its known one.
    pub hints: Vec<String>,
    /// The network between machines: TCP, or a simulated one.
    pub wire: Wire,
    /// Notified when the server's key needs its passphrase.
    pub locked: Option<Arc<Notify>>,
    /// The process that an upgrade restarts; without it, the server takes no part in upgrades.
    pub host: Option<skep_upgrade::Host>,
    /// Opens a single server for other machines; without it, that is refused.
    pub open: Option<OpenHook>,
}

/// Restarts a single server with a [`ClusterConfig`].
#[derive(Clone)]
pub struct OpenHook(pub Arc<OpenFn>);

/// Takes the address that an administrator has asked for, which may be empty; returns the reason if it refuses.
type OpenFn = dyn Fn(&str) -> Result<(), String> + Send + Sync;

impl std::fmt::Debug for OpenHook {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OpenHook")
    }
}

/// The configuration of a cluster's network. It must be the same on every server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkConfig {
    /// Virtual addresses for Services; where `None`, 10.96.0.0/12 or, where that overlaps the pods' addresses, another block.
    pub service_cidr: Option<String>,
    /// The ports of every node that Services may get.
    pub node_ports: RangeInclusive<u16>,
    /// True where packets between nodes need no VXLAN, as all nodes are on one link.
    pub direct_routes: bool,
}

impl Default for NetworkConfig {
    fn default() -> Self {
        Self {
            service_cidr: None,
            node_ports: 30000..=32767,
            direct_routes: false,
        }
    }
}

/// Membership of a multi-server cluster. Settings about pods have to be the same on all servers.
#[derive(Clone, Debug)]
pub struct ClusterConfig {
    /// The directory of the server's identity and certificates; created if it is missing.
    pub home: PathBuf,
    /// How to start if the directory does not belong to a server yet.
    pub begin: StartMode,
    /// The server's unique name.
    pub name: String,
    /// The address to serve on with TLS, port 0 for any.
    pub listen: SocketAddr,
    /// The address for other servers, `host:port`; port 0 stands for the listening port.
    pub advertise: String,
    /// True to stay a learner until promoted by an administrator.
    pub learner: bool,
    /// The name of this machine's node, if that has no certificate yet. The server joins only if the name is free.
    pub new_node: Option<String>,
}

/// How to start in a directory that does not belong to a server yet. Otherwise the server resumes with its identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StartMode {
    /// Refuse to start.
    Resume,
    /// Create a new cluster.
    Init,
    /// Join a cluster.
    Join {
        /// Some of its servers, `host:port`; tried in turn.
        servers: Vec<String>,
        /// A join token for servers.
        token: String,
    },
}

impl ServerConfig {
    /// A single server in `data_dir`, listening only on `data_dir/skep.sock`, with pods in 10.244.0.0/16.
    pub fn new(data_dir: impl Into<PathBuf>) -> Self {
        let data_dir = data_dir.into();
        Self {
            socket: data_dir.join("skep.sock"),
            data_dir,
            listen: None,
            token: String::new(),
            access: AccessConfig::default(),
            pod_cidr: "10.244.0.0/16".to_owned(),
            network: NetworkConfig::default(),
            eviction: Some(Duration::from_secs(30)),
            scoring: Scoring::default(),
            rebalancing: Rebalancing::default(),
            autoscaling: AutoscalingConfig::default(),
            secret_sources: LocalSources::default(),
            dns01: dns01::Settings::default(),
            history: None,
            backups: None,
            controllers: true,
            heartbeat: None,
            cluster: None,
            locked: None,
            host: None,
            open: None,
            is_witness: false,
            hints: Vec::new(),
            wire: Wire::default(),
        }
    }
}

/// The domain of the names that pods and Services have.
pub(crate) const CLUSTER_DOMAIN: &str = "cluster.local";

/// Users beyond those with certificates, and the audit log. Every server of a cluster needs the same.
#[derive(Clone, Debug, Default)]
pub struct AccessConfig {
    /// A file of static bearer tokens; read again when it changes.
    pub token_file: Option<PathBuf>,
    /// An OpenID Connect provider whose ID tokens are accepted.
    pub oidc: Option<OidcConfig>,
    /// `None` for no audit log.
    pub audit: Option<AuditConfig>,
    /// The dashboard's listener and login settings.
    pub dashboard: DashboardConfig,
}

/// Settings of the dashboard.
#[derive(Clone, Debug)]
pub struct DashboardConfig {
    /// A further address with TLS, which asks for no client certificate.
    pub listen: Option<SocketAddr>,
    /// The lifetime of a session that began with a password or OpenID Connect.
    pub session_lifetime: Duration,
    /// The file with the client's secret, for an OpenID Connect provider that demands one.
    pub oidc_secret_file: Option<PathBuf>,
    /// The scopes to ask the provider for, besides `openid`.
    pub oidc_scopes: Vec<String>,
    /// The directories of the channels whose sites the dashboard shows.
    pub channels: Vec<PathBuf>,
    /// The manual's site as a tar archive, compressed with zstd; may be empty.
    pub manual: &'static [u8],
}

impl Default for DashboardConfig {
    fn default() -> Self {
        Self {
            listen: None,
            session_lifetime: Duration::from_hours(30 * 24),
            oidc_secret_file: None,
            oidc_scopes: Vec::new(),
            channels: Vec::new(),
            manual: &[],
        }
    }
}
