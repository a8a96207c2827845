//! The addresses of an interface, as CNI configurations write them.

use std::{fmt, net::IpAddr, str::FromStr};

use serde::{Deserialize, Serialize};
use skep_api::Cidr;

use crate::links::Mac;

/// An IP address with the prefix length of its subnet, such as `192.168.1.20/24`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// The interface's own address.
    pub ip: IpAddr,
    /// The prefix length.
    pub prefix: u8,
}

/// The MAC address of one interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct HardwareAddress(pub Mac);

impl Address {
    /// The addresses that the interface reaches without a router.
    pub fn subnet(self) -> Cidr {
        let Self { ip: address, prefix } = self;
        Cidr::new(address, prefix).unwrap_or(Cidr { address, prefix })
    }

    /// False if no interface can have this address.
    pub fn is_usable(self) -> bool {
        let is_special = self.ip.is_unspecified() || self.ip.is_multicast() || self.ip.is_loopback();
        self.prefix > 0 && !is_special
    }
}

impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let ip = text.split('/').next().and_then(|ip| ip.parse().ok());
        let prefix = text.parse::<Cidr>().ok().map(|subnet| subnet.prefix);
        let address = ip.zip(prefix).map(|(ip, prefix)| Self { ip, prefix });
        address.filter(|address| address.is_usable()).ok_or_else(|| {
            format!(
                "`{}` is not an address with a prefix length, such as 192.168.1.20/24",
                text.escape_debug()
            )
        })
    }
}

impl HardwareAddress {
    /// A locally administered address that depends only on the hash.
    pub fn derived(hash: u64) -> Self {
        let [a, b, c, d, e, ..] = (hash ^ (hash >> 24)).to_le_bytes();
        Self([0x0e, a, b, c, d, e])
    }
}

impl FromStr for HardwareAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let byte = |part: &str| u8::from_str_radix(part, 16).ok().filter(|_| part.len() == 2);
        let bytes: Option<Vec<u8>> = text.split([':', '-']).map(byte).collect();
        let mac = bytes.and_then(|bytes| Mac::try_from(bytes).ok());
        mac.filter(|mac| mac[0] & 1 == 0 && *mac != [0; 6])
            .map(Self)
            .ok_or_else(|| {
                format!(
                    "`{}` is not a unicast MAC address, such as 02:00:00:00:00:01",
                    text.escape_debug()
                )
            })
    }
}

impl fmt::Display for HardwareAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02x}")).join(":"))
    }
}

impl TryFrom<String> for HardwareAddress {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<HardwareAddress> for String {
    fn from(address: HardwareAddress) -> Self {
        address.to_string()
    }
}
