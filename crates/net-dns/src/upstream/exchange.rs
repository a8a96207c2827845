//! Sends a query to a name server.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use tokio::net::{TcpStream, UdpSocket};

use super::Question;
use crate::{
    framing,
    wire::{Relayed, answers, is_malformed, is_truncated},
};

/// More than servers send over UDP, as each query advertises the size limit.
const ANSWER_MAX: usize = 4096;

/// Returns the answer, or an error on a timeout or a server failure.
pub(super) async fn query(server: SocketAddr, question: &Question) -> io::Result<Relayed> {
    let mut request = question.message(true);
    let mut answer = over_udp(server, &request).await?;
    if is_malformed(&answer) {
        // Old servers do not know EDNS.
        request = question.message(false);
        answer = over_udp(server, &request).await?;
    }
    if is_truncated(&answer) {
        // A part is better than nothing where TCP does not get through.
        answer = over_tcp(server, &request).await.unwrap_or(answer);
    }
    Relayed::parse(answer).ok_or_else(|| io::Error::other("the name server could not answer"))
}

/// Uses a socket, and thereby a random source port, for each query, which makes answers hard to forge.
pub(crate) async fn over_udp(server: SocketAddr, request: &[u8]) -> io::Result<Vec<u8>> {
    let any: IpAddr = match server {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(server).await?;
    socket.send(request).await?;
    let mut answer = vec![0; ANSWER_MAX];
    loop {
        let length = socket.recv(&mut answer).await?;
        if answers(request, &answer[..length]) {
            answer.truncate(length);
            return Ok(answer);
        }
    }
}

pub(crate) async fn over_tcp(server: SocketAddr, request: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect(server).await?;
    framing::write(&mut stream, request).await?;
    let answer = framing::read(&mut stream).await?;
    if answers(request, &answer) {
        Ok(answer)
    } else {
        Err(io::Error::other("the name server answered another question"))
    }
}
