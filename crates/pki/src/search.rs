//! Finds the servers of a cluster on the local network, by UDP broadcast or multicast, after their addresses have changed.
//!
//! A server answers on the number of its TCP port. An answer proves nothing: it is an address to try with mutual TLS.

use std::{
    collections::BTreeSet,
    convert::Infallible,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6},
    time::Duration,
};

use sha2::{Digest, Sha256};
use tokio::{net::UdpSocket, time::timeout};

use crate::Wire;

/// How long answers are waited for.
const ANSWER_TIME: Duration = Duration::from_millis(500);

/// The most addresses that a search returns.
const FOUND_MAX: usize = 16;

/// The pause after a failed receive.
const ERROR_PAUSE: Duration = Duration::from_millis(100);

/// Both are equally long, so that a forged sender gains nothing.
const QUERY: &str = "skep?";
const ANSWER: &str = "skep!";

impl Wire {
    /// The addresses, `host:port`, from which servers of the cluster answer. They are queried on the ports of their `known`
    /// addresses, on the link that has this machine's address `from`; else on that of the default route.
    pub async fn search(&self, cluster_id: &str, known: &[String], from: Option<IpAddr>) -> BTreeSet<String> {
        let is_loopback = |known: &&String| {
            known
                .parse()
                .is_ok_and(|known: SocketAddr| known.ip().is_loopback())
        };
        let remote = known.iter().filter(|known| !is_loopback(known));
        let ports: BTreeSet<u16> = remote
            .filter_map(|known| known.rsplit_once(':')?.1.parse().ok())
            .collect();
        let mut found = BTreeSet::new();
        if self.is_real() && !ports.is_empty() {
            let from = from.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
            let targets = ports.into_iter().map(|port| whole_link(from, port));
            // Without a link nobody is found.
            drop(
                timeout(
                    ANSWER_TIME,
                    query(cluster_id, from, targets.collect(), &mut found),
                )
                .await,
            );
        }
        found
    }

    /// Answers searches for a server that listens on this TCP address; on loopback there are none.
    ///
    /// # Errors
    /// If the UDP port is taken.
    pub async fn answer_searches(&self, cluster_id: &str, listening: SocketAddr) -> io::Result<Infallible> {
        if !self.is_real() || listening.ip().is_loopback() {
            return std::future::pending().await;
        }
        // Broadcasts reach no socket that is bound to an address.
        let any = skep_api::IpFamily::of(listening.ip()).unspecified();
        let socket = UdpSocket::bind((any, listening.port())).await?;
        answer(cluster_id, socket).await
    }
}

/// The address of all machines on the link of this machine's address `from`.
fn whole_link(from: IpAddr, port: u16) -> SocketAddr {
    const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
    let IpAddr::V6(from) = from else {
        return (Ipv4Addr::BROADCAST, port).into();
    };
    // Each line has an address and the index of its interface, both in hexadecimal.
    let table = std::fs::read_to_string("/proc/thread-self/net/if_inet6").unwrap_or_default();
    let own = format!("{:032x}", from.to_bits());
    let index = table
        .lines()
        .find_map(|line| line.strip_prefix(&own)?.split_whitespace().next());
    let index = index.and_then(|index| u32::from_str_radix(index, 16).ok());
    SocketAddrV6::new(ALL_NODES, port, 0, index.unwrap_or(0)).into()
}

async fn query(
    cluster_id: &str,
    from: IpAddr,
    targets: Vec<SocketAddr>,
    found: &mut BTreeSet<String>,
) -> io::Result<()> {
    let socket = UdpSocket::bind((from, 0)).await?;
    socket.set_broadcast(true)?;
    for target in targets {
        socket.send_to(&datagram(QUERY, cluster_id), target).await?;
    }
    let expected = datagram(ANSWER, cluster_id);
    let mut buffer = [0; 64];
    while found.len() < FOUND_MAX {
        let (length, server) = socket.recv_from(&mut buffer).await?;
        if buffer[..length] == expected {
            found.insert(server.to_string());
        }
    }
    Ok(())
}

async fn answer(cluster_id: &str, socket: UdpSocket) -> Infallible {
    let question = datagram(QUERY, cluster_id);
    let answer = datagram(ANSWER, cluster_id);
    let mut buffer = [0; 64];
    loop {
        match socket.recv_from(&mut buffer).await {
            Ok((length, from)) if buffer[..length] == question => drop(socket.send_to(&answer, from).await),
            Ok(_) => {}
            Err(_) => tokio::time::sleep(ERROR_PAUSE).await,
        }
    }
}

fn datagram(word: &str, cluster_id: &str) -> Vec<u8> {
    [word.as_bytes(), &Sha256::digest(cluster_id)[..16]].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_server_of_the_same_cluster_answers() {
        let mut servers = Vec::new();
        for cluster_id in ["theirs", "ours"] {
            let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
            servers.push(socket.local_addr().unwrap());
            tokio::spawn(answer(cluster_id, socket));
        }
        let mut found = BTreeSet::new();
        let querying = query("ours", Ipv4Addr::LOCALHOST.into(), servers.clone(), &mut found);
        assert!(timeout(ANSWER_TIME, querying).await.is_err());
        assert_eq!(found, BTreeSet::from([servers[1].to_string()]));
    }
}
