//! A small DNS client, which shares no code with the resolver.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, TcpStream, UdpSocket},
    time::Duration,
};

pub(crate) const A: u8 = 1;
pub(crate) const AAAA: u8 = 28;
pub(crate) const SRV: u8 = 33;
const CNAME: u16 = 5;

const RESOLVER: &str = "10.96.0.10:53";

/// Longer than the resolver waits for others.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A parsed answer: the data of all its records.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Reply {
    pub(crate) code: u8,
    pub(crate) truncated: bool,
    pub(crate) records: Vec<String>,
}

impl Reply {
    pub(crate) fn new(code: u8, records: &[&str]) -> Self {
        Self {
            code,
            truncated: false,
            records: records.iter().map(|record| (*record).to_owned()).collect(),
        }
    }
}

pub(crate) fn query(name: &str, record_type: u8) -> Reply {
    let question = question(name, record_type);
    read(&question, &exchange(&question))
}

/// Advertises a UDP payload size of 4096 bytes.
pub(crate) fn query_with_edns(name: &str, record_type: u8) -> Reply {
    let mut question = question(name, record_type);
    question[11] = 1;
    question.extend([0, 0, 41, 16, 0, 0, 0, 0, 0, 0, 0]);
    read(&question, &exchange(&question))
}

pub(crate) fn query_over_tcp(name: &str, record_type: u8) -> Reply {
    let question = question(name, record_type);
    let mut stream = TcpStream::connect(RESOLVER).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    let length = u16::try_from(question.len()).unwrap().to_be_bytes();
    stream.write_all(&[&length[..], &question].concat()).unwrap();
    let mut length = [0; 2];
    stream.read_exact(&mut length).unwrap();
    let mut answer = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut answer).unwrap();
    read(&question, &answer)
}

/// Sends a message to the resolver and returns its answer.
pub(crate) fn exchange(message: &[u8]) -> Vec<u8> {
    let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
    socket.connect(RESOLVER).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket.send(message).unwrap();
    let mut answer = vec![0; 4096];
    let length = socket.recv(&mut answer).expect("the resolver answers");
    answer.truncate(length);
    answer
}

fn question(name: &str, record_type: u8) -> Vec<u8> {
    let mut message = vec![7, 7, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0];
    for label in name.split('.') {
        message.push(u8::try_from(label.len()).unwrap());
        message.extend(label.bytes());
    }
    message.extend([0, 0, record_type, 0, 1]);
    message
}

fn read(question: &[u8], answer: &[u8]) -> Reply {
    assert_eq!(answer[..2], question[..2], "the same number");
    let (_, name_end) = name_at(question, 12);
    let question_end = name_end + 4;
    assert_eq!(
        answer[12..question_end],
        question[12..question_end],
        "the same question"
    );
    let count = |at: usize| u16::from_be_bytes([answer[at], answer[at + 1]]);
    let mut at = question_end;
    let mut records = Vec::new();
    for _ in 0..count(6) + count(8) + count(10) {
        let (_, fixed) = name_at(answer, at);
        let data = fixed + 10;
        at = data + usize::from(count(fixed + 8));
        match count(fixed) {
            1 => records.push(Ipv4Addr::from(<[u8; 4]>::try_from(&answer[data..at]).unwrap()).to_string()),
            CNAME => records.push(name_at(answer, data).0),
            33 => records.push(format!("{} {}", count(data + 4), name_at(answer, data + 6).0)),
            _ => {}
        }
    }
    assert_eq!(at, answer.len(), "nothing is left over");
    Reply {
        code: answer[3] & 15,
        truncated: answer[2] & 2 != 0,
        records,
    }
}

/// The name at a place, and where it ends.
pub(crate) fn name_at(message: &[u8], at: usize) -> (String, usize) {
    match message[at] {
        0 => (String::new(), at + 1),
        pointer @ 192.. => {
            let target = usize::from(u16::from_be_bytes([pointer & 63, message[at + 1]]));
            (name_at(message, target).0, at + 2)
        }
        length => {
            let next = at + 1 + usize::from(length);
            let label = String::from_utf8_lossy(&message[at + 1..next]).into_owned();
            let (rest, end) = name_at(message, next);
            let name = if rest.is_empty() {
                label
            } else {
                format!("{label}.{rest}")
            };
            (name, end)
        }
    }
}
