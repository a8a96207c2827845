//! The main loop of the process: reads objects, serves connections, writes reports.

use std::{
    collections::HashSet,
    io::{self, Write},
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU16, Ordering::Relaxed},
    },
    time::Duration,
};

use skep_sys::Locked;
use tokio::{
    io::AsyncRead,
    task::JoinSet,
    time::{MissedTickBehavior, interval},
};

use crate::{
    facts::{AppliedFacts, Facts},
    proxy::Proxy,
    report::{LogFile, Report, Reporter},
    routes::Router,
    server::{GatewaySockets, Listener, Listeners, Notice, Role, Shutdown, Successor, Threads, take_over},
    upstream::Spool,
};

/// The interval at which counters are written, the threads are checked, and occupied addresses are retried.
const TICK: Duration = Duration::from_secs(5);

/// Time limits for a shutdown.
const ENDING: Notice = Notice {
    idle: Duration::from_secs(3),
    longest: Duration::from_secs(30),
};

/// Time limits after another process has taken over: there is no hurry.
const REPLACED: Notice = Notice {
    idle: Duration::from_secs(80),
    longest: Duration::from_secs(3600),
};

/// Settings of the process.
#[derive(Clone, Debug)]
pub struct Options {
    /// The address for HTTP.
    pub http: SocketAddr,
    /// The address for HTTPS.
    pub https: SocketAddr,
    /// For an address `0.0.0.0`, also listens on its port of all IPv6 addresses.
    pub ipv6: bool,
    /// A Unix socket through which a successor takes over the listening sockets. With it, the proxy continues when its input
    /// ends; without it, it exits. Long request bodies are kept in its directory, or else in the temporary one.
    pub socket: Option<PathBuf>,
    /// The file of the access log; without it, requests are reported.
    pub access_log: Option<PathBuf>,
    /// Threads that serve connections.
    pub threads: usize,
}

/// A failure to start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Threads cannot be started.
    #[error("cannot start threads: {0}")]
    Threads(#[source] io::Error),
    /// The socket for the successor cannot be created.
    #[error("cannot listen on {path}: {source}")]
    Socket {
        /// The socket.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
}

/// Serves Ingresses and Gateways until `end` resolves or another process takes over. The input consists of `NetworkFacts` messages, each with
/// a big-endian length of four bytes; serving begins after the first complete snapshot. The output receives one [`Report`] a
/// line.
///
/// # Errors
/// See [`Error`].
pub async fn run(
    options: Options,
    input: impl AsyncRead + Unpin,
    output: impl Write + Send + 'static,
    end: impl Future<Output = ()>,
) -> Result<(), Error> {
    let reporter = Reporter::start(output).map_err(Error::Threads)?;
    let router = Arc::<Router>::default();
    let mut facts = Facts::new(input, Arc::clone(&router));
    let mut end = std::pin::pin!(end);
    let first = tokio::select! {
        applied = facts.next() => applied,
        () = &mut end => None,
    };
    let Some(applied) = first else { return Ok(()) };
    let shutdown = Shutdown::default();
    let mut running = RunningProxy::open(options, router, reporter, &shutdown).await?;
    running.emit(applied);
    let is_replaced = running.serve(facts, &mut end).await?;
    running.close();
    let leave = |notice| shutdown.leave(&running.proxy, &running.threads.tasks, notice);
    if is_replaced {
        tokio::select! {
            () = leave(REPLACED) => {}
            () = &mut end => leave(ENDING).await,
        }
    } else {
        leave(ENDING).await;
    }
    running.report_traffic();
    running.proxy.reporter.flush(Duration::from_secs(1));
    Ok(())
}

/// A running proxy.
struct RunningProxy {
    options: Options,
    proxy: Arc<Proxy>,
    threads: Threads,
    listeners: Arc<Mutex<Listeners>>,
    /// Not handed over.
    ipv6: Mutex<Listeners>,
    gateway_sockets: GatewaySockets,
    /// Occupied addresses that were reported.
    unavailable: Mutex<HashSet<SocketAddr>>,
}

impl RunningProxy {
    /// Takes over the sockets of a predecessor, or opens new ones.
    async fn open(
        options: Options,
        router: Arc<Router>,
        reporter: Reporter,
        shutdown: &Shutdown,
    ) -> Result<Self, Error> {
        let access_log = options.access_log.clone();
        let access_log = access_log.map(|path| Reporter::start(LogFile::new(path)));
        let directory = options.socket.as_deref().and_then(Path::parent);
        let proxy = Arc::new(Proxy {
            spool: Spool::new(directory.map_or_else(std::env::temp_dir, Path::to_owned)),
            router,
            reporter,
            access_log: access_log.transpose().map_err(Error::Threads)?,
            https_port: AtomicU16::new(options.https.port()),
            is_leaving: AtomicBool::new(false),
        });
        let threads = Threads::start(options.threads.max(1), &proxy, shutdown).map_err(Error::Threads)?;
        let mut gateway_sockets = GatewaySockets::default();
        gateway_sockets.follow(&proxy, &threads).await;
        let running = Self {
            options,
            proxy,
            threads,
            listeners: Arc::default(),
            ipv6: Mutex::default(),
            gateway_sockets,
            unavailable: Mutex::default(),
        };
        running.follow_ipv6().await;
        let taken = match &running.options.socket {
            Some(path) => take_over(path).await.unwrap_or_else(|error| {
                tracing::warn!("the previous proxy did not hand over its sockets: {error}");
                Listeners::default()
            }),
            None => Listeners::default(),
        };
        let http = taken.http;
        let https = taken.https;
        for (listener, wanted) in [(http, running.options.http), (https, running.options.https)] {
            if let Some(listener) =
                listener.filter(|listener| wanted.port() == 0 || listener.address == wanted)
            {
                running.add(listener).await;
            }
        }
        running.follow_ingresses().await;
        running.report_listening();
        Ok(running)
    }

    /// Serves until a successor takes over (true) or `end` resolves (false).
    async fn serve<R: AsyncRead + Unpin>(
        &mut self,
        mut facts: Facts<R>,
        mut end: impl Future<Output = ()> + Unpin,
    ) -> Result<bool, Error> {
        let successor = self.options.socket.as_ref().map(|path| {
            Successor::listen(path).map_err(|source| Error::Socket {
                path: path.clone(),
                source,
            })
        });
        let path = self.options.socket.clone();
        let listener = path.as_deref();
        let own = listener.and_then(file_id);
        let mut replaced = successor
            .transpose()?
            .map(|successor| tokio::spawn(successor.served(Arc::clone(&self.listeners))));
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut has_input = true;
        let mut check = JoinSet::new();
        loop {
            tokio::select! {
                applied = facts.next(), if has_input => match applied {
                    Some(applied) => {
                        self.follow().await;
                        self.emit(applied);
                    }
                    None if replaced.is_none() => return Ok(false),
                    // The next agent starts a successor. Until then, the proxy continues.
                    None => has_input = false,
                },
                _ = tick.tick() => {
                    // Without its socket, no successor can take over: mostly the agent's data directory was removed.
                    if !has_input && listener.and_then(file_id) != own {
                        return Ok(false);
                    }
                    self.follow().await;
                    self.report_traffic();
                    if check.is_empty() {
                        check.spawn(self.threads.check());
                    }
                    for notice in facts.take_failures() {
                        self.proxy.reporter.emit(&Report::Notice(notice));
                    }
                }
                Some(Ok(result)) = check.join_next() => self.proxy.reporter.emit(&Report::Checked(result)),
                () = is_replaced(&mut replaced) => return Ok(true),
                () = &mut end => return Ok(false),
            }
        }
    }

    /// Closes the listening sockets once the queued connections are accepted. A successor has its own copies.
    fn close(&mut self) {
        self.gateway_sockets = GatewaySockets::default();
        *self.ipv6.locked() = Listeners::default();
        *self.listeners.locked() = Listeners::default();
    }

    /// Opens and closes sockets as the routes need them.
    async fn follow(&mut self) {
        self.gateway_sockets.follow(&self.proxy, &self.threads).await;
        self.follow_ingresses().await;
        self.follow_ipv6().await;
    }

    async fn follow_ipv6(&self) {
        if !self.options.ipv6 || !self.proxy.router.needs_ingress_ports() {
            let listeners = std::mem::take(&mut *self.ipv6.locked());
            return listeners.iter().for_each(|listener| listener.closed.cancel());
        }
        for (ipv4, role) in [(self.options.http, Role::Http), (self.options.https, Role::Https)] {
            let is_open = self.ipv6.locked().iter().any(|listener| listener.role == role);
            if is_open || ipv4.ip() != Ipv4Addr::UNSPECIFIED {
                continue;
            }
            let address = SocketAddr::from((Ipv6Addr::UNSPECIFIED, ipv4.port()));
            match Listener::open_ipv6(address, role) {
                Ok(listener) => {
                    self.threads.open(&listener).await;
                    self.ipv6.locked().add(listener);
                }
                Err(error) => self.report_unavailable(address, &error),
            }
        }
    }

    /// Reports the sockets that cannot be opened.
    async fn follow_ingresses(&self) {
        let listeners = self.listeners();
        if !self.proxy.router.needs_ingress_ports() {
            listeners.iter().for_each(|listener| listener.closed.cancel());
            *self.listeners.locked() = Listeners::default();
            if listeners.iter().next().is_some() {
                self.report_listening();
            }
            return;
        }
        let wanted = [
            (listeners.http, self.options.http, Role::Http),
            (listeners.https, self.options.https, Role::Https),
        ];
        for (_, address, role) in wanted.into_iter().filter(|(listener, _, _)| listener.is_none()) {
            match Listener::open(address, role) {
                Ok(listener) => self.add(listener).await,
                Err(error) => self.report_unavailable(address, &error),
            }
        }
    }

    fn report_unavailable(&self, address: SocketAddr, error: &io::Error) {
        let is_new = self.unavailable.locked().insert(address);
        if is_new {
            let message = match error.kind() {
                io::ErrorKind::AddrInUse => {
                    "another program listens there: stop it, or give the proxy another port".to_owned()
                }
                _ => error.to_string(),
            };
            self.proxy
                .reporter
                .emit(&Report::Unavailable { address, message });
        }
    }

    async fn add(&self, listener: Listener) {
        if listener.role == Role::Https {
            self.proxy.https_port.store(listener.address.port(), Relaxed);
        }
        self.threads.open(&listener).await;
        self.listeners.locked().add(listener);
        self.report_listening();
    }

    fn report_listening(&self) {
        let listeners = self.listeners();
        let address = |listener: Option<Listener>| listener.map(|listener| listener.address);
        self.proxy.reporter.emit(&Report::Listening {
            http: address(listeners.http),
            https: address(listeners.https),
        });
    }

    fn listeners(&self) -> Listeners {
        self.listeners.locked().clone()
    }

    fn emit(&self, applied: AppliedFacts) {
        for notice in applied.notices {
            self.proxy.reporter.emit(&Report::Notice(notice));
        }
        self.proxy.reporter.emit(&Report::Applied(applied.revision));
    }

    fn report_traffic(&self) {
        for host in self.proxy.router.hosts() {
            for traffic in host.routes().filter_map(|route| route.take_traffic()) {
                self.proxy.reporter.emit(&Report::Traffic(traffic));
            }
            for notice in host.routes().filter_map(|route| route.take_failure()) {
                self.proxy.reporter.emit(&Report::Notice(notice));
            }
        }
    }
}

/// Distinguishes a file from others that have its path later.
fn file_id(path: &Path) -> Option<(u64, i64, i64)> {
    let file = std::fs::metadata(path).ok()?;
    Some((file.ino(), file.ctime(), file.ctime_nsec()))
}

/// Resolves after another process has taken over the sockets.
async fn is_replaced(task: &mut Option<tokio::task::JoinHandle<()>>) {
    match task {
        // The task ends only with a handover.
        Some(task) => drop(task.await),
        None => std::future::pending().await,
    }
}
