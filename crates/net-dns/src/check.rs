//! The resolver's check of itself: one query over UDP, through the code that answers pods.

use std::{io, net::Ipv4Addr, sync::Arc, time::Duration};

use tokio::{net::UdpSocket, time::timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    client::{Message, RecordType, Response},
    responder::Responder,
    udp,
};

const TIMEOUT: Duration = Duration::from_secs(3);

/// Uses loopback, and not the sockets of a pod: a pod's own firewall must not make the node's resolver look broken.
pub(crate) async fn query(responder: Arc<Responder>, name: &str) -> io::Result<()> {
    let server = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let client = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    // Connected, the sockets hear nobody else.
    server.connect(client.local_addr()?).await?;
    client.connect(server.local_addr()?).await?;
    let _serving = AbortOnDropHandle::new(tokio::spawn(udp::serve(responder, Arc::new(server))));
    let query = Message::query(name, RecordType::Txt).ok_or(io::ErrorKind::InvalidInput)?;
    client.send(query.bytes()).await?;
    let mut buffer = [0; 512];
    let length = timeout(TIMEOUT, client.recv(&mut buffer)).await??;
    let response = Response::parse(&buffer[..length]).ok_or(io::ErrorKind::InvalidData)?;
    if response.answers.is_empty() {
        return Err(io::Error::other(response.code_name()));
    }
    Ok(())
}
