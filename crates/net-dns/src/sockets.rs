//! Listening sockets in network namespaces and on interfaces.

use std::{
    io,
    net::{SocketAddr, TcpListener, UdpSocket},
    os::fd::BorrowedFd,
    thread,
};

use nix::sched::{CloneFlags, setns};
use socket2::{Domain, Socket, Type};

/// Connections that wait to be accepted.
const BACKLOG: i32 = 16;

/// Where the resolver listens for a client.
#[derive(Clone, Copy, Debug)]
pub enum BindTarget<'a> {
    /// Inside this network namespace.
    Namespace(BorrowedFd<'a>),
    /// In the node's network namespace, on this interface only.
    ///
    /// For pods that listen on port 53 themselves: Linux refuses to bind all addresses (`0.0.0.0:53`) where one of them is
    /// taken, so such a pod's namespace must not have the resolver's address. `lo` selects programs on the node's network.
    Interface(&'a str),
}

/// The two sockets of a DNS server, non-blocking.
#[derive(Debug)]
pub struct Sockets {
    /// For most queries.
    pub udp: UdpSocket,
    /// For long answers.
    pub tcp: TcpListener,
}

impl Sockets {
    pub(crate) fn open(target: BindTarget<'_>, address: SocketAddr) -> io::Result<Self> {
        match target {
            BindTarget::Interface(name) => Self::bind(address, Some(name)),
            BindTarget::Namespace(namespace) => in_namespace(namespace, || Self::bind(address, None)),
        }
    }

    fn bind(address: SocketAddr, interface: Option<&str>) -> io::Result<Self> {
        let socket = |kind| {
            let socket = Socket::new(Domain::for_address(address), kind, None)?;
            socket.set_nonblocking(true)?;
            if let Some(interface) = interface {
                socket.bind_device(Some(interface.as_bytes()))?;
            }
            // The address may be set later. The option holds for both families.
            socket.set_freebind_v4(true)?;
            if kind == Type::STREAM {
                // Connections of a resolver that has just ended must not keep the next one away.
                socket.set_reuse_address(true)?;
            }
            socket.bind(&address.into())?;
            Ok::<_, io::Error>(socket)
        };
        let udp = socket(Type::DGRAM)?;
        let tcp = socket(Type::STREAM)?;
        tcp.listen(BACKLOG)?;
        Ok(Self {
            udp: udp.into(),
            tcp: tcp.into(),
        })
    }
}

/// A socket belongs for good to the namespace of the thread that opens it. The thread ends with it.
pub(crate) fn in_namespace<T: Send>(
    namespace: BorrowedFd<'_>,
    open: impl FnOnce() -> io::Result<T> + Send,
) -> io::Result<T> {
    thread::scope(|scope| {
        let opened = thread::Builder::new().spawn_scoped(scope, || {
            setns(namespace, CloneFlags::CLONE_NEWNET)?;
            open()
        })?;
        opened
            .join()
            .unwrap_or_else(|_| Err(io::Error::other("the thread that opens sockets has failed")))
    })
}
