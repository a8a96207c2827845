//! Sends a query to a name server.

use std::{io, net::SocketAddr, os::fd::BorrowedFd};

use socket2::{Domain, Socket, Type};
use tokio::net::{TcpSocket, UdpSocket};

use super::Question;
use crate::{
    framing,
    sockets::in_namespace,
    wire::{Relayed, answers, is_malformed, is_truncated},
};

/// More than servers send over UDP, as each query advertises the size limit.
const ANSWER_MAX: usize = 4096;

/// Returns the answer, or an error on a timeout or a server failure. `from` is a network namespace other than our own.
pub(super) async fn query(
    server: SocketAddr,
    question: &Question,
    from: Option<BorrowedFd<'_>>,
) -> io::Result<Relayed> {
    let mut request = question.message(true);
    let mut answer = over_udp(server, &request, from).await?;
    if is_malformed(&answer) {
        // Old servers do not know EDNS.
        request = question.message(false);
        answer = over_udp(server, &request, from).await?;
    }
    if is_truncated(&answer) {
        // A part is better than nothing where TCP does not get through.
        answer = over_tcp(server, &request, from).await.unwrap_or(answer);
    }
    Relayed::parse(answer).ok_or_else(|| io::Error::other("the name server could not answer"))
}

/// Uses a socket, and thereby a random source port, for each query, which makes answers hard to forge.
pub(crate) async fn over_udp(
    server: SocketAddr,
    request: &[u8],
    from: Option<BorrowedFd<'_>>,
) -> io::Result<Vec<u8>> {
    let socket = UdpSocket::from_std(socket(server, Type::DGRAM, from)?.into())?;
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

pub(crate) async fn over_tcp(
    server: SocketAddr,
    request: &[u8],
    from: Option<BorrowedFd<'_>>,
) -> io::Result<Vec<u8>> {
    let mut stream = TcpSocket::from_std_stream(socket(server, Type::STREAM, from)?.into())
        .connect(server)
        .await?;
    framing::write(&mut stream, request).await?;
    let answer = framing::read(&mut stream).await?;
    if answers(request, &answer) {
        Ok(answer)
    } else {
        Err(io::Error::other("the name server answered another question"))
    }
}

fn socket(server: SocketAddr, kind: Type, namespace: Option<BorrowedFd<'_>>) -> io::Result<Socket> {
    let open = || Socket::new(Domain::for_address(server), kind, None);
    let socket = namespace.map_or_else(open, |namespace| in_namespace(namespace, open))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}
