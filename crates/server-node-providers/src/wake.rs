//! Wake-on-LAN. Packets are repeated with each sync until the node is ready; powering off is the agent's part.

use std::{io, net::Ipv4Addr};

use skep_api::Machine;
use tokio::net::UdpSocket;

use crate::{ProviderError, config::WakeOnLan};

pub(crate) async fn sync(network: &WakeOnLan, waking: &[Machine]) -> Result<(), ProviderError> {
    let failed =
        |error: io::Error| ProviderError::Failed(format!("cannot send to {}: {error}", network.broadcast));
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))
        .await
        .map_err(failed)?;
    socket.set_broadcast(true).map_err(failed)?;
    // Fails without a route: then no machine is powered off that could not be woken.
    socket.connect(network.broadcast).await.map_err(failed)?;
    for packet in waking.iter().filter_map(|machine| magic_packet(&machine.id)) {
        socket.send(&packet).await.map_err(failed)?;
    }
    Ok(())
}

/// Six bytes 0xff, then the MAC address sixteen times.
fn magic_packet(address: &str) -> Option<Vec<u8>> {
    let bytes: Vec<u8> = address
        .split(':')
        .map(|byte| u8::from_str_radix(byte, 16).ok())
        .collect::<Option<_>>()?;
    (bytes.len() == 6).then(|| [vec![0xff; 6], bytes.repeat(16)].concat())
}
