//! The sources of a pod's environment variables and volume contents.

use std::{net::Ipv4Addr, sync::Arc};

use skep_api::{ConfigMap, FileKeySelector, ResourceList, Secret, ServiceAccountTokenProjection};
use skep_proto::IssuedToken;

/// Config maps, secrets and tokens as the node knows them.
pub trait Sources: Send + Sync {
    /// The config map; `None` where there is none.
    fn config_map(&self, namespace: &str, name: &str) -> Option<Arc<ConfigMap>>;

    /// The secret; `None` where there is none.
    fn secret(&self, namespace: &str, name: &str) -> Option<Arc<Secret>>;

    /// A variable from a file in one of the pod's volumes; `None` without the file or the key.
    fn file_variable(&self, _selector: &FileKeySelector) -> Result<Option<String>, String> {
        Ok(None)
    }

    /// The pod's token for this projection; `None` until a server has issued one.
    fn token(&self, _projection: &ServiceAccountTokenProjection) -> Option<IssuedToken> {
        None
    }
}

/// Facts about the node that a pod can refer to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// The node's name.
    pub node_name: String,
    /// The node's address; empty where unknown.
    pub host_ip: String,
    /// The pod's address; `None` on the node's network (then it is `host_ip`) or where it has none yet.
    pub pod_address: Option<Ipv4Addr>,
    /// The second addresses of both.
    pub ipv6: super::PodIpv6,
    /// The node's allocatable resources: the maximum for a container without limits.
    pub allocatable: ResourceList,
    /// Variables with the addresses of the services of the pod's namespace.
    pub service_links: Vec<(String, String)>,
    /// The machine's user and group ids of a container's root.
    pub root: (u32, u32),
    /// See [`crate::config::IsolationConfig::private_tokens`].
    pub private_tokens: bool,
}

impl Facts {
    /// The pod's addresses as documents write them; the node's for a pod on the node's network, none where unknown.
    pub(crate) fn pod_ips(&self, host_network: bool) -> Vec<String> {
        let own = self.pod_address.map_or_default(|address| address.to_string());
        self.ipv6
            .pod_ips(if host_network { &self.host_ip } else { &own }, host_network)
    }
}
