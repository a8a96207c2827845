//! The public side of a WireGuard device.

use base64::{Engine, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};

/// A WireGuard device of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listener {
    /// Its public key.
    pub key: WireguardKey,
    /// Its UDP port.
    pub port: u16,
}

/// A public Curve25519 key, written in base64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct WireguardKey(pub [u8; 32]);

impl TryFrom<String> for WireguardKey {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let bytes = STANDARD.decode(text).ok().and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or("a key is 32 bytes in base64")
    }
}

impl From<WireguardKey> for String {
    fn from(key: WireguardKey) -> Self {
        STANDARD.encode(key.0)
    }
}
