//! Configuration of the Ingress proxy.

use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
};

use skep_api::NodeIngress;

/// Where a node serves Ingresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IngressConfig {
    /// The address for HTTP.
    pub http: SocketAddr,
    /// The address for HTTPS.
    pub https: SocketAddr,
    /// The program `skep`.
    pub program: PathBuf,
}

impl Default for IngressConfig {
    fn default() -> Self {
        let any = |port| SocketAddr::from((Ipv4Addr::UNSPECIFIED, port));
        Self {
            http: any(80),
            https: any(443),
            // Also after the file was replaced by a newer release: the agent and its proxy are of one.
            program: PathBuf::from("/proc/self/exe"),
        }
    }
}

impl IngressConfig {
    /// As if everything went well.
    pub fn status(&self) -> NodeIngress {
        NodeIngress {
            http_port: self.http.port().into(),
            https_port: self.https.port().into(),
            gateways: true,
            message: String::new(),
        }
    }
}
