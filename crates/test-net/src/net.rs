//! The network between stores: delays, loses, duplicates and reorders messages, and can be partitioned.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    future::pending,
    ops::Range,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt};
use rand::{
    RngExt, SeedableRng,
    distr::uniform::{SampleRange, SampleUniform},
    rngs::StdRng,
};
use skep_store::{Lane, Member, Store, Transport, TransportError};
use tokio::{
    runtime::Handle,
    time::{sleep, timeout},
};

/// Random faults of the network.
#[derive(Clone, Debug, Default)]
pub struct Impairments {
    /// Probability that a request or an answer is lost, in thousandths.
    pub lost: u32,
    /// Probability that a request is duplicated, in thousandths.
    pub duplicated: u32,
    /// Delay of a request or answer in microseconds. Concurrent messages can overtake each other.
    pub delay_micros: Range<u64>,
}

/// True until a process ends; its later messages are dropped.
#[derive(Clone, Debug)]
pub struct Alive(Arc<AtomicBool>);

impl Default for Alive {
    fn default() -> Self {
        Self(Arc::new(AtomicBool::new(true)))
    }
}

impl Alive {
    /// Marks the process as ended.
    pub fn end(&self) {
        self.0.store(false, Relaxed);
    }

    /// Whether the process still runs.
    pub fn is(&self) -> bool {
        self.0.load(Relaxed)
    }
}

/// The network. Clones share it.
#[derive(Clone)]
pub struct Net {
    shared: Arc<Mutex<Shared>>,
    trace: fn(fmt::Arguments<'_>),
}

#[derive(Default)]
struct Shared {
    listeners: BTreeMap<String, Listener>,
    /// Pairs of servers without a connection, the smaller number first.
    cut: BTreeSet<(u64, u64)>,
    /// Servers that receive heartbeats but no log entries.
    behind: BTreeSet<u64>,
    /// The largest request that reaches each of these servers.
    size_limits: BTreeMap<u64, usize>,
    impairments: Impairments,
    /// `None` for the thread's generator.
    rng: Option<StdRng>,
    messages: u64,
}

#[derive(Clone)]
struct Listener {
    id: u64,
    store: Store,
    alive: Alive,
    runtime: Handle,
}

/// A server's endpoint.
struct Wire {
    net: Net,
    from: u64,
    alive: Alive,
}

impl Net {
    /// A network whose random faults follow from a seed.
    pub fn new(seed: u64) -> Self {
        let net = Self::traced(|_| ());
        net.with(|shared| shared.rng = Some(StdRng::seed_from_u64(seed)));
        net
    }

    /// A network that traces each message. Its faults follow from the thread's generator, which the simulator seeds.
    pub fn traced(trace: fn(fmt::Arguments<'_>)) -> Self {
        Self {
            shared: Arc::default(),
            trace,
        }
    }

    /// The transport for one run of a server.
    pub fn wire(&self, from: u64, alive: Alive) -> Arc<dyn Transport> {
        let net = self.clone();
        Arc::new(Wire { net, from, alive })
    }

    /// Makes a server reachable until it crashes; its answers are computed on `runtime`.
    pub fn listen(&self, address: &str, store: &Store, alive: Alive, runtime: Handle) {
        let listener = Listener {
            id: store.server_id(),
            store: store.clone(),
            alive,
            runtime,
        };
        self.with(|shared| shared.listeners.insert(address.to_owned(), listener));
    }

    /// Makes an address unreachable.
    pub fn hang_up(&self, address: &str) {
        self.with(|shared| shared.listeners.remove(address));
    }

    /// Replaces the random faults.
    pub fn impair(&self, impairments: Impairments) {
        self.with(|shared| shared.impairments = impairments);
    }

    /// Partitions the network between two groups of servers.
    pub fn cut(&self, one: &[u64], other: &[u64]) {
        let pairs = one
            .iter()
            .flat_map(|a| other.iter().map(move |b| (*a.min(b), *a.max(b))));
        self.with(|shared| shared.cut.extend(pairs));
    }

    /// Makes a server lag behind: it receives everything except log entries.
    pub fn hold_back(&self, id: u64) {
        self.with(|shared| shared.behind.insert(id));
    }

    /// Drops the larger requests to a server, like a path with too small an MTU: heartbeats arrive, large entries do not.
    pub fn limit_size(&self, id: u64, bytes_max: usize) {
        self.with(|shared| shared.size_limits.insert(id, bytes_max));
    }

    /// Ends all partitions, and lets lagging servers catch up.
    pub fn heal(&self) {
        self.with(|shared| {
            shared.cut.clear();
            shared.behind.clear();
            shared.size_limits.clear();
        });
    }

    /// Number of messages so far.
    pub fn messages(&self) -> u64 {
        self.with(|shared| shared.messages)
    }

    pub(crate) fn note(&self, line: fmt::Arguments<'_>) {
        (self.trace)(line);
    }

    fn random<T: SampleUniform>(&self, range: impl SampleRange<T>) -> T {
        self.with(|shared| match &mut shared.rng {
            Some(rng) => rng.random_range(range),
            None => rand::rng().random_range(range),
        })
    }

    /// True with this probability, in thousandths.
    fn permille(&self, times: u32) -> bool {
        self.random::<u32>(0..1000) < times
    }

    fn with<T>(&self, work: impl FnOnce(&mut Shared) -> T) -> T {
        work(&mut self.shared.lock().unwrap())
    }

    /// Transmits a message in one direction; fails if it is lost.
    async fn travel(&self, number: u64, from: u64, to: u64, what: &Bytes) -> Result<(), TransportError> {
        let Impairments {
            delay_micros: delay,
            lost,
            ..
        } = self.with(|shared| shared.impairments.clone());
        let delay = if delay.is_empty() { 0 } else { self.random(delay) };
        let lost = self.permille(lost);
        let sum = crc32fast::hash(what);
        self.note(format_args!(
            "{number} {from}->{to} {} bytes {sum:08x} in {delay} us{}",
            what.len(),
            if lost { ", lost" } else { "" }
        ));
        if delay > 0 {
            sleep(Duration::from_micros(delay)).await;
        }
        if self.with(|shared| shared.cut.contains(&(from.min(to), from.max(to)))) {
            // Messages over a cut connection are dropped silently.
            self.note(format_args!("{number} {from}->{to} cut"));
            pending::<()>().await;
        }
        if lost {
            return Err(TransportError::Lost("the connection broke".to_owned()));
        }
        Ok(())
    }

    async fn carry(
        &self,
        from: u64,
        address: &str,
        lane: Lane,
        request: Bytes,
    ) -> Result<Bytes, TransportError> {
        let number = self.with(|shared| {
            shared.messages += 1;
            shared.messages
        });
        let listener = self.with(|shared| shared.listeners.get(address).cloned());
        let listener =
            listener.ok_or_else(|| TransportError::Unreachable(format!("nobody listens at {address}")))?;
        if lane == Lane::Log && self.with(|shared| shared.behind.contains(&listener.id)) {
            return Err(TransportError::Lost("the log is held back".to_owned()));
        }
        let bytes_max = self.with(|shared| shared.size_limits.get(&listener.id).copied());
        if bytes_max.is_some_and(|bytes_max| request.len() > bytes_max) {
            return Err(TransportError::Lost("the request is too large".to_owned()));
        }
        self.travel(number, from, listener.id, &request).await?;
        if !listener.alive.is() {
            return Err(TransportError::Unreachable("nobody listens any more".to_owned()));
        }
        let duplicated = self.with(|shared| shared.impairments.duplicated);
        if self.permille(duplicated) {
            let net = self.clone();
            let listener = listener.clone();
            let request = request.clone();
            listener.runtime.clone().spawn(async move {
                if net.travel(number, from, listener.id, &request).await.is_ok() && listener.alive.is() {
                    listener.store.serve(from, request).await;
                }
            });
        }
        // Moved, so that an answer in transit does not keep a crashed server's directory locked.
        let store = listener.store;
        // The request is processed even if the caller has given up.
        let answer = listener
            .runtime
            .spawn(async move { store.serve(from, request).await });
        let answer = answer
            .await
            .map_err(|error| TransportError::Lost(error.to_string()))?;
        if !listener.alive.is() {
            return Err(TransportError::Lost("the server went down".to_owned()));
        }
        self.travel(number, listener.id, from, &answer).await?;
        Ok(answer)
    }
}

impl Transport for Wire {
    fn call(
        &self,
        to: &Member,
        lane: Lane,
        request: Bytes,
        limit: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let net = self.net.clone();
        let from = self.from;
        let address = to.address.clone();
        let alive = self.alive.clone();
        async move {
            if !alive.is() {
                return Err(TransportError::Unreachable("this server has crashed".to_owned()));
            }
            let carried = timeout(limit, net.carry(from, &address, lane, request)).await;
            if !alive.is() {
                return Err(TransportError::Lost("this server has crashed".to_owned()));
            }
            carried.unwrap_or(Err(TransportError::TimedOut))
        }
        .boxed()
    }
}
