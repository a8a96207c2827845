//! Both ends of connections, opened by the test in the network namespaces of its pods, and a recorder of packets.

use std::{
    fs::File,
    io::{self, Read, Write},
    net::{IpAddr, Shutdown, SocketAddr, TcpListener, TcpStream},
    process::Command,
    sync::Arc,
    thread,
    time::Duration,
};

use nix::sys::socket::{
    AddressFamily, SockFlag, SockProtocol, SockType, setsockopt, socket, sockopt::RcvBufForce,
};
use skep_net_kernel::Namespace;

/// The greeting of a server: its client's address, padded.
const GREETING_BYTES: usize = 39;

const TIMEOUT: Duration = Duration::from_secs(30);

/// A pod or a machine.
#[derive(Clone)]
pub(crate) struct End {
    pub(crate) namespace: Arc<Namespace>,
    pub(crate) address: IpAddr,
}

/// A connection to [`End::serve`].
#[derive(Debug)]
pub(crate) struct Echo {
    stream: TcpStream,
    pub(crate) seen_as: IpAddr,
}

impl End {
    pub(crate) fn port(&self, port: u16) -> SocketAddr {
        (self.address, port).into()
    }

    /// Starts a server that speaks first, and then echoes.
    pub(crate) fn serve(&self, port: u16) {
        let listener = self
            .namespace
            .run(|| TcpListener::bind(("::", port)))
            .unwrap()
            .unwrap();
        thread::spawn(move || {
            while let Ok((mut stream, client)) = listener.accept() {
                thread::spawn(move || {
                    stream.write_all(format!("{:GREETING_BYTES$}", client.ip().to_canonical()).as_bytes())?;
                    io::copy(&mut &stream, &mut &stream)
                });
            }
        });
    }

    pub(crate) fn echo(&self, server: SocketAddr) -> io::Result<Echo> {
        self.echo_within(server, TIMEOUT)
    }

    pub(crate) fn echo_within(&self, server: SocketAddr, limit: Duration) -> io::Result<Echo> {
        let mut stream = self.connect(server, limit)?;
        let mut greeting = [0; GREETING_BYTES];
        stream.read_exact(&mut greeting)?;
        let seen_as = String::from_utf8_lossy(&greeting).trim().parse().unwrap();
        Ok(Echo { stream, seen_as })
    }

    /// True if the connection is reset without any data.
    pub(crate) fn is_refused(&self, server: SocketAddr) -> bool {
        self.echo(server)
            .is_err_and(|error| error.kind() == io::ErrorKind::ConnectionReset)
    }

    /// The whole response to an HTTP request.
    pub(crate) fn get(&self, server: SocketAddr, path: &str) -> io::Result<String> {
        let mut stream = self.connect(server, TIMEOUT)?;
        stream.write_all(
            format!("GET {path} HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n").as_bytes(),
        )?;
        io::read_to_string(stream)
    }

    /// The output of one of this machine's programs, run in the namespace.
    pub(crate) fn run(&self, line: &str) -> String {
        let output = self
            .namespace
            .run(|| Command::new("sh").args(["-c", line]).output());
        String::from_utf8(output.unwrap().unwrap().stdout).unwrap()
    }

    /// The data of the records that a server answers with, one a line; `question` is as for `dig`.
    pub(crate) fn dig(&self, server: IpAddr, question: &str) -> String {
        self.run(&format!("dig +short +time=1 +tries=1 @{server} {question}"))
    }

    /// True if the text is in a packet that passes this namespace during the work.
    pub(crate) fn captures(&self, text: &str, work: impl FnOnce()) -> bool {
        let open = || {
            socket(
                AddressFamily::Packet,
                SockType::Raw,
                SockFlag::SOCK_NONBLOCK,
                SockProtocol::EthAll,
            )
        };
        let mut packets = File::from(self.namespace.run(open).unwrap().unwrap());
        setsockopt(&packets, RcvBufForce, &(32 << 20)).unwrap();
        work();
        let mut packet = vec![0; 64 << 10];
        while let Ok(length) = packets.read(&mut packet) {
            if packet[..length]
                .windows(text.len())
                .any(|window| window == text.as_bytes())
            {
                return true;
            }
        }
        false
    }

    fn connect(&self, server: SocketAddr, limit: Duration) -> io::Result<TcpStream> {
        let stream = self
            .namespace
            .run(|| TcpStream::connect_timeout(&server, limit))??;
        stream.set_read_timeout(Some(limit))?;
        Ok(stream)
    }
}

impl Echo {
    pub(crate) fn repeats(&mut self, text: &str) -> bool {
        let mut answer = vec![0; text.len()];
        let sent = self.stream.write_all(text.as_bytes());
        sent.and_then(|()| self.stream.read_exact(&mut answer)).is_ok() && answer == text.as_bytes()
    }

    /// Sends, half-closes, and reads to the end.
    pub(crate) fn finish(self, bytes: &[u8]) -> Vec<u8> {
        let mut stream = &self.stream;
        let mut answer = Vec::new();
        thread::scope(|scope| {
            scope.spawn(move || {
                stream
                    .write_all(bytes)
                    .and_then(|()| stream.shutdown(Shutdown::Write))
                    .unwrap();
            });
            stream.read_to_end(&mut answer).unwrap();
        });
        answer
    }
}
