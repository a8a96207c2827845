//! Generic netlink, whose families get their numbers at run time.

use nix::{errno::Errno, sys::socket::SockProtocol};

use super::{Messages, NetlinkError, Socket, find};

const CONTROL: u16 = 16;
const GET_FAMILY: [u8; 4] = [3, 1, 0, 0];
const FAMILY_ID: u16 = 1;
const FAMILY_NAME: u16 = 2;

/// Opens a socket, and looks up the number of a family.
pub(crate) fn open_family(name: &str) -> Result<(Socket, u16), NetlinkError> {
    let mut socket = Socket::open(SockProtocol::NetlinkGeneric)?;
    let query = || {
        Messages::one(CONTROL, 0, &GET_FAMILY, |attributes| {
            attributes.text(FAMILY_NAME, name);
        })
    };
    let read = |body: &[u8]| {
        let id = find(body.get(4..)?, FAMILY_ID)?.first_chunk()?;
        Some(u16::from_ne_bytes(*id))
    };
    let family = socket.request(query, read)?.pop().ok_or(Errno::ENOENT)?;
    Ok((socket, family))
}
