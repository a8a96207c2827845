//! Headers of netfilter messages, shared by nftables, conntrack and NFLOG.

/// The netfilter subsystem nftables.
pub(crate) const NFTABLES: u8 = 10;

/// The message type for a netfilter subsystem.
pub(crate) const fn filter_kind(part: u8, message: u8) -> u16 {
    u16::from_be_bytes([part, message])
}

/// The fixed part: a family, and a number whose meaning depends on the message.
pub(crate) fn filter_header(family: libc::c_int, number: u16) -> [u8; 4] {
    let [high, low] = number.to_be_bytes();
    [family as u8, 0, high, low]
}
