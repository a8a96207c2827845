//! Waits for the pod's interface. The agent marks it with an alias as its last step; until the kernel has it up, packets to it
//! are lost.

use crate::system::{self, Error};

const ROUTE: usize = 0;
const LINK_EVENTS: u32 = 1;
const NEW_LINK: u16 = 16;
const GET_LINK: u16 = 18;
const NAME: u16 = 3;
const STATE: u16 = 16;
const ALIAS: u16 = 20;
const UP: u8 = 6;

/// Returns once `eth0` is up and marked.
pub(crate) fn wait() -> Result<(), Error> {
    let socket = system::netlink(ROUTE, LINK_EVENTS)?;
    let mut buffer = [0; 16 << 10];
    loop {
        // Queried after listening has begun, and again where events were lost: none is waited for in vain.
        system::send(socket, &query())?;
        loop {
            match system::receive(socket, &mut buffer) {
                Ok(length) if reports_ready(buffer.get(..length).unwrap_or_default()) => return Ok(()),
                Ok(_) | Err(Error::INTERRUPTED) => {}
                Err(Error::EVENTS_LOST) => break,
                Err(error) => return Err(error),
            }
        }
    }
}

/// A message that asks for the link `eth0`: header, link without an index, name.
fn query() -> [u8; 44] {
    const LENGTH: u8 = 44;
    const REQUEST: u8 = 1;
    let mut message = [0; LENGTH as usize];
    let parts: [(usize, &[u8]); 5] = [
        (0, &u32::from(LENGTH).to_ne_bytes()),
        (4, &GET_LINK.to_ne_bytes()),
        (6, &u16::from(REQUEST).to_ne_bytes()),
        (32, &12_u16.to_ne_bytes()),
        (34, &NAME.to_ne_bytes()),
    ];
    for (at, bytes) in parts.into_iter().chain([(36, &b"eth0"[..])]) {
        for (to, from) in message.iter_mut().skip(at).zip(bytes) {
            *to = *from;
        }
    }
    message
}

fn reports_ready(mut messages: &[u8]) -> bool {
    while let Some((message, rest)) = split(messages, u32_at(messages, 0), 16) {
        if u16_at(message, 4) == Some(NEW_LINK) && is_ready(message.get(32..).unwrap_or_default()) {
            return true;
        }
        messages = rest;
    }
    false
}

fn is_ready(mut attributes: &[u8]) -> bool {
    let mut named = false;
    let mut up = false;
    let mut marked = false;
    while let Some((attribute, rest)) = split(attributes, u16_at(attributes, 0).map(u32::from), 4) {
        let value = attribute.get(4..).unwrap_or_default();
        match u16_at(attribute, 2) {
            Some(NAME) => named = value == b"eth0\0",
            Some(STATE) => up = value.first() == Some(&UP),
            Some(ALIAS) => marked = !value.is_empty(),
            _ => {}
        }
        attributes = rest;
    }
    named && up && marked
}

/// The first `length` bytes, and what follows them at the next multiple of four.
fn split(bytes: &[u8], length: Option<u32>, least: usize) -> Option<(&[u8], &[u8])> {
    let length = length? as usize;
    let first = bytes.get(..length).filter(|_| length >= least)?;
    Some((first, bytes.get((length + 3) & !3..).unwrap_or_default()))
}

fn u16_at(bytes: &[u8], at: usize) -> Option<u16> {
    bytes.get(at..)?.first_chunk().copied().map(u16::from_ne_bytes)
}

fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    bytes.get(at..)?.first_chunk().copied().map(u32::from_ne_bytes)
}
