//! Why the proxy did not carry a connection.

use std::{io, net::IpAddr};

use skep_api::mtls::{LABEL, PERMISSIVE_PORTS, SpiffeId};

/// Why the proxy did not carry a connection.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The client has no proxy.
    #[error(
        "refused plaintext from {client} at port {port}: the namespace has {LABEL}=strict; label the client's namespace too, or \
         add the port to this pod's annotation {PERMISSIVE_PORTS}"
    )]
    Plaintext {
        /// Its address.
        client: IpAddr,
        /// The pod's port.
        port: u16,
    },
    /// The peer's certificate is not valid, or the peer does not speak TLS.
    #[error("the TLS handshake with {0} failed")]
    Handshake(IpAddr, #[source] io::Error),
    /// The peer has the valid certificate of another workload.
    #[error("{0} presented a certificate of {1}, which does not run at that address")]
    WrongIdentity(IpAddr, SpiffeId),
    /// The destination may require TLS, so nothing is sent to it.
    #[error("the node knows of no pod at {0}: is its agent connected to a server?")]
    UnknownPeer(IpAddr),
    /// No server has issued the certificate yet.
    #[error("the node has no certificate for {0}: is its agent connected to a server?")]
    NoCertificate(SpiffeId),
    /// A limit is reached.
    #[error("refused a connection: the proxy carries at most {0} for {1}")]
    TooMany(usize, &'static str),
    /// The kernel has refused a lookup or a change.
    #[error(transparent)]
    Kernel(#[from] skep_net_kernel::Error),
    /// A failure that the connection would also have had without a proxy.
    #[error(transparent)]
    Io(#[from] io::Error),
}
