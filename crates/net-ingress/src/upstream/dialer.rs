//! Connections to endpoints that netd opens: from a pod's network namespace, with its certificate.

use std::{
    fmt,
    hash::{Hash, Hasher},
    io,
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
};

use tokio::net::TcpStream;
use tokio_rustls::TlsStream;
use tokio_util::either::Either;

use crate::socket::Socket;

type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;
type Dialing = Pin<Box<dyn Future<Output = io::Result<Stream>> + Send>>;

/// Opens connections on behalf of one client. Only its clones are equal to it.
#[derive(Clone)]
pub struct Dialer(Arc<dyn Fn(SocketAddr) -> Dialing + Send + Sync>);

impl Dialer {
    /// From a function that connects to an endpoint, with or without TLS.
    pub fn new<F>(dial: impl Fn(SocketAddr) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<Stream>> + Send + 'static,
    {
        Self(Arc::new(move |address| Box::pin(dial(address))))
    }

    pub(super) async fn dial(&self, address: SocketAddr) -> io::Result<Socket> {
        Ok(match (self.0)(address).await? {
            Either::Left(stream) => Socket::from(stream),
            Either::Right(stream) => Socket::from(*stream).closed_on_drop(),
        })
    }
}

impl PartialEq for Dialer {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Dialer {}

impl Hash for Dialer {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Arc::as_ptr(&self.0).cast::<()>().hash(state);
    }
}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Dialer")
    }
}
