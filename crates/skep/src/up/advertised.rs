//! The address under which other machines reach the server of `skep up`.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs},
    time::Duration,
};

use anyhow::{anyhow, ensure};
use serde::{Deserialize, Serialize};
use skep_agent::{NodeIp, Uplink};
use skep_upgrade::Host;

use crate::args::address::{server_address, with_port};

/// Interval between checks that the machine still has its address.
const CHECK_EVERY: Duration = Duration::from_secs(3);

/// A server's address.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Advertised {
    /// `host:port`.
    pub(super) address: String,
    /// The interface whose address it follows; `None` for a name, or an address of another device.
    interface: Option<String>,
}

impl Advertised {
    /// The address that an administrator has stated, `host` or `host:port`.
    pub(super) fn stated(text: &str, port: u16) -> anyhow::Result<Self> {
        let address =
            server_address(&with_port(text, port)).map_err(|why| anyhow!("--advertise {text}: {why}"))?;
        let ip = address.parse::<SocketAddr>().ok().map(|address| address.ip());
        ensure!(
            !ip.is_some_and(|ip| ip.is_unspecified()),
            "--advertise {text}: say under which address other machines reach this one"
        );
        let uplink = ip.and_then(|ip| Uplink::find(&NodeIp::Address(ip), None));
        Ok(Self {
            address,
            interface: uplink.map(|uplink| uplink.interface),
        })
    }

    /// The node's address: that towards the first of these servers, unless flags choose one.
    pub(super) fn detect(wanted: &NodeIp, servers: &[String], port: u16) -> anyhow::Result<Self> {
        let mut servers = servers
            .iter()
            .filter_map(|server| server.to_socket_addrs().ok()?.next());
        let uplink = Uplink::find(wanted, servers.next().map(|server| server.ip()));
        let uplink = uplink.ok_or_else(|| {
            anyhow!("this machine has no address that others could reach: connect it, or name one with --advertise")
        })?;
        Ok(Self::of(uplink, port))
    }

    fn of(uplink: Uplink, port: u16) -> Self {
        Self {
            address: SocketAddr::new(uplink.address, port).to_string(),
            interface: Some(uplink.interface),
        }
    }

    /// The address to listen on.
    pub(super) fn listen(&self) -> SocketAddr {
        let port = self.address.rsplit(':').next().and_then(|port| port.parse().ok());
        let any: IpAddr = if self.address.starts_with('[') {
            Ipv6Addr::UNSPECIFIED.into()
        } else {
            Ipv4Addr::UNSPECIFIED.into()
        };
        SocketAddr::new(any, port.unwrap_or_default())
    }

    /// The interface's new address of the same family, if the machine has lost this one. An unplugged interface has none.
    pub(super) fn successor(&self) -> Option<Self> {
        let known = self.address.parse::<SocketAddr>().ok()?;
        let interface = self.interface.clone()?;
        if Uplink::find(&NodeIp::Address(known.ip()), None).is_some() {
            return None;
        }
        let uplink = Uplink::find(&NodeIp::Interface(interface), None)?;
        let is_fit = match uplink.address {
            IpAddr::V4(address) => known.is_ipv4() && !address.is_link_local(),
            IpAddr::V6(_) => known.is_ipv6(),
        };
        is_fit.then(|| Self::of(uplink, known.port()))
    }

    /// Restarts skep once the address has a successor.
    pub(super) async fn follow(self, host: Host) {
        let new = loop {
            tokio::time::sleep(CHECK_EVERY).await;
            if let Some(successor) = self.successor() {
                break successor.address;
            }
        };
        if host.needs_passphrase() {
            tracing::warn!(
                old = self.address,
                new,
                "the machine's address has changed: restart skep, and unlock it"
            );
        } else {
            tracing::info!(old = self.address, new, "the machine's address has changed");
            host.request_restart();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stated_address_gets_the_port_and_stays_if_it_is_not_the_machines() {
        for (text, address, listen) in [
            ("shop.example", "shop.example:7443", "0.0.0.0:7443"),
            ("203.0.113.9:443", "203.0.113.9:443", "0.0.0.0:443"),
            ("2001:db8::1", "[2001:db8::1]:7443", "[::]:7443"),
        ] {
            let stated = Advertised::stated(text, 7443).unwrap();
            assert_eq!(
                (stated.address.as_str(), stated.listen().to_string().as_str()),
                (address, listen)
            );
            assert_eq!(stated.successor(), None);
        }
        for wrong in ["0.0.0.0", "a/b", "a:x"] {
            let error = Advertised::stated(wrong, 7443).unwrap_err().to_string();
            assert!(error.starts_with(&format!("--advertise {wrong}: ")), "{error}");
        }
    }
}
