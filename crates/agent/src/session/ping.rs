//! Times a DNS query and a round trip from within a pod's network namespace, so that its image needs no tools.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::{Duration, Instant},
};

use prost::Message;
use skep_api::{DnsPolicy, Pod};
use skep_net_kernel::Echoes;
use skep_net_plan::mesh::PROXY_MARK;
use skep_proto::{PingResponse, PingTask, Timing, tunnel_up::Message as Up};
use socket2::{Domain, Protocol, Socket, Type};
use tokio::{
    net::{TcpSocket, UdpSocket},
    time::timeout,
};

use super::{
    port_forward::PodNetwork,
    tunnel::{Tunnel, TunnelHandles},
};
use crate::streams::Refusal;

const TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn serve(tunnel: &mut Tunnel, task: PingTask) -> Result<(), Refusal> {
    let handles = &tunnel.handles;
    let uid = &tunnel.pod_uid;
    let pod = handles
        .roster
        .all()
        .into_iter()
        .find(|pod| pod.metadata.uid == *uid);
    let (Some(pod), Some(network)) = (pod, PodNetwork::find(handles, uid).await?) else {
        return Err(Refusal::new("BadRequest", "the pod to ping from is not running"));
    };
    let is_ipv6 = task.address.contains(':');
    let dns = timing(resolve(handles, &pod, &network, &task.dns_name, is_ipv6)).await;
    let round_trip = timing(round_trip(&network, &task)).await;
    let response = PingResponse {
        task: Some(task),
        dns: Some(dns),
        round_trip: Some(round_trip),
    };
    tunnel.send(Up::Stdout(response.encode_to_vec())).await;
    Ok(())
}

async fn timing(probe: impl Future<Output = io::Result<Duration>>) -> Timing {
    let (took, error) = match timeout(TIMEOUT, probe).await {
        Ok(Ok(took)) => (took, String::new()),
        Ok(Err(error)) => (Duration::ZERO, error.to_string()),
        Err(_) => (
            Duration::ZERO,
            format!("no answer within {} s", TIMEOUT.as_secs()),
        ),
    };
    Timing {
        micros: took.as_micros() as u64,
        error,
    }
}

async fn round_trip(network: &PodNetwork, task: &PingTask) -> io::Result<Duration> {
    let address: IpAddr = task.address.parse().map_err(io::Error::other)?;
    let target = SocketAddr::new(address, task.port.try_into().map_err(io::Error::other)?);
    if task.port == 0 {
        return echo(network, target).await;
    }
    let socket = open(network, target, Type::STREAM, Protocol::TCP)?;
    // The pod's own proxy for mutual TLS would answer the handshake. An agent that may not set marks runs no proxies.
    drop(socket.set_mark(PROXY_MARK));
    let socket = TcpSocket::from_std_stream(socket.into());
    let start = Instant::now();
    socket.connect(target).await.map(|_stream| start.elapsed())
}

async fn echo(network: &PodNetwork, target: SocketAddr) -> io::Result<Duration> {
    if target.is_ipv6() {
        // RFC 4443, section 4. The kernel adds the checksum, and passes no IP header.
        let [high, low] = rand::random::<[u8; 2]>();
        let socket = open(network, target, Type::RAW, Protocol::ICMPV6)?;
        let is_reply =
            |packet: &[u8]| matches!(packet, [129, _, _, _, id @ ..] if id.starts_with(&[high, low]));
        return Ok(
            exchange(socket, target, &[128, 0, 0, 0, high, low, 0, 0], is_reply)
                .await?
                .0,
        );
    }
    let socket = open(network, target, Type::RAW, Protocol::ICMPV4)?;
    let id = rand::random();
    let is_reply = |packet: &[u8]| Echoes::is_reply(packet, id);
    Ok(exchange(socket, target, &Echoes::request(id), is_reply).await?.0)
}

/// Queries the pod's first name server for an address of one family (RFC 1035, RFC 3596). An answer without one is `NotFound`.
pub(super) async fn resolve(
    handles: &TunnelHandles,
    pod: &Pod,
    network: &PodNetwork,
    name: &str,
    is_ipv6: bool,
) -> io::Result<Duration> {
    if !handles.config.connects_pods() {
        return Err(io::Error::other(
            "the node has no cluster DNS: the engine connects its pods",
        ));
    }
    let policy = pod.spec.dns_policy;
    if policy == DnsPolicy::Default || policy == DnsPolicy::ClusterFirst && pod.spec.host_network {
        return Err(io::Error::other(
            "the pod's dnsPolicy leaves it without cluster DNS",
        ));
    }
    let servers = handles
        .network
        .names(pod, &handles.machine.facts().resolv_conf)
        .0
        .servers();
    let server = *servers
        .first()
        .ok_or_else(|| io::Error::other("the pod has no name server"))?;
    let query = dns_query(rand::random(), name, is_ipv6);
    let socket = open(network, server, Type::DGRAM, Protocol::UDP)?;
    let (took, answer) = exchange(socket, server, &query, |packet| packet.starts_with(&query[..2])).await?;
    match answer[..] {
        [_, _, _, flags, _, _, high, low, ..] if flags.trailing_zeros() >= 4 && [high, low] != [0, 0] => {
            Ok(took)
        }
        _ => Err(io::Error::new(
            io::ErrorKind::NotFound,
            format!("{} has no address for the name", server.ip()),
        )),
    }
}

fn dns_query(id: u16, name: &str, is_ipv6: bool) -> Vec<u8> {
    const RECURSION_DESIRED: u16 = 0x0100;
    const A: u8 = 1;
    const AAAA: u8 = 28;
    const INTERNET: u8 = 1;
    let mut query = [id, RECURSION_DESIRED, 1, 0, 0, 0].map(u16::to_be_bytes).concat();
    for label in name.split('.').chain([""]) {
        query.push(label.len() as u8);
        query.extend(label.bytes());
    }
    query.extend([0, if is_ipv6 { AAAA } else { A }, 0, INTERNET]);
    query
}

/// Sends a datagram, and waits for its answer.
async fn exchange(
    socket: Socket,
    target: SocketAddr,
    request: &[u8],
    is_answer: impl Fn(&[u8]) -> bool,
) -> io::Result<(Duration, Vec<u8>)> {
    socket.connect(&target.into())?;
    let socket = UdpSocket::from_std(socket.into())?;
    let mut buffer = [0; 512];
    socket.writable().await?;
    let start = Instant::now();
    socket.send(request).await?;
    loop {
        let length = socket.recv(&mut buffer).await?;
        if is_answer(&buffer[..length]) {
            return Ok((start.elapsed(), buffer[..length].to_vec()));
        }
    }
}

fn open(network: &PodNetwork, target: SocketAddr, r#type: Type, protocol: Protocol) -> io::Result<Socket> {
    network.within(|| Socket::new(Domain::for_address(target), r#type.nonblocking(), Some(protocol)))
}
