//! A connection to a D-Bus daemon, which makes one call at a time and can receive a file descriptor.

use std::{
    collections::VecDeque,
    io::{self, IoSliceMut},
    mem::MaybeUninit,
    os::fd::OwnedFd,
    path::Path,
};

use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, Interest},
    net::UnixStream,
};

use super::message::{self, Message, Peer};

/// The daemon itself.
pub(super) const DAEMON: Peer = Peer {
    name: "org.freedesktop.DBus",
    path: "/org/freedesktop/DBus",
    interface: "org.freedesktop.DBus",
};

const MESSAGE_BYTES_MAX: usize = 64 << 10;

pub(super) struct Bus {
    stream: UnixStream,
    serial: u32,
    received: Vec<u8>,
    /// The last file descriptor that has arrived.
    descriptor: Option<OwnedFd>,
    /// The broadcasts that have arrived during a call.
    broadcasts: VecDeque<Message>,
}

impl Bus {
    /// Authenticates as the user of this process.
    pub(super) async fn connect(socket: &Path) -> io::Result<Self> {
        let mut stream = UnixStream::connect(socket).await?;
        // The decimal digits of the uid, each as its ASCII code in hexadecimal.
        let uid = String::from_iter(
            nix::unistd::geteuid()
                .to_string()
                .chars()
                .flat_map(|digit| ['3', digit]),
        );
        negotiate(&mut stream, &format!("\0AUTH EXTERNAL {uid}\r\n"), "OK").await?;
        negotiate(&mut stream, "NEGOTIATE_UNIX_FD\r\n", "AGREE_UNIX_FD").await?;
        stream.write_all(b"BEGIN\r\n").await?;
        let mut bus = Self {
            stream,
            serial: 0,
            received: Vec::new(),
            descriptor: None,
            broadcasts: VecDeque::new(),
        };
        bus.call(&DAEMON, "Hello", &[]).await?;
        Ok(bus)
    }

    /// Calls a method, and returns the file descriptor of its reply if there is one.
    pub(super) async fn call(
        &mut self,
        peer: &Peer,
        member: &str,
        args: &[&str],
    ) -> io::Result<Option<OwnedFd>> {
        self.serial += 1;
        let call = message::method_call(self.serial, peer, member, args);
        self.stream.write_all(&call).await?;
        loop {
            let message = self.next_message().await?;
            if message.is_broadcast {
                self.broadcasts.push_back(message);
            } else if message.reply_to == Some(self.serial) {
                return match message.error {
                    Some(name) => Err(io::Error::other(format!("{member} has failed with {name}"))),
                    None => Ok(self.descriptor.take()),
                };
            }
        }
    }

    /// The next signal that has passed a match rule.
    pub(super) async fn next_broadcast(&mut self) -> io::Result<Message> {
        let mut message = self.broadcasts.pop_front().unwrap_or_default();
        while !message.is_broadcast {
            message = self.next_message().await?;
        }
        Ok(message)
    }

    async fn next_message(&mut self) -> io::Result<Message> {
        loop {
            match message::length(&self.received) {
                Some(length) if length > MESSAGE_BYTES_MAX => {
                    return Err(io::Error::other("a message of D-Bus is too long"));
                }
                Some(length) if length <= self.received.len() => {
                    let bytes = Vec::from_iter(self.received.drain(..length));
                    return Ok(message::decode(&bytes).unwrap_or_default());
                }
                _ => {}
            }
            let read = || receive(&self.stream, &mut self.received, &mut self.descriptor);
            self.stream.async_io(Interest::READABLE, read).await?;
        }
    }
}

async fn negotiate(stream: &mut UnixStream, line: &str, expected: &str) -> io::Result<()> {
    stream.write_all(line.as_bytes()).await?;
    let mut answer = String::new();
    while !answer.ends_with('\n') && answer.len() < MESSAGE_BYTES_MAX {
        answer.push(char::from(stream.read_u8().await?));
    }
    if answer.starts_with(expected) {
        Ok(())
    } else {
        Err(io::Error::other(format!(
            "D-Bus refuses the connection: {}",
            answer.trim()
        )))
    }
}

fn receive(stream: &UnixStream, received: &mut Vec<u8>, descriptor: &mut Option<OwnedFd>) -> io::Result<()> {
    let mut bytes = [0; 512];
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    // A child that inherited an inhibitor would keep holding it.
    let count = recvmsg(
        stream,
        &mut [IoSliceMut::new(&mut bytes)],
        &mut control,
        RecvFlags::CMSG_CLOEXEC,
    )?
    .bytes;
    if count == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    if let Some(RecvAncillaryMessage::ScmRights(mut descriptors)) = control.drain().next() {
        *descriptor = descriptors.next();
    }
    received.extend_from_slice(&bytes[..count]);
    Ok(())
}
