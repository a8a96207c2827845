//! A name server at the switch of a test network.

use std::{
    fs::File,
    net::{Ipv4Addr, UdpSocket},
    thread,
};

use nix::sched::{CloneFlags, setns};
use skep_tests::Lan;

/// Header, and what follows the name in a question.
const HEADER: usize = 12;
const A: [u8; 4] = [0, 1, 0, 1];

/// Answers all questions for addresses until the test ends.
pub(crate) fn serve(lan: &Lan, address_of: fn(&str) -> Ipv4Addr) {
    let path = lan.namespace();
    let (ready, is_ready) = std::sync::mpsc::channel();
    thread::spawn(move || {
        let namespace = File::open(path).expect("the switch has a network namespace");
        setns(namespace, CloneFlags::CLONE_NEWNET).expect("tests run as root");
        let socket = UdpSocket::bind("0.0.0.0:53").expect("nobody else answers there");
        ready.send(()).expect("the test waits");
        let mut packet = [0; 512];
        while let Ok((length, from)) = socket.recv_from(&mut packet) {
            drop(socket.send_to(&answer(&packet[..length], address_of), from));
        }
    });
    is_ready.recv().expect("the name server starts");
}

/// The response: the question, and one address if it is a query for addresses.
fn answer(question: &[u8], address_of: fn(&str) -> Ipv4Addr) -> Vec<u8> {
    let mut labels = Vec::new();
    let mut at = HEADER;
    while question[at] != 0 {
        let end = at + 1 + usize::from(question[at]);
        labels.push(String::from_utf8_lossy(&question[at + 1..end]).to_lowercase());
        at = end;
    }
    let end = at + 1 + A.len();
    let wants_address = question[at + 1..end] == A;
    let mut answer = question[..2].to_vec();
    answer.extend([0x81, 0x80, 0, 1, 0, u8::from(wants_address), 0, 0, 0, 0]);
    answer.extend(&question[HEADER..end]);
    if wants_address {
        // The name of the question, type, class, a minute to live, and four bytes.
        answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4]);
        answer.extend(address_of(&labels.join(".")).octets());
    }
    answer
}
