//! Endpoints outside the cluster, which the machine's resolver finds by their name.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{net::lookup_host, time::timeout};

use super::{Endpoint, Endpoints, endpoints::Name};

/// How long addresses are used, as in ingress-nginx; and the time until a failed look-up is repeated.
const VALID: Duration = Duration::from_secs(30);
const AFTER_FAILURE: Duration = Duration::from_secs(5);

const TIMEOUT: Duration = Duration::from_secs(10);

impl Endpoints {
    /// The endpoints of a name, which is looked up at the first request.
    pub(crate) fn named(host: &str, port: u16) -> Self {
        let name = Name {
            host: host.into(),
            port,
            valid_until: None,
        };
        Self {
            name: Some(name),
            ..Self::default()
        }
    }

    /// Their name, if it has to be looked up.
    pub(super) fn expired(&self) -> Option<&Name> {
        let name = self.name.as_ref();
        name.filter(|name| name.valid_until.is_none_or(|until| until <= Instant::now()))
    }
}

impl Name {
    /// The endpoints after a look-up. The `old` ones stay if it fails.
    pub(super) async fn look_up(&self, old: &Endpoints) -> Endpoints {
        let endpoint = |address: SocketAddr| {
            let known = old.list.iter().find(|endpoint| endpoint.address == address);
            known
                .cloned()
                .unwrap_or_else(|| Arc::new(Endpoint::new(address, Some(Arc::clone(&self.host)))))
        };
        let (list, problem, valid) = match self.addresses().await {
            Ok(addresses) => (addresses.into_iter().map(endpoint).collect(), None, VALID),
            Err(problem) => (
                old.list.clone(),
                Some(format!("{}: {problem}", self.host)),
                AFTER_FAILURE,
            ),
        };
        let name = Self {
            valid_until: Some(Instant::now() + valid),
            ..self.clone()
        };
        Endpoints {
            list,
            problem,
            name: Some(name),
            ..*old
        }
    }

    async fn addresses(&self) -> Result<Vec<SocketAddr>, String> {
        let host = self
            .host
            .strip_suffix('.')
            .filter(|host| host.parse::<IpAddr>().is_ok());
        let found = timeout(TIMEOUT, lookup_host((host.unwrap_or(&self.host), self.port))).await;
        let found = found.map_err(|_| "the node's resolver does not answer".to_owned())?;
        let found = found.map_err(|error| {
            format!("the node cannot resolve it ({error}); a Service is written NAME.NAMESPACE.svc")
        })?;
        let mut addresses: Vec<SocketAddr> = found.filter(|address| is_remote(address.ip())).collect();
        if addresses.iter().any(SocketAddr::is_ipv4) {
            addresses.retain(SocketAddr::is_ipv4);
        }
        if addresses.is_empty() {
            return Err(
                "it has only loopback or link-local addresses, to which the proxy does not connect"
                    .to_owned(),
            );
        }
        Ok(addresses)
    }
}

/// False for addresses at which the node's own programs and the metadata services of clouds trust whoever connects.
fn is_remote(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let is_link_local = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    !is_link_local && !address.is_loopback() && !address.is_unspecified()
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn found(host: &str, old: &Endpoints) -> Endpoints {
        Endpoints::named(host, 80).expired().unwrap().look_up(old).await
    }

    #[tokio::test]
    async fn the_nodes_own_addresses_are_no_endpoints() {
        for host in ["localhost", "127.1", "0.0.0.0", "169.254.1.1", "::ffff:127.0.0.1"] {
            let endpoints = found(host, &Endpoints::default()).await;
            assert!(endpoints.list.is_empty() && endpoints.problem.is_some(), "{host}");
        }
    }

    #[tokio::test]
    async fn addresses_outlast_a_failed_look_up() {
        let first = found("192.0.2.7", &Endpoints::default()).await;
        assert!(first.expired().is_none());
        let second = found("localhost", &first).await;
        assert_eq!(second.list[0].address.to_string(), "192.0.2.7:80");
    }
}
