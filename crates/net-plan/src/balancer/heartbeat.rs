//! The heartbeat that the announcer of addresses sends to their watchers.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The version of the format, which a message begins with: for addresses of IPv4, and for any.
const SHORT: u8 = 1;
const LONG: u8 = 2;

const IS_STALE: u8 = 1;
const IS_RELEASE: u8 = 2;
const IS_OFF_LINK: u8 = 4;
const IS_ISOLATED: u8 = 8;

/// A message to the nodes that watch an address; who sends it is known from its signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    /// A random number for each start of the sender.
    pub run: u64,
    /// Counts the messages of a run: a message that was recorded and sent again is not newer than the last one.
    pub number: u64,
    /// The sender has had no server for a while, and may know less than others.
    pub is_stale: bool,
    /// The sender has no interface with a carrier in the addresses' subnets. Earlier releases neither set nor read this flag.
    pub is_off_link: bool,
    /// The sender hears no other node, and asks for a heartbeat. It sets `is_off_link` too, which is all that release 1.0.0 reads.
    pub is_isolated: bool,
    /// The sender does not announce the addresses any more.
    pub is_release: bool,
    /// Addresses that the sender announces, or has announced.
    pub addresses: Vec<IpAddr>,
}

/// The bytes are not a heartbeat that this version knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a heartbeat of version {SHORT} or {LONG}")]
pub struct InvalidHeartbeat;

impl Heartbeat {
    /// Splits addresses into messages that fit into a packet with their signature. Earlier releases read those of IPv4.
    pub fn batches(addresses: &[IpAddr]) -> impl Iterator<Item = &[IpAddr]> {
        let families = addresses.chunk_by(|one, next| one.is_ipv4() == next.is_ipv4());
        families.flat_map(|same| same.chunks(if same[0].is_ipv4() { 100 } else { 25 }))
    }

    /// The message as bytes: version, flags, run, number, and 4 or 16 bytes for each address.
    pub fn encode(&self) -> Vec<u8> {
        let flags = (u8::from(self.is_stale) * IS_STALE)
            | (u8::from(self.is_release) * IS_RELEASE)
            | (u8::from(self.is_off_link) * IS_OFF_LINK)
            | (u8::from(self.is_isolated) * IS_ISOLATED);
        let is_short = self.addresses.iter().all(IpAddr::is_ipv4);
        let mut bytes = vec![if is_short { SHORT } else { LONG }, flags];
        bytes.extend(self.run.to_be_bytes());
        bytes.extend(self.number.to_be_bytes());
        for address in &self.addresses {
            match address {
                IpAddr::V4(address) if is_short => bytes.extend(address.octets()),
                IpAddr::V4(address) => bytes.extend(address.to_ipv6_mapped().octets()),
                IpAddr::V6(address) => bytes.extend(address.octets()),
            }
        }
        bytes
    }

    /// Reads a message.
    ///
    /// # Errors
    /// If it is of another version, or incomplete.
    pub fn decode(bytes: &[u8]) -> Result<Self, InvalidHeartbeat> {
        let (&[version, flags], rest) = bytes.split_first_chunk().ok_or(InvalidHeartbeat)?;
        let (run, rest) = rest.split_first_chunk().ok_or(InvalidHeartbeat)?;
        let (number, rest) = rest.split_first_chunk().ok_or(InvalidHeartbeat)?;
        let addresses = match (version, rest.as_chunks::<4>(), rest.as_chunks::<16>()) {
            (SHORT, (all, []), _) => all.iter().map(|one| Ipv4Addr::from(*one).into()).collect(),
            (LONG, _, (all, [])) => all
                .iter()
                .map(|one| Ipv6Addr::from(*one).to_canonical())
                .collect(),
            _ => return Err(InvalidHeartbeat),
        };
        Ok(Self {
            run: u64::from_be_bytes(*run),
            number: u64::from_be_bytes(*number),
            is_stale: flags & IS_STALE != 0,
            is_off_link: flags & IS_OFF_LINK != 0,
            is_isolated: flags & IS_ISOLATED != 0,
            is_release: flags & IS_RELEASE != 0,
            addresses,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heartbeat_is_read_as_it_was_written() {
        let sent = Heartbeat {
            run: 7,
            number: u64::MAX,
            is_stale: true,
            is_off_link: true,
            is_isolated: true,
            is_release: false,
            addresses: vec![[192, 168, 0, 200].into(), [192, 168, 0, 201].into()],
        };
        let bytes = sent.encode();
        assert_eq!(Heartbeat::decode(&bytes), Ok(sent));
        for length in 0..bytes.len() {
            let part = Heartbeat::decode(&bytes[..length]);
            assert!(part.is_err() || length == 18 || length == 22, "{length} bytes");
        }
        let newer = [&[LONG + 1], &bytes[1..]].concat();
        assert_eq!(Heartbeat::decode(&newer), Err(InvalidHeartbeat));
    }

    #[test]
    fn addresses_of_ipv6_have_messages_of_their_own() {
        let addresses = [IpAddr::from([10, 0, 0, 1]), "fd00::1".parse().unwrap()];
        let version = |addresses: &[IpAddr]| {
            let sent = Heartbeat {
                run: 1,
                number: 2,
                is_stale: false,
                is_off_link: false,
                is_isolated: false,
                is_release: true,
                addresses: addresses.to_vec(),
            };
            let bytes = sent.encode();
            assert_eq!(Heartbeat::decode(&bytes), Ok(sent));
            bytes[0]
        };
        assert_eq!(
            Vec::from_iter(Heartbeat::batches(&addresses).map(version)),
            [SHORT, LONG]
        );
    }
}
