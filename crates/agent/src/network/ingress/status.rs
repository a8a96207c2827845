//! The state of the proxy's ports, for the node's status.

use std::{collections::BTreeMap, net::SocketAddr};

use skep_api::NodeIngress;

/// The ports that are served, and why others are not.
#[derive(Debug, Default)]
pub(super) struct ProxyStatus {
    http: Option<SocketAddr>,
    https: Option<SocketAddr>,
    errors: BTreeMap<SocketAddr, String>,
}

impl ProxyStatus {
    pub(super) fn listens(&mut self, http: Option<SocketAddr>, https: Option<SocketAddr>) {
        (self.http, self.https) = (http, https);
        let served = [http, https];
        self.errors.retain(|address, _| !served.contains(&Some(*address)));
    }

    /// Records an address that cannot be bound, and describes the error.
    pub(super) fn lacks(&mut self, address: SocketAddr, why: &str) -> String {
        let words = format!("port {}: {why}", address.port());
        self.errors.insert(address, words.clone());
        words
    }

    pub(super) fn node(&self) -> NodeIngress {
        let port = |address: Option<SocketAddr>| address.map_or(0, |address| address.port().into());
        let errors: Vec<&str> = self.errors.values().map(String::as_str).collect();
        NodeIngress {
            http_port: port(self.http),
            https_port: port(self.https),
            gateways: true,
            message: errors.join("; "),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_that_another_program_has_is_named_until_it_is_free() {
        let [http, https]: [SocketAddr; 2] = ["0.0.0.0:80", "0.0.0.0:443"].map(|text| text.parse().unwrap());
        let mut status = ProxyStatus::default();
        assert_eq!(status.lacks(http, "it is taken"), "port 80: it is taken");
        status.listens(None, Some(https));
        let node = status.node();
        assert_eq!((node.http_port, node.https_port), (0, 443));
        assert_eq!(node.message, "port 80: it is taken");
        status.listens(Some(http), Some(https));
        let node = status.node();
        assert_eq!((node.http_port, node.message.as_str()), (80, ""));
    }
}
