//! The network between machines: byte streams with delays, which stall while a connection is cut, and break when a machine
//! goes down.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::pending,
    io,
    ops::Range,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_pki::{Connecting, Io, Network};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, ReadHalf, WriteHalf, duplex, split},
    sync::{mpsc, watch},
    time::sleep,
};

use crate::{random, trace::note};

/// The most bytes in flight in a stream.
const WINDOW_BYTES: usize = 256 * 1024;

/// The most streams waiting to be accepted.
const BACKLOG: usize = 128;

/// The network. Clones share it.
#[derive(Clone, Default)]
pub(super) struct SimNetwork {
    shared: Arc<Mutex<Shared>>,
    /// Notified when connections are cut or repaired, and when machines start or stop.
    changes: Arc<watch::Sender<u64>>,
}

struct Shared {
    /// Listeners by address.
    listeners: BTreeMap<String, SimListener>,
    /// Pairs of machines without a connection, in alphabetical order.
    cut: BTreeSet<(String, String)>,
    incarnations: BTreeMap<String, Incarnation>,
    /// Delay in microseconds.
    delay: Range<u64>,
    streams: u64,
    bytes: u64,
}

impl Default for Shared {
    fn default() -> Self {
        Self {
            listeners: BTreeMap::new(),
            cut: BTreeSet::new(),
            incarnations: BTreeMap::new(),
            delay: 100..500,
            streams: 0,
            bytes: 0,
        }
    }
}

struct SimListener {
    host: String,
    streams: mpsc::Sender<Box<dyn Io>>,
}

/// A run of a machine's process; ends with a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Incarnation {
    number: u32,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Up,
    /// The process has ended, and the machine resets its connections.
    Ended,
    /// The machine is down and does not answer.
    Silent,
}

/// An end of a stream: a machine, and the number of its run.
type StreamEnd = (String, u32);

/// The outcome for data in flight.
enum Delivery {
    Arrives,
    Waits,
    /// The stream is closed, and the other end is notified.
    Breaks,
    /// The data is lost silently.
    Vanishes,
}

impl SimNetwork {
    /// The network for a new run of a machine; streams of earlier runs are void.
    pub(super) fn begin(&self, host: &str) -> Arc<dyn Network> {
        let number = self.with(|shared| {
            let incarnation = shared.incarnations.entry(host.to_owned()).or_insert(Incarnation {
                number: 0,
                state: State::Up,
            });
            incarnation.number += 1;
            incarnation.state = State::Up;
            incarnation.number
        });
        self.notify();
        let wires = self.clone();
        let me = (host.to_owned(), number);
        Arc::new(HostNetwork { wires, me })
    }

    /// Ends the current run of a machine: its process is killed, or its power is cut.
    pub(super) fn end(&self, host: &str, silently: bool) {
        self.with(|shared| {
            if let Some(incarnation) = shared.incarnations.get_mut(host) {
                incarnation.state = if silently { State::Silent } else { State::Ended };
            }
            shared.listeners.retain(|_, listener| listener.host != host);
        });
        self.notify();
    }

    /// Cuts the connection between two machines.
    pub(super) fn cut(&self, one: &str, other: &str) {
        self.with(|shared| shared.cut.insert(pair(one, other)));
        self.notify();
    }

    pub(super) fn is_cut(&self, one: &str, other: &str) -> bool {
        self.with(|shared| shared.cut.contains(&pair(one, other)))
    }

    pub(super) fn heal(&self) {
        self.with(|shared| shared.cut.clear());
        self.notify();
    }

    /// Sets the delay, in microseconds.
    pub(super) fn set_delay(&self, delay: Range<u64>) {
        self.with(|shared| shared.delay = delay);
    }

    /// Statistics: number of streams and bytes.
    pub(super) fn summary(&self) -> String {
        self.with(|shared| format!("{} streams, {} kB", shared.streams, shared.bytes / 1000))
    }

    /// Connects to an address, from a run of a machine.
    pub(super) async fn connect(&self, me: StreamEnd, address: String) -> io::Result<DuplexStream> {
        let mut changes = self.changes.subscribe();
        loop {
            changes.borrow_and_update();
            self.travel().await;
            let listener = self.with(|shared| {
                let listener = shared.listeners.get(&address);
                listener.map(|listener| (listener.host.clone(), listener.streams.clone()))
            });
            let host = listener
                .as_ref()
                .map_or_else(|| host_of(&address), |(host, _)| host.clone());
            match (
                self.delivery(&me, &(host.clone(), self.incarnation(&host))),
                listener,
            ) {
                (Delivery::Arrives, Some((host, streams))) => return self.open(me, &host, &streams),
                (Delivery::Arrives | Delivery::Breaks, _) => {
                    return Err(io::ErrorKind::ConnectionRefused.into());
                }
                (Delivery::Waits | Delivery::Vanishes, _) => {
                    // No answer until something changes.
                    changes.changed().await.ok();
                }
            }
        }
    }

    fn open(
        &self,
        me: StreamEnd,
        host: &str,
        streams: &mpsc::Sender<Box<dyn Io>>,
    ) -> io::Result<DuplexStream> {
        let there = (host.to_owned(), self.incarnation(host));
        let number = self.with(|shared| {
            shared.streams += 1;
            shared.streams
        });
        note!("stream {number} {}>{host}", me.0);
        let (mine, my_end) = duplex(WINDOW_BYTES);
        let (theirs, their_end) = duplex(WINDOW_BYTES);
        streams
            .try_send(Box::new(theirs))
            .map_err(|_| io::Error::from(io::ErrorKind::ConnectionRefused))?;
        let (my_read, my_write) = split(my_end);
        let (their_read, their_write) = split(their_end);
        let up = Pump {
            wires: self.clone(),
            number,
            from: me.clone(),
            to: there.clone(),
        };
        let down = Pump {
            wires: self.clone(),
            number,
            from: there,
            to: me,
        };
        let broken = Arc::new(watch::Sender::new(false));
        tokio::spawn(up.run(my_read, their_write, broken.clone()));
        tokio::spawn(down.run(their_read, my_write, broken));
        Ok(mine)
    }

    async fn travel(&self) {
        let delay = self.with(|shared| shared.delay.clone());
        sleep(Duration::from_micros(random::range(delay))).await;
    }

    fn incarnation(&self, host: &str) -> u32 {
        self.with(|shared| {
            shared
                .incarnations
                .get(host)
                .map_or(0, |incarnation| incarnation.number)
        })
    }

    /// Determines what happens to data sent between two ends.
    fn delivery(&self, from: &StreamEnd, to: &StreamEnd) -> Delivery {
        self.with(|shared| {
            let state = |end: &StreamEnd| match shared.incarnations.get(&end.0) {
                // The machine runs again, and resets streams of its earlier run.
                Some(incarnation) if incarnation.number != end.1 => State::Ended,
                Some(incarnation) => incarnation.state,
                None => State::Silent,
            };
            let is_cut = shared.cut.contains(&pair(&from.0, &to.0));
            match (state(from), state(to)) {
                (State::Silent, _) | (_, State::Silent) => Delivery::Vanishes,
                _ if is_cut => Delivery::Waits,
                (State::Up, State::Up) => Delivery::Arrives,
                _ => Delivery::Breaks,
            }
        })
    }

    fn notify(&self) {
        self.changes.send_modify(|changes| *changes += 1);
    }

    fn with<T>(&self, work: impl FnOnce(&mut Shared) -> T) -> T {
        work(&mut self.shared.lock().unwrap())
    }
}

fn pair(one: &str, other: &str) -> (String, String) {
    let (one, other) = if one < other { (one, other) } else { (other, one) };
    (one.to_owned(), other.to_owned())
}

/// The machine of an address: `10.0.M.N:7443` belongs to server `sN`, whether it runs or not.
fn host_of(address: &str) -> String {
    let number = address.rsplit_once(':').and_then(|(ip, _)| ip.rsplit('.').next());
    format!("s{}", number.unwrap_or("?"))
}

/// The network, as seen by a machine.
struct HostNetwork {
    wires: SimNetwork,
    me: StreamEnd,
}

impl Network for HostNetwork {
    fn connect(&self, address: &str) -> Connecting {
        let wires = self.wires.clone();
        let me = self.me.clone();
        let address = address.to_owned();
        Box::pin(async move {
            let stream = wires.connect(me, address).await?;
            Ok(Box::new(stream) as Box<dyn Io>)
        })
    }

    fn listen(&self, address: &str) -> io::Result<mpsc::Receiver<Box<dyn Io>>> {
        let (streams, incoming) = mpsc::channel(BACKLOG);
        let host = self.me.0.clone();
        self.wires.with(|shared| {
            if shared
                .listeners
                .get(address)
                .is_some_and(|listener| !listener.streams.is_closed())
            {
                return Err(io::ErrorKind::AddrInUse.into());
            }
            shared
                .listeners
                .insert(address.to_owned(), SimListener { host, streams });
            Ok(incoming)
        })
    }
}

/// One direction of a stream.
struct Pump {
    wires: SimNetwork,
    number: u64,
    from: StreamEnd,
    to: StreamEnd,
}

impl Pump {
    /// Transfers bytes until one end closes or the stream breaks; then both ends are closed.
    async fn run(
        self,
        mut read: ReadHalf<DuplexStream>,
        mut write: WriteHalf<DuplexStream>,
        broken: Arc<watch::Sender<bool>>,
    ) {
        let mut breaks = broken.subscribe();
        tokio::select! {
            biased;
            _ = breaks.wait_for(|broken| *broken) => return,
            () = self.carry(&mut read, &mut write) => {}
        }
        write.shutdown().await.ok();
        if matches!(self.wires.delivery(&self.from, &self.to), Delivery::Breaks) {
            broken.send_replace(true);
        }
    }

    async fn carry(&self, read: &mut ReadHalf<DuplexStream>, write: &mut WriteHalf<DuplexStream>) {
        let mut bytes = vec![0; 64 * 1024];
        let mut changes = self.wires.changes.subscribe();
        loop {
            let count = tokio::select! {
                biased;
                count = read.read(&mut bytes) => count.unwrap_or(0),
                () = self.breaks(&mut changes) => 0,
            };
            self.wires.travel().await;
            if !self.may_pass().await {
                return;
            }
            if count == 0 {
                note!("stream {} {}>{} ends", self.number, self.from.0, self.to.0);
                return;
            }
            let bytes = &bytes[..count];
            note!(
                "stream {} {}>{} {count} bytes {:08x}",
                self.number,
                self.from.0,
                self.to.0,
                crc32fast::hash(bytes)
            );
            self.wires.with(|shared| shared.bytes += count as u64);
            if write.write_all(bytes).await.is_err() {
                return;
            }
        }
    }

    /// Waits while the connection is cut; false if the stream is broken. Never returns if the other end cannot be notified.
    async fn may_pass(&self) -> bool {
        let mut changes = self.wires.changes.subscribe();
        loop {
            changes.borrow_and_update();
            match self.wires.delivery(&self.from, &self.to) {
                Delivery::Arrives => return true,
                Delivery::Breaks => return false,
                Delivery::Waits | Delivery::Vanishes => {
                    if changes.changed().await.is_err() {
                        pending::<()>().await;
                    }
                }
            }
        }
    }

    /// Waits until one end is gone and the other can notice it.
    async fn breaks(&self, changes: &mut watch::Receiver<u64>) {
        loop {
            changes.borrow_and_update();
            if matches!(self.wires.delivery(&self.from, &self.to), Delivery::Breaks) {
                return;
            }
            if changes.changed().await.is_err() {
                pending::<()>().await;
            }
        }
    }
}
