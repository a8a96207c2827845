//! Hands the listening sockets over to a successor process through a Unix socket, so that no connection is refused or lost.

use std::{
    io::{self, IoSlice, IoSliceMut},
    mem::MaybeUninit,
    os::{
        fd::{AsFd, OwnedFd},
        unix::fs::PermissionsExt,
    },
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use skep_sys::Locked;
use tokio::{
    io::Interest,
    net::{UnixListener, UnixStream},
    time::timeout,
};

use super::{Listener, Listeners, Role, kill_predecessor};

/// A predecessor that does not answer within this time hangs.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(8);

/// Waits for a successor.
pub(crate) struct Successor(UnixListener);

impl Successor {
    /// Listens at this path, in place of a predecessor.
    ///
    /// # Errors
    /// Where the socket cannot be made.
    pub(crate) fn listen(path: &Path) -> io::Result<Self> {
        match std::fs::remove_file(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let listener = UnixListener::bind(path)?;
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600))?;
        Ok(Self(listener))
    }

    /// Resolves after a successor has received the sockets.
    pub(crate) async fn served(self, listeners: Arc<Mutex<Listeners>>) {
        loop {
            let sent = async {
                let (stream, _) = self.0.accept().await?;
                let listeners = listeners.locked().clone();
                stream
                    .async_io(Interest::WRITABLE, || send(&stream, &listeners))
                    .await
            };
            match sent.await {
                Ok(()) => return,
                Err(error) => {
                    tracing::warn!("cannot hand over the sockets: {error}");
                }
            }
        }
    }
}

/// Takes over the sockets of the running proxy, which then shuts down; empty if none runs.
///
/// # Errors
/// Where it does not answer; it is killed then.
pub(crate) async fn take_over(path: &Path) -> io::Result<Listeners> {
    use io::ErrorKind::{ConnectionRefused, NotFound};
    let stream = match UnixStream::connect(path).await {
        Err(error) if [ConnectionRefused, NotFound].contains(&error.kind()) => {
            return Ok(Listeners::default());
        }
        connected => connected?,
    };
    let receiving = stream.async_io(Interest::READABLE, || receive(&stream));
    if let Ok(received) = timeout(HANDOVER_TIMEOUT, receiving).await {
        return received;
    }
    kill_predecessor(&stream).await?;
    Err(io::Error::new(
        io::ErrorKind::TimedOut,
        "it did not answer, and was killed",
    ))
}

/// Shuts the running proxy down gracefully, without a successor.
///
/// # Errors
/// Where it does not answer.
pub async fn dismiss(path: &Path) -> io::Result<()> {
    take_over(path).await.map(drop)
}

/// Encodes the kind of each socket in one byte.
fn send(stream: &UnixStream, listeners: &Listeners) -> io::Result<()> {
    let kinds: Vec<u8> = listeners
        .iter()
        .map(|listener| u8::from(listener.role == Role::Https))
        .collect();
    let sockets: Vec<_> = listeners.iter().map(|listener| listener.socket.as_fd()).collect();
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(2))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if !sockets.is_empty() && !control.push(SendAncillaryMessage::ScmRights(&sockets)) {
        return Err(io::Error::other("there are more sockets than expected"));
    }
    // One byte more: a message must not be empty.
    let text = [&kinds[..], b"."].concat();
    sendmsg(stream, &[IoSlice::new(&text)], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

fn receive(stream: &UnixStream) -> io::Result<Listeners> {
    let mut text = [0; 3];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(2))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let received = recvmsg(
        stream,
        &mut [IoSliceMut::new(&mut text)],
        &mut control,
        RecvFlags::CMSG_CLOEXEC,
    )?;
    let sockets: Vec<OwnedFd> = control
        .drain()
        .filter_map(|message| match message {
            RecvAncillaryMessage::ScmRights(sockets) => Some(sockets),
            _ => None,
        })
        .flatten()
        .collect();
    if received.bytes != sockets.len() + 1 {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "it sent no sockets"));
    }
    let mut listeners = Listeners::default();
    for (socket, kind) in sockets.into_iter().zip(text) {
        listeners.add(Listener::new(
            socket.into(),
            if kind == 1 { Role::Https } else { Role::Http },
        )?);
    }
    Ok(listeners)
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpStream};

    use super::*;

    #[tokio::test]
    async fn sockets_arrive_with_the_connections_that_wait_on_them() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("ingress.sock");
        assert_eq!(take_over(&path).await.unwrap().iter().count(), 0);
        let mut listeners = Listeners::default();
        for role in [Role::Http, Role::Https] {
            listeners.add(Listener::open((Ipv4Addr::LOCALHOST, 0).into(), role).unwrap());
        }
        let successor = Successor::listen(&path).unwrap();
        let waiting = TcpStream::connect(listeners.https.as_ref().unwrap().address).unwrap();
        let (taken, ()) = tokio::join!(
            take_over(&path),
            successor.served(Arc::new(Mutex::new(listeners)))
        );
        let https = taken.unwrap().https.unwrap();
        let (_, peer) = https.socket.accept().unwrap();
        assert_eq!(peer, waiting.local_addr().unwrap());
        assert_eq!(
            take_over(&path).await.unwrap().iter().count(),
            0,
            "nobody is left"
        );
    }
}
