//! The ports on which programs of the machine listen, from the kernel's socket tables.

use std::{
    fs::File,
    io::{self, BufRead, BufReader},
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use skep_net_plan::Ports;

const TCP: u8 = 6;
const UDP: u8 = 17;

/// The states of a listening TCP socket, and of an unconnected UDP socket.
const LISTEN: &str = "0A";
const UNCONNECTED: &str = "07";

/// The TCP and UDP ports with a listener that other machines reach over IPv4, but not at `except`.
pub(crate) fn all(except: Option<IpAddr>) -> io::Result<Ports> {
    let mut ports = Ports::new();
    for (table, protocol) in [("tcp", TCP), ("tcp6", TCP), ("udp", UDP), ("udp6", UDP)] {
        let file = match File::open(format!("/proc/thread-self/net/{table}")) {
            // A kernel without IPv6.
            Err(error) if error.kind() == io::ErrorKind::NotFound && table.ends_with('6') => continue,
            file => file?,
        };
        for line in BufReader::new(file).lines().skip(1) {
            let line = line?;
            let mut fields = line.split_whitespace();
            let local = fields.nth(1);
            let state = fields.nth(1);
            match (protocol, state) {
                (TCP, Some(LISTEN)) | (UDP, Some(UNCONNECTED)) => {
                    ports.extend(
                        local
                            .and_then(|local| reachable_port(local, except))
                            .map(|port| (protocol, port)),
                    );
                }
                // Listeners precede the connections, of which there may be very many.
                (TCP, _) => break,
                _ => {}
            }
        }
    }
    Ok(ports)
}

/// Reads `ADDRESS:PORT` in hexadecimal; the address consists of 32-bit words in the machine's byte order.
fn reachable_port(local: &str, except: Option<IpAddr>) -> Option<u16> {
    let (address, port) = local.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..address.len()).step_by(8) {
        bytes.extend(
            u32::from_str_radix(address.get(start..start + 8)?, 16)
                .ok()?
                .to_ne_bytes(),
        );
    }
    let address = match <[u8; 16]>::try_from(bytes.as_slice()).map(Ipv6Addr::from) {
        Ok(Ipv6Addr::UNSPECIFIED) => Ipv4Addr::UNSPECIFIED,
        Ok(address) => address.to_ipv4_mapped()?,
        Err(_) => <[u8; 4]>::try_from(bytes).ok()?.into(),
    };
    u16::from_str_radix(port, 16)
        .ok()
        .filter(|_| !address.is_loopback() && except != Some(address.into()))
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, UdpSocket};

    use super::*;

    #[test]
    fn listeners_count_unless_they_are_on_loopback() {
        let [open, local] = ["0.0.0.0:0", "127.0.0.1:0"].map(|address| TcpListener::bind(address).unwrap());
        let datagrams = UdpSocket::bind("0.0.0.0:0").unwrap();
        let ports = all(None).unwrap();
        let except = Some(Ipv4Addr::UNSPECIFIED.into());
        assert!(
            !all(except)
                .unwrap()
                .contains(&(TCP, open.local_addr().unwrap().port()))
        );
        assert!(ports.contains(&(TCP, open.local_addr().unwrap().port())));
        assert!(ports.contains(&(UDP, datagrams.local_addr().unwrap().port())));
        assert!(!ports.contains(&(TCP, local.local_addr().unwrap().port())));
    }
}
