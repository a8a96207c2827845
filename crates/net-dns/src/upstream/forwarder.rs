//! Forwards queries to the name servers responsible for a name, in turn until one answers.

use std::{
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use skep_net_plan::dns_config::DnsConfig;
use skep_sys::Locked;
use tokio::{
    sync::Semaphore,
    time::{Instant, timeout},
};

use super::{
    DomainServers, Question,
    cache::{Cache, CachedAnswer},
    outages::Outages,
    routes::Routes,
    server::Server,
};
use crate::wire::Relayed;

/// Reads the addresses of the machine's name servers.
pub type MachineServers = Box<dyn Fn() -> Vec<SocketAddr> + Send + Sync>;

/// Concurrent queries, each with a socket.
const IN_FLIGHT_MAX: usize = 512;

/// Shorter than the usual client timeout of 5 s.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_millis(4500);

/// How long a client waits if all name servers are silent. The query goes on without it, so that their return is noticed.
const SILENT_TIMEOUT: Duration = Duration::from_millis(250);

/// The minimum number of attempts, also with a single name server, as packets get lost.
const TRIES_MIN: usize = 3;

/// How long the addresses of the machine's name servers are cached.
const MACHINE_FOR: Duration = Duration::from_secs(5);

/// How long the observed state of name servers (slow, circular) is kept.
const ROUTES_FOR: Duration = Duration::from_secs(600);

/// The domain of probe names for the detection of forwarding loops.
const LOOP_DOMAIN: &str = "skep-loop";

/// Name servers outside the cluster, and the cache of their answers.
pub(crate) struct Forwarder {
    machine: MachineServers,
    domains: Vec<DomainServers>,
    /// The resolver's own address, which the machine's `resolv.conf` may contain.
    own: SocketAddr,
    upstreams: Mutex<Upstreams>,
    cache: Mutex<Cache>,
    outages: Mutex<Outages>,
    slots: Arc<Semaphore>,
    /// Distinguishes our probe names from those of other nodes.
    token: u64,
}

struct Upstreams {
    config: Option<Arc<DnsConfig>>,
    machine: Vec<SocketAddr>,
    machine_read: Instant,
    routes: Arc<Routes>,
    routes_made: Instant,
}

impl Forwarder {
    pub(crate) fn new(machine: MachineServers, domains: Vec<DomainServers>, own: SocketAddr) -> Self {
        let now = Instant::now();
        let mut first = machine();
        first.retain(|server| *server != own);
        let upstreams = Upstreams {
            config: None,
            routes: Arc::new(Routes::new(&domains, &first)),
            machine: first,
            machine_read: now,
            routes_made: now,
        };
        Self {
            machine,
            domains,
            own,
            upstreams: Mutex::new(upstreams),
            cache: Mutex::default(),
            outages: Mutex::default(),
            slots: Arc::new(Semaphore::new(IN_FLIGHT_MAX)),
            token: rand::random(),
        }
    }

    /// Follows the cluster's configuration. A change clears the cache.
    pub(crate) fn configure(&self, config: Option<Arc<DnsConfig>>) {
        let mut upstreams = self.upstreams.locked();
        let before = std::mem::replace(&mut upstreams.config, config);
        if before != upstreams.config {
            self.make_routes(&mut upstreams);
            self.forget();
        }
    }

    /// For the same domain, the node's own name servers take precedence over the cluster's.
    fn make_routes(&self, upstreams: &mut Upstreams) {
        let config = upstreams.config.clone().unwrap_or_default();
        let others = |servers: &[SocketAddr]| {
            Vec::from_iter(servers.iter().copied().filter(|server| *server != self.own))
        };
        let stubs = config.stub_domains.iter().map(|(domain, servers)| DomainServers {
            domain: domain.clone(),
            servers: others(servers),
        });
        let domains = Vec::from_iter(self.domains.iter().cloned().chain(stubs));
        let rest = if config.upstreams.is_empty() {
            &upstreams.machine
        } else {
            &config.upstreams
        };
        upstreams.routes = Arc::new(Routes::new(&domains, &others(rest)));
        upstreams.routes_made = Instant::now();
    }

    /// The first successful answer; `None` after a timeout.
    pub(crate) async fn query(&self, question: Question) -> Option<CachedAnswer> {
        let routes = self.routes();
        if let Some(found) = self.cache().get(&question) {
            return Some(found);
        }
        let servers = routes.servers_for(&question.name());
        self.probe(&servers);
        let addresses = addresses(&servers);
        let answer = if servers.iter().all(|server| server.is_silent()) {
            self.query_briefly(servers, question.clone()).await
        } else {
            self.query_with_timeout(&servers, &question).await
        };
        let Some(answer) = answer.map(Arc::new) else {
            self.outages.locked().failed(&addresses, Instant::now());
            return None;
        };
        // The name servers may have changed meanwhile.
        if Arc::ptr_eq(&routes, &self.routes()) {
            self.outages.locked().answered(addresses, question.clone());
            self.cache().keep(question, answer.clone());
        }
        Some(CachedAnswer { answer, age: 0 })
    }

    /// The name servers that have an outage. Those that have just failed a pod are asked again; otherwise nothing is sent.
    pub(crate) async fn failing(&self) -> Vec<SocketAddr> {
        let retry = async |question: Question| {
            let servers = self.routes().servers_for(&question.name());
            // That name may be broken on purpose, by a pod that has its domain.
            let probe = servers.first().and_then(|server| self.probe_question(server));
            let questions = [&question].into_iter().chain(&probe);
            let answers = join_all(questions.map(|one| self.query_with_timeout(&servers, one))).await;
            if answers.iter().any(Option::is_some) {
                self.outages.locked().answered(addresses(&servers), question);
            }
        };
        let suspects = self.outages.locked().suspects(Instant::now());
        join_all(suspects.into_iter().map(retry)).await;
        self.outages.locked().lasting(Instant::now())
    }

    /// For other name servers.
    fn forget(&self) {
        *self.cache() = Cache::default();
        *self.outages.locked() = Outages::default();
    }

    async fn query_briefly(&self, servers: Vec<Arc<Server>>, question: Question) -> Option<Relayed> {
        let slot = self.slots.clone().try_acquire_owned().ok()?;
        let task = tokio::spawn(async move {
            let _slot = slot;
            timeout(ANSWER_TIMEOUT, query_staggered(&servers, &question))
                .await
                .ok()?
        });
        timeout(SILENT_TIMEOUT, task).await.ok()?.ok()?
    }

    async fn query_with_timeout(&self, servers: &[Arc<Server>], question: &Question) -> Option<Relayed> {
        let before: Vec<u64> = servers.iter().map(|server| server.exchanges()).collect();
        let task = timeout(ANSWER_TIMEOUT, async {
            let _slot = self.slots.acquire().await.ok()?;
            query_staggered(servers, question).await
        });
        task.await.unwrap_or_else(|_| {
            servers
                .iter()
                .zip(before)
                .for_each(|(server, before)| server.timed_out(before));
            None
        })
    }

    fn cache(&self) -> std::sync::MutexGuard<'_, Cache> {
        self.cache.locked()
    }

    /// The current name servers. If they have changed, for example because the machine has moved to another network, the cache is
    /// cleared.
    fn routes(&self) -> Arc<Routes> {
        let mut upstreams = self.upstreams.locked();
        let now = Instant::now();
        if now - upstreams.machine_read < MACHINE_FOR {
            return upstreams.routes.clone();
        }
        upstreams.machine_read = now;
        let mut machine = (self.machine)();
        machine.retain(|server| *server != self.own);
        if machine.is_empty() {
            // The file is just being written.
            machine.clone_from(&upstreams.machine);
        }
        let moved = machine != upstreams.machine;
        if moved {
            self.forget();
        }
        if moved || now - upstreams.routes_made > ROUTES_FOR {
            upstreams.machine = machine;
            self.make_routes(&mut upstreams);
        }
        upstreams.routes.clone()
    }

    /// Detects forwarding loops: sends a unique probe name to each name server before its first query. If a client asks for that
    /// name, the server forwards to us.
    fn probe(&self, servers: &[Arc<Server>]) {
        for server in servers.iter().filter(|server| server.take_probe()) {
            if let Some(question) = self.probe_question(server) {
                let server = server.clone();
                tokio::spawn(async move { drop(timeout(ANSWER_TIMEOUT, server.query(&question)).await) });
            }
        }
    }

    fn probe_question(&self, server: &Server) -> Option<Question> {
        Question::about(
            &self.probe_name(server),
            skep_net_plan::names::RecordType::Txt.number(),
        )
    }

    fn probe_name(&self, server: &Server) -> String {
        let address = server.address.to_string().replace(['.', ':', '[', ']'], "-");
        format!("{:016x}.s{address}s.{LOOP_DOMAIN}", self.token)
    }

    /// True if a client asks for a name of [`Self::probe`]. The name server is not used any more.
    pub(crate) fn has_come_back(&self, name: &str) -> bool {
        let last = name.rsplit('.').next().unwrap_or_default();
        if !last.eq_ignore_ascii_case(LOOP_DOMAIN) {
            return false;
        }
        let name = name.to_ascii_lowercase();
        let routes = self.routes();
        let mut found = false;
        for server in routes.all().filter(|server| self.probe_name(server) == name) {
            found = true;
            if server.set_circular() {
                tracing::warn!(
                    server = %server.address,
                    "forwarding loop: skipping a name server that forwards queries to the cluster's resolver"
                );
            }
        }
        found
    }

    /// Repeats the probes of all name servers, as a loop may have appeared since.
    pub(crate) fn detect_loops(&self) {
        self.routes().all().for_each(|server| server.probe_again());
    }
}

fn addresses(servers: &[Arc<Server>]) -> Vec<SocketAddr> {
    servers.iter().map(|server| server.address).collect()
}

/// Queries the servers in order: each after the previous one has failed or exceeded its time.
async fn query_staggered(servers: &[Arc<Server>], question: &Question) -> Option<Relayed> {
    let mut task = FuturesUnordered::new();
    let mut next = servers.iter().cycle().take(servers.len().max(TRIES_MIN));
    let mut failed = 0;
    loop {
        let last = next.next();
        if let Some(server) = last {
            task.push(server.query(question));
        }
        let failover_delay = last.map_or(ANSWER_TIMEOUT, |server| server.failover_delay());
        match timeout(failover_delay, task.next()).await {
            Ok(Some(Ok(answer))) => return Some(answer),
            Ok(Some(Err(_))) => failed += 1,
            Ok(None) => return None,
            Err(_) => last?.set_slow(),
        }
        if failed >= servers.len() && task.is_empty() {
            return None;
        }
    }
}
