//! Encodes values of keys and comparisons. In a concatenated key, each field is padded to four bytes.

use std::net::IpAddr;

use skep_net_plan::{
    IpFamily,
    rules::{Field, Value},
};

/// The length of an interface's name, filled up with zeros.
pub(super) const INTERFACE: usize = 16;

/// Netfilter's number for a family, which is that of sockets too.
pub(crate) fn family_number(family: IpFamily) -> libc::c_int {
    match family {
        IpFamily::IPv4 => libc::NFPROTO_IPV4,
        IpFamily::IPv6 => libc::NFPROTO_IPV6,
    }
}

/// The bytes of one value.
pub(super) fn value_bytes(value: &Value) -> Vec<u8> {
    match value {
        Value::Address(IpAddr::V4(address)) => address.octets().to_vec(),
        Value::Address(IpAddr::V6(address)) => address.octets().to_vec(),
        Value::Protocol(number) => vec![*number],
        Value::Port(port) => port.to_be_bytes().to_vec(),
        Value::Interface(name) => {
            let mut bytes = name.as_bytes().to_vec();
            bytes.resize(INTERFACE, 0);
            bytes
        }
        Value::Number(number) => number.to_ne_bytes().to_vec(),
    }
}

/// The bytes of a key.
pub(super) fn key_bytes(key: &[Value]) -> Vec<u8> {
    if let [value] = key {
        return value_bytes(value);
    }
    let mut bytes = Vec::new();
    for value in key {
        bytes.extend(value_bytes(value));
        bytes.resize(bytes.len().next_multiple_of(4), 0);
    }
    bytes
}

/// An address and a port, as data of a map.
pub(super) fn target_bytes(address: IpAddr, port: u16) -> Vec<u8> {
    key_bytes(&[Value::Address(address), Value::Port(port)])
}

/// The length of a field's values.
pub(super) fn length(family: IpFamily, field: Field) -> u32 {
    match field {
        Field::Source | Field::Destination if family == IpFamily::IPv6 => 16,
        Field::Source | Field::Destination | Field::Random(_) => 4,
        Field::Protocol => 1,
        Field::Port => 2,
        Field::InInterface | Field::OutInterface => INTERFACE as u32,
    }
}

/// The length of a key of these fields.
pub(super) fn key_length(family: IpFamily, key: &[Field]) -> u32 {
    match key {
        [field] => length(family, *field),
        key => key
            .iter()
            .map(|field| length(family, *field).next_multiple_of(4))
            .sum(),
    }
}

/// The key type that `nft` shows; the kernel only stores it.
pub(super) fn key_type(family: IpFamily, key: &[Field]) -> u32 {
    const BITS_OF_A_FIELD: u32 = 6;
    key.iter().fold(0, |all, field| {
        let one = match field {
            Field::Source | Field::Destination if family == IpFamily::IPv6 => 8,
            Field::Source | Field::Destination => 7,
            Field::Protocol => 12,
            Field::Port => 13,
            Field::Random(_) => 19,
            Field::InInterface | Field::OutInterface => 41,
        };
        (all << BITS_OF_A_FIELD) | one
    })
}
