//! Name servers outside the cluster.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket},
    sync::{Arc, Mutex},
    thread,
};

use crate::client::name_at;

/// The size limit of a UDP answer.
const UDP_MAX: usize = 1232;

/// A name server on this machine's loopback interface.
pub(crate) struct Upstream {
    pub(crate) address: SocketAddr,
    queries: Arc<Mutex<Vec<String>>>,
}

impl Upstream {
    /// Answers with the addresses of names; a name without any does not exist.
    pub(crate) fn start(addresses: fn(&str) -> Vec<Ipv4Addr>) -> Self {
        let (tcp, udp) = loop {
            let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
            if let Ok(udp) = UdpSocket::bind(tcp.local_addr().unwrap()) {
                break (tcp, udp);
            }
        };
        thread::spawn(move || {
            for stream in tcp.incoming() {
                let mut stream = stream.unwrap();
                let mut length = [0; 2];
                stream.read_exact(&mut length).unwrap();
                let mut question = vec![0; u16::from_be_bytes(length).into()];
                stream.read_exact(&mut question).unwrap();
                let answer = answer(&question, &addresses(&name_at(&question, 12).0));
                let length = u16::try_from(answer.len()).unwrap().to_be_bytes();
                stream.write_all(&[&length[..], &answer].concat()).unwrap();
            }
        });
        Self::over_udp(udp, move |question| {
            let mut answer = answer(question, &addresses(&name_at(question, 12).0));
            if answer.len() > UDP_MAX {
                answer.truncate(name_at(question, 12).1 + 4);
                answer[2] |= 2;
                answer[7] = 0;
            }
            answer
        })
    }

    /// Lets another one answer.
    pub(crate) fn forward(query: impl Fn(&[u8]) -> Vec<u8> + Clone + Send + 'static) -> Self {
        Self::over_udp(UdpSocket::bind("127.0.0.1:0").unwrap(), query)
    }

    fn over_udp(socket: UdpSocket, answer: impl Fn(&[u8]) -> Vec<u8> + Clone + Send + 'static) -> Self {
        let address = socket.local_addr().unwrap();
        let queries = Arc::new(Mutex::new(Vec::new()));
        let names = queries.clone();
        thread::spawn(move || {
            let mut question = [0; UDP_MAX];
            while let Ok((length, from)) = socket.recv_from(&mut question) {
                let question = question[..length].to_vec();
                names.lock().unwrap().push(name_at(&question, 12).0);
                let socket = socket.try_clone().unwrap();
                let answer = answer.clone();
                thread::spawn(move || socket.send_to(&answer(&question), from));
            }
        });
        Self { address, queries }
    }

    /// How often a name was queried.
    pub(crate) fn count(&self, name: &str) -> usize {
        self.queries
            .lock()
            .unwrap()
            .iter()
            .filter(|queries| *queries == name)
            .count()
    }
}

/// The addresses, for a minute.
fn answer(question: &[u8], addresses: &[Ipv4Addr]) -> Vec<u8> {
    let code = if addresses.is_empty() { 3 } else { 0 };
    let mut answer = question[..name_at(question, 12).1 + 4].to_vec();
    answer[2..12].copy_from_slice(&[0x81, 0x80 | code, 0, 1, 0, 0, 0, 0, 0, 0]);
    answer[7] = u8::try_from(addresses.len()).unwrap();
    for address in addresses {
        answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4]);
        answer.extend(address.octets());
    }
    answer
}
