//! TCP sockets in another network namespace, for a proxy that needs one for each connection.

use std::{io, sync::Arc};

use nix::sys::socket::{
    setsockopt,
    sockopt::{IpBindAddressNoPort, Mark},
};
use skep_net_plan::IpFamily;
use tokio::{net::TcpSocket, sync::Mutex};

use crate::Namespace;

/// Entering a namespace takes a new thread, so several sockets are opened at once.
const BATCH: usize = 16;

/// A supply of sockets of one family and network namespace.
#[derive(Debug)]
pub struct Sockets {
    namespace: Arc<Namespace>,
    family: IpFamily,
    spare: Mutex<Vec<TcpSocket>>,
}

impl Sockets {
    /// No socket is opened before the first is needed.
    pub fn new(namespace: Arc<Namespace>, family: IpFamily) -> Self {
        Self {
            namespace,
            family,
            spare: Mutex::default(),
        }
    }

    /// A socket whose packets have this mark. Its port is chosen when it connects, also if it is bound to an address.
    pub async fn marked(&self, mark: u32) -> io::Result<TcpSocket> {
        let mut spare = self.spare.lock().await;
        if spare.is_empty() {
            let namespace = Arc::clone(&self.namespace);
            let family = self.family;
            let open = move || {
                (0..BATCH)
                    .map(|_| tcp_socket(family))
                    .collect::<io::Result<Vec<_>>>()
            };
            *spare = tokio::task::spawn_blocking(move || namespace.run(open)?).await??;
        }
        let socket = spare.pop().expect("a batch is not empty");
        setsockopt(&socket, Mark, &mark)?;
        setsockopt(&socket, IpBindAddressNoPort, &true)?;
        Ok(socket)
    }
}

/// A TCP socket of this family, in the network namespace of the calling thread.
pub fn tcp_socket(family: IpFamily) -> io::Result<TcpSocket> {
    match family {
        IpFamily::IPv4 => TcpSocket::new_v4(),
        IpFamily::IPv6 => TcpSocket::new_v6(),
    }
}
