//! The dns-01 challenge (RFC 8555, 8.4): writes TXT records by dynamic update, at Cloudflare or through a hook, waits until the zone's name
//! servers have them, and removes them.

mod cloudflare;
mod error;
mod hook;
mod lookup;
mod propagation;
mod records;
mod rfc2136;
mod solver;
mod tsig;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::PathBuf,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use skep_net_dns::client::{NameServer, PORT};
use skep_net_plan::names::ResolvConf;
use skep_sys::Locked;
use tokio::sync::OwnedMutexGuard;

pub(super) use self::records::Records;
pub use self::{error::DnsError, solver::Solver};

/// A server's settings for dns-01 challenges.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The hooks that ClusterIssuers may name: absolute paths.
    pub programs: Vec<PathBuf>,
    /// The recursive name servers that find CNAMEs, zones and their name servers; the machine's if empty.
    pub resolvers: Vec<SocketAddr>,
    /// True to look for a written record at the resolvers, and not at the zone's name servers.
    pub resolvers_only: bool,
    /// The port of the name servers that NS records name.
    pub authoritative_port: u16,
    /// The URL of Cloudflare's API.
    pub cloudflare_api: String,
    /// For one call of a hook.
    pub hook_timeout: Duration,
    /// How long all records of an order may take to reach the name servers.
    pub propagation_timeout: Duration,
}

/// The state that the dns-01 challenges of a server share.
#[derive(Debug)]
pub struct Dns01 {
    settings: Settings,
    /// By account and domain.
    locks: Mutex<BTreeMap<(String, String), Weak<DomainLock>>>,
}

type DomainLock = tokio::sync::Mutex<()>;

impl Default for Settings {
    fn default() -> Self {
        Self {
            programs: Vec::new(),
            resolvers: Vec::new(),
            resolvers_only: false,
            authoritative_port: PORT,
            cloudflare_api: "https://api.cloudflare.com/client/v4".to_owned(),
            hook_timeout: Duration::from_secs(120),
            propagation_timeout: Duration::from_secs(300),
        }
    }
}

impl Dns01 {
    /// Without any order under way.
    pub fn new(settings: Settings) -> Arc<Self> {
        Arc::new(Self {
            settings,
            locks: Mutex::default(),
        })
    }

    /// Serializes the orders of an account for a domain. ACME servers give them the same pending challenge, so one order would
    /// remove the record that another waits for.
    async fn lock(&self, account: &str, domain: &str) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.locks.locked();
            locks.retain(|_, lock| lock.strong_count() > 0);
            let entry = locks.entry((account.to_owned(), domain.to_owned())).or_default();
            let lock = entry.upgrade().unwrap_or_default();
            *entry = Arc::downgrade(&lock);
            lock
        };
        lock.lock_owned().await
    }

    fn resolvers(&self) -> Vec<NameServer> {
        if !self.settings.resolvers.is_empty() {
            let addresses = self.settings.resolvers.iter();
            return addresses
                .map(|one| NameServer::new(one.ip(), one.port()))
                .collect();
        }
        let machine = ResolvConf::of_machine(|path| std::fs::read_to_string(path).ok());
        let addresses = machine.nameservers.iter().filter_map(|text| text.parse().ok());
        addresses.map(|ip| NameServer::new(ip, PORT)).collect()
    }
}
