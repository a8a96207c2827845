//! The handover from one netd to the next through a Unix socket, also between releases.
//!
//! The predecessor sends a big-endian length of four bytes and a [`HandoverState`] as JSON, then one byte for each named group of sockets,
//! with the descriptors attached. Both serve until the successor confirms with a byte, so a successor that fails costs nothing.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, IoSlice, IoSliceMut, Read, Write},
    mem::MaybeUninit,
    net::IpAddr,
    os::{
        fd::{AsFd, AsRawFd, OwnedFd},
        unix::{
            fs::{MetadataExt, PermissionsExt},
            net::{UnixListener, UnixStream},
        },
    },
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use serde::{Deserialize, Serialize};
use skep_net_ingress::kill_predecessor;
use skep_sys::file::{self, Durability};
use tokio::runtime::Handle;

use crate::{
    AttachedPod, Certificate, DnsClient, MeshPod,
    sockets::{GROUP_MAX, Group},
};

const SOCKET: &str = "netd.sock";

/// For each step of the other side; the longest is the successor's start of all proxies.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The state that a successor needs before its agent has admitted the pods again, which takes an engine that answers.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HandoverState {
    #[serde(rename = "askers")]
    pub(crate) dns_clients: Vec<DnsClient>,
    pub(crate) pods: Vec<MeshPod>,
    pub(crate) attached: Vec<AttachedPod>,
    /// The gateway of the node's own proxy, if it has one.
    pub(crate) node_proxy: Option<IpAddr>,
    pub(crate) certificates: Vec<Certificate>,
    pub(crate) is_ready: bool,
    pub(crate) announced: Vec<IpAddr>,
    /// The names of the groups of sockets, in the order in which they follow.
    pub(crate) sockets: Vec<String>,
}

/// A handover that the successor has yet to confirm.
pub(crate) struct Takeover {
    pub(crate) handover_state: HandoverState,
    pub(crate) sockets: BTreeMap<String, Vec<OwnedFd>>,
    pub(crate) predecessor: Predecessor,
}

pub(crate) struct Predecessor(UnixStream);

/// The socket at which a netd waits for its successor.
pub(crate) struct HandoverListener {
    listener: tokio::net::UnixListener,
    path: PathBuf,
    id: Option<(u64, i64, i64)>,
}

/// The socket of the netd of an agent's directory. Without this file and without an agent, netd ends.
pub fn socket(directory: &Path) -> PathBuf {
    directory.join(SOCKET)
}

/// Requests the state of the running netd; `None` if none runs. One that hangs is killed. Blocks, and needs a runtime.
pub(crate) fn take_over(directory: &Path) -> io::Result<Option<Takeover>> {
    use io::ErrorKind::{ConnectionRefused, NotFound, WouldBlock};
    let stream = match by_short_path(directory, SOCKET, UnixStream::connect) {
        Err(error) if [ConnectionRefused, NotFound].contains(&error.kind()) => return Ok(None),
        connected => connected?,
    };
    stream.set_read_timeout(Some(TIMEOUT))?;
    match receive_all(stream.try_clone()?) {
        Err(error) if error.kind() == WouldBlock => {
            stream.set_nonblocking(true)?;
            Handle::current().block_on(kill_predecessor(&stream.try_into()?))?;
            Err(io::Error::other("it did not answer, and was killed"))
        }
        received => received.map(Some),
    }
}

fn receive_all(mut stream: UnixStream) -> io::Result<Takeover> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut document = Vec::new();
    (&stream)
        .take(u32::from_be_bytes(length).into())
        .read_to_end(&mut document)?;
    let handover_state: HandoverState = serde_json::from_slice(&document)?;
    let sockets = handover_state
        .sockets
        .iter()
        .map(|name| Ok((name.clone(), receive(&stream)?)));
    Ok(Takeover {
        sockets: sockets.collect::<io::Result<_>>()?,
        handover_state,
        predecessor: Predecessor(stream),
    })
}

/// Returns once the successor has confirmed. Blocks.
pub(crate) fn hand_over(
    mut stream: UnixStream,
    mut handover_state: HandoverState,
    sockets: &BTreeMap<String, Group>,
) -> io::Result<()> {
    stream.set_nonblocking(false)?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    handover_state.sockets = sockets.keys().cloned().collect();
    let document = serde_json::to_vec(&handover_state)?;
    let length = u32::try_from(document.len()).map_err(io::Error::other)?;
    stream.write_all(&length.to_be_bytes())?;
    stream.write_all(&document)?;
    sockets.values().try_for_each(|group| send(&stream, group))?;
    // No timeout: a slow successor would serve beside this process for good, and one that ends closes the stream.
    stream.read_exact(&mut [0])
}

impl Predecessor {
    /// Lets it stop listening.
    pub(crate) fn confirm(mut self) {
        // The predecessor may have ended.
        drop(self.0.write_all(b"."));
    }
}

impl HandoverListener {
    /// Listens in place of a predecessor. The socket hands out private keys, so it gets its name once only its owner can connect.
    pub(crate) fn listen(directory: &Path) -> io::Result<Self> {
        let name = format!("{SOCKET}.new");
        let draft = directory.join(&name);
        let path = socket(directory);
        drop(fs::remove_file(&draft));
        let listener = by_short_path(directory, &name, UnixListener::bind)?;
        fs::set_permissions(&draft, fs::Permissions::from_mode(0o600))?;
        file::rename(&draft, &path, Durability::Cached)?;
        listener.set_nonblocking(true)?;
        Ok(Self {
            listener: listener.try_into()?,
            id: file_id(&path),
            path,
        })
    }

    /// Waits for a process of the same user.
    pub(crate) async fn successor(&self) -> io::Result<UnixStream> {
        loop {
            let (stream, _) = self.listener.accept().await?;
            if stream.peer_cred()?.uid() == nix::unistd::geteuid().as_raw() {
                return stream.into_std();
            }
        }
    }

    /// False if the file was removed or replaced, mostly with the agent's data directory: no successor can find this process.
    pub(crate) fn is_reachable(&self) -> bool {
        file_id(&self.path) == self.id
    }
}

impl Drop for HandoverListener {
    fn drop(&mut self) {
        if self.is_reachable() {
            drop(fs::remove_file(&self.path));
        }
    }
}

/// The path of a Unix socket has at most 107 bytes; that of a data directory may have more.
fn by_short_path<T>(directory: &Path, name: &str, open: fn(String) -> io::Result<T>) -> io::Result<T> {
    let directory = File::open(directory)?;
    open(format!("/proc/self/fd/{}/{name}", directory.as_raw_fd()))
}

/// Distinguishes a file from others that have its path later.
fn file_id(path: &Path) -> Option<(u64, i64, i64)> {
    let file = fs::metadata(path).ok()?;
    Some((file.ino(), file.mtime(), file.mtime_nsec()))
}

fn send(stream: &UnixStream, group: &[OwnedFd]) -> io::Result<()> {
    let sockets: Vec<_> = group.iter().map(AsFd::as_fd).collect();
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(GROUP_MAX))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if !control.push(SendAncillaryMessage::ScmRights(&sockets)) {
        return Err(io::Error::other("a group has too many sockets"));
    }
    sendmsg(stream, &[IoSlice::new(b".")], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

fn receive(stream: &UnixStream) -> io::Result<Vec<OwnedFd>> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(GROUP_MAX))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    recvmsg(
        stream,
        &mut [IoSliceMut::new(&mut [0])],
        &mut control,
        RecvFlags::CMSG_CLOEXEC,
    )?;
    match control.drain().next() {
        Some(RecvAncillaryMessage::ScmRights(sockets)) => Ok(sockets.collect()),
        _ => Err(io::Error::other("a group of sockets is missing")),
    }
}

#[cfg(test)]
mod tests {
    use std::net::UdpSocket;

    use super::*;
    use crate::{node::blocking, sockets::Sockets};

    /// The result of the predecessor, and the takeover, which is confirmed or not.
    async fn succeed(directory: &Path, sockets: &Sockets, confirms: bool) -> (io::Result<()>, Sockets) {
        let handover_listener = HandoverListener::listen(directory).unwrap();
        let groups = sockets.all();
        let directory = directory.to_owned();
        let predecessor = async {
            let stream = handover_listener.successor().await.unwrap();
            blocking(move || hand_over(stream, HandoverState::default(), &groups)).await
        };
        let successor = blocking(move || {
            let taken = take_over(&directory).unwrap().unwrap();
            let inherited = Sockets::default();
            inherited.inherit(taken.sockets);
            if confirms {
                taken.predecessor.confirm();
            }
            inherited
        });
        tokio::join!(predecessor, successor)
    }

    #[tokio::test]
    async fn a_successor_gets_each_socket_with_its_queue_in_a_directory_of_any_length() {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join("long".repeat(40));
        fs::create_dir(&directory).unwrap();
        assert!(take_over(&directory).unwrap().is_none());
        let sockets = Sockets::default();
        let open = |number: u16| {
            let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
            socket
                .send_to(&number.to_be_bytes(), socket.local_addr().unwrap())
                .unwrap();
            sockets.keep(number.to_string(), &[socket.as_fd()]).unwrap()
        };
        let _groups: Vec<_> = (0..300).map(open).collect();
        let (handed, inherited) = succeed(&directory, &sockets, true).await;
        handed.unwrap();
        for number in 0..300_u16 {
            let [socket] = inherited.take(&number.to_string()).unwrap();
            let mut queued = [0; 2];
            UdpSocket::from(socket).recv(&mut queued).unwrap();
            assert_eq!(queued, number.to_be_bytes());
        }
    }

    #[tokio::test]
    async fn a_successor_that_ends_before_it_confirms_has_not_taken_over() {
        let directory = tempfile::tempdir().unwrap();
        assert!(
            succeed(directory.path(), &Sockets::default(), false)
                .await
                .0
                .is_err()
        );
    }
}
