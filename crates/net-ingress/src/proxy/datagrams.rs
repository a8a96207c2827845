//! Relays the datagrams of a UDP listener. Each client address is a flow with a socket of its own, which stays with one endpoint.

use std::{
    collections::HashMap,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use skep_sys::Locked;
use tokio::{io::Interest, net::UdpSocket, time::interval};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    routes::{Route, Router, gateway::SocketId},
    upstream::EndpointChoice,
};

/// The most flows of a listener; beyond them, the quieter half is dropped.
const FLOWS_MAX: usize = 4096;

/// A flow ends after so long without a datagram, as a stream of the kernel's connection tracking does.
const QUIET_MAX: Duration = Duration::from_secs(120);

/// How often flows are checked for silence and for endpoints that are gone.
const SWEEP: Duration = Duration::from_secs(1);

const DATAGRAM_BYTES_MAX: usize = 1 << 16;

struct Flow {
    socket: Arc<UdpSocket>,
    endpoint: SocketAddr,
    route: Arc<Route>,
    last_active: Arc<Mutex<Instant>>,
    _answers: AbortOnDropHandle<()>,
}

/// Serves a socket until the future is dropped. Datagrams that cannot be passed on are lost, as on any network.
pub(crate) async fn relay_datagrams(socket: UdpSocket, id: SocketId, router: Arc<Router>) {
    let socket = Arc::new(socket);
    let mut flows = HashMap::<SocketAddr, Flow>::new();
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    let mut sweep = interval(SWEEP);
    loop {
        let (length, client) = tokio::select! {
            received = socket.recv_from(&mut buffer) => match received {
                Ok(received) => received,
                Err(_) => continue,
            },
            _ = sweep.tick() => {
                let rule = router.port(id).and_then(|port| port.listener("")?.rule_for(""));
                flows.retain(|_, flow| rule.as_ref().is_some_and(|rule| rule.has(&flow.route.upstream)) && flow.is_alive());
                continue;
            }
        };
        if !flows.contains_key(&client) {
            evict(&mut flows);
            let route = router
                .port(id)
                .and_then(|port| port.listener("")?.backend_for(""));
            let Some(route) = route else { continue };
            flows.extend(
                Flow::open(route, &socket, client)
                    .await
                    .map(|flow| (client, flow)),
            );
        }
        if let Some(flow) = flows.get(&client) {
            *flow.last_active.locked() = Instant::now();
            drop(flow.socket.send(&buffer[..length]).await);
        }
    }
}

fn evict(flows: &mut HashMap<SocketAddr, Flow>) {
    if flows.len() >= FLOWS_MAX {
        let mut times = Vec::from_iter(flows.values().map(|flow| *flow.last_active.locked()));
        let median = *times.select_nth_unstable(FLOWS_MAX / 2).1;
        flows.retain(|_, flow| *flow.last_active.locked() > median);
    }
}

impl Flow {
    async fn open(route: Arc<Route>, listener: &Arc<UdpSocket>, client: SocketAddr) -> Option<Self> {
        let endpoint = route.upstream.choose(EndpointChoice::Any, &[])?.address;
        let any: SocketAddr = if endpoint.is_ipv4() {
            (Ipv4Addr::UNSPECIFIED, 0).into()
        } else {
            (Ipv6Addr::UNSPECIFIED, 0).into()
        };
        let socket = Arc::new(UdpSocket::bind(any).await.ok()?);
        socket.connect(endpoint).await.ok()?;
        let last_active = Arc::new(Mutex::new(Instant::now()));
        let answers = pass_answers(
            Arc::clone(&socket),
            Arc::clone(listener),
            client,
            Arc::clone(&last_active),
        );
        Some(Self {
            socket,
            endpoint,
            route,
            last_active,
            _answers: AbortOnDropHandle::new(tokio::spawn(answers)),
        })
    }

    fn is_alive(&self) -> bool {
        let endpoints = self.route.upstream.endpoints();
        self.last_active.locked().elapsed() < QUIET_MAX
            && endpoints.list.iter().any(|one| one.address == self.endpoint)
    }
}

/// A flow that waits holds no buffer.
async fn pass_answers(
    socket: Arc<UdpSocket>,
    listener: Arc<UdpSocket>,
    client: SocketAddr,
    last_active: Arc<Mutex<Instant>>,
) {
    while socket.ready(Interest::READABLE).await.is_ok() {
        let mut buffer = Vec::with_capacity(DATAGRAM_BYTES_MAX);
        if socket.try_recv_buf(&mut buffer).is_ok() {
            *last_active.locked() = Instant::now();
            drop(listener.send_to(&buffer, client).await);
        }
    }
}
