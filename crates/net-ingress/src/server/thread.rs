//! The worker threads, each with a runtime of its own. All accept from the same sockets, and pass new connections on to threads
//! with fewer.

use std::{
    future::poll_fn,
    io,
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    task::Poll,
    thread,
    time::Duration,
};

use skep_sys::Locked;
use tokio::{
    net::{TcpListener, TcpStream},
    runtime::Builder,
    sync::{mpsc, oneshot},
    time::sleep,
};
use tokio_util::task::TaskTracker;

use super::{Client, Listener, Role, Shutdown, connection, gateway, listeners::BACKLOG, tls::Tls};
use crate::{
    proxy::{Proxy, Worker},
    routes::gateway::SocketId,
    upstream::Pool,
};

/// The tolerated difference in the number of connections between threads.
const SLACK: usize = 4;

const STACK_BYTES: usize = 1 << 20;

/// The pause if all file descriptors are in use.
const EXHAUSTED: Duration = Duration::from_millis(50);

/// All threads.
pub(crate) struct Threads {
    inboxes: Arc<[Inbox]>,
    pub(crate) tasks: TaskTracker,
}

/// The channel to a thread, and its number of connections.
struct Inbox {
    assignments: mpsc::Sender<Assignment>,
    connections: AtomicUsize,
}

enum Assignment {
    Listener(Listener),
    Connection(std::net::TcpStream, SocketAddr, Listener),
    /// Answered with the last failure to accept since the check before.
    Check(oneshot::Sender<Option<io::Error>>),
}

/// One thread.
struct Server {
    index: usize,
    inboxes: Arc<[Inbox]>,
    worker: Arc<Worker>,
    shutdown: Shutdown,
    tls: Tls,
    accept_error: Mutex<Option<io::Error>>,
}

/// Counts a connection until it is dropped.
struct Counted(Arc<[Inbox]>, usize);

impl Threads {
    /// Starts the threads.
    ///
    /// # Errors
    /// If threads cannot be started.
    pub(crate) fn start(count: usize, proxy: &Arc<Proxy>, shutdown: &Shutdown) -> io::Result<Self> {
        let tasks = TaskTracker::new();
        let tls = Tls::new(Arc::clone(&proxy.router));
        let (inboxes, assignments): (Vec<_>, Vec<_>) = (0..count)
            .map(|_| {
                let (assignments, given) = mpsc::channel(1024);
                let connections = AtomicUsize::new(0);
                (
                    Inbox {
                        assignments,
                        connections,
                    },
                    given,
                )
            })
            .unzip();
        let inboxes: Arc<[Inbox]> = inboxes.into();
        for (index, given) in assignments.into_iter().enumerate() {
            let server = Arc::new(Server {
                index,
                inboxes: Arc::clone(&inboxes),
                worker: Arc::new(Worker {
                    proxy: Arc::clone(proxy),
                    pool: Pool::default(),
                    tasks: tasks.clone(),
                    mesh: None,
                }),
                shutdown: shutdown.child(),
                tls: tls.clone(),
                accept_error: Mutex::default(),
            });
            let runtime = Builder::new_current_thread().enable_all().build()?;
            thread::Builder::new()
                .name(format!("ingress-{index}"))
                .stack_size(STACK_BYTES)
                .spawn(move || runtime.block_on(server.run(given)))?;
        }
        Ok(Self { inboxes, tasks })
    }

    /// Asks each thread, on the path that new connections take, whether it accepts them. Never resolves while a thread hangs.
    pub(crate) fn check(&self) -> impl Future<Output = Result<(), String>> + use<> {
        let inboxes = Arc::clone(&self.inboxes);
        async move {
            let mut result = Ok(());
            for inbox in &*inboxes {
                let (reply, answer) = oneshot::channel();
                drop(inbox.assignments.send(Assignment::Check(reply)).await);
                match answer.await {
                    Ok(None) => {}
                    Ok(Some(error)) => result = Err(format!("it cannot accept connections: {error}")),
                    Err(_) => result = Err("one of its threads has ended".to_owned()),
                }
            }
            result
        }
    }

    /// Makes all threads accept connections from a socket.
    pub(crate) async fn open(&self, listener: &Listener) {
        for inbox in &*self.inboxes {
            // An error means that the thread has ended, and with it the process.
            let _ = inbox
                .assignments
                .send(Assignment::Listener(listener.clone()))
                .await;
        }
    }
}

impl Server {
    async fn run(self: Arc<Self>, mut given: mpsc::Receiver<Assignment>) {
        let worker = Arc::clone(&self.worker);
        tokio::spawn(async move { worker.pool.reap_idle().await });
        loop {
            let assignment = tokio::select! {
                assignment = given.recv() => assignment,
                () = self.shutdown.over.cancelled() => None,
            };
            let Some(assignment) = assignment else { return };
            match assignment {
                Assignment::Listener(listener) => {
                    let server = Arc::clone(&self);
                    self.worker.tasks.spawn(async move {
                        if let Err(error) = server.accept(listener).await {
                            tracing::error!("cannot accept connections: {error}");
                        }
                    });
                }
                Assignment::Check(reply) => drop(reply.send(self.accept_error.locked().take())),
                Assignment::Connection(stream, peer, listener) => match TcpStream::from_std(stream) {
                    Ok(stream) => self.serve(stream, peer, &listener),
                    Err(error) => tracing::warn!("{peer}: {error}"),
                },
            }
        }
    }

    /// Accepts connections until shutdown, including those that are queued by then.
    async fn accept(self: Arc<Self>, listener: Listener) -> io::Result<()> {
        let socket = TcpListener::from_std(listener.socket.try_clone()?)?;
        loop {
            let accepted = tokio::select! {
                biased;
                () = self.shutdown.started.cancelled() => break,
                () = listener.closed.cancelled() => break,
                accepted = socket.accept() => accepted,
            };
            match accepted {
                Ok((stream, peer)) => self.dispatch(stream, peer, &listener),
                Err(error) if is_about_connection(&error) => {}
                Err(error) => {
                    tracing::warn!("cannot accept a connection: {error}");
                    *self.accept_error.locked() = Some(error);
                    sleep(EXHAUSTED).await;
                }
            }
        }
        for _ in 0..BACKLOG {
            let waiting = poll_fn(|cx| Poll::Ready(socket.poll_accept(cx)));
            let Poll::Ready(Ok((stream, peer))) = waiting.await else {
                break;
            };
            self.serve(stream, peer, &listener);
        }
        Ok(())
    }

    /// Serves a connection, or passes it on to the thread with the fewest.
    fn dispatch(self: &Arc<Self>, stream: TcpStream, peer: SocketAddr, listener: &Listener) {
        let load = |inbox: &Inbox| inbox.connections.load(Relaxed);
        let idlest = self.inboxes.iter().min_by_key(|inbox| load(inbox));
        let better = idlest.filter(|idlest| load(idlest) + SLACK < load(&self.inboxes[self.index]));
        let Some(dispatch) = better.and_then(|better| better.assignments.try_reserve().ok()) else {
            return self.serve(stream, peer, listener);
        };
        match stream.into_std() {
            Ok(stream) => dispatch.send(Assignment::Connection(stream, peer, listener.clone())),
            Err(error) => tracing::warn!("{peer}: {error}"),
        }
    }

    fn serve(self: &Arc<Self>, stream: TcpStream, peer: SocketAddr, listener: &Listener) {
        let counted = Counted::new(Arc::clone(&self.inboxes), self.index);
        let worker = Arc::clone(&self.worker);
        let shutdown = self.shutdown.clone();
        if listener.role == Role::Gateway {
            let id = SocketId {
                address: listener.address,
                is_udp: false,
            };
            let Some(port) = worker.proxy.router.port(id) else {
                return;
            };
            let mut client = Client::new(peer.ip(), port.number, port.protocol().is_tls());
            client.gateway = Some(id);
            return self.spawn(gateway::serve(worker, shutdown, stream, client, port), counted);
        }
        let is_https = listener.role == Role::Https;
        let client = Client::new(peer.ip(), listener.address.port(), is_https);
        let tls = is_https.then(|| self.tls.clone());
        self.spawn(connection::serve(worker, shutdown, stream, client, tls), counted);
    }

    fn spawn(&self, serving: impl Future<Output = ()> + Send + 'static, counted: Counted) {
        self.worker.tasks.spawn(async move {
            serving.await;
            drop(counted);
        });
    }
}

impl Counted {
    fn new(inboxes: Arc<[Inbox]>, index: usize) -> Self {
        inboxes[index].connections.fetch_add(1, Relaxed);
        Self(inboxes, index)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0[self.1].connections.fetch_sub(1, Relaxed);
    }
}

/// True for errors that concern only the connection to be accepted.
fn is_about_connection(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    [ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted].contains(&error.kind())
}
