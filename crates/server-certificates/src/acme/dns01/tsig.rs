//! Signs DNS messages with a shared key (RFC 8945).
//!
//! The signatures of responses are not verified: a forged response can only make an order fail, as the ACME server checks the record itself.

use std::{
    fmt,
    time::{SystemTime, UNIX_EPOCH},
};

use hmac::{Hmac, KeyInit, Mac};
use md5::Md5;
use ring::hmac::{HMAC_SHA1_FOR_LEGACY_USE_ONLY, HMAC_SHA256, HMAC_SHA512};
use skep_api::TsigAlgorithm;
use skep_net_dns::client::{Message, encode_name};

/// How far the name server's clock may differ.
const FUDGE_SECS: u16 = 300;

/// The class ANY and the TTL 0 of a TSIG record.
const CLASS_AND_TTL: [u8; 6] = [0, 255, 0, 0, 0, 0];

/// No error, and no other data.
const TRAILER: [u8; 4] = [0; 4];

/// A TSIG key.
#[derive(Clone)]
pub(super) struct Key {
    /// In lower case, as the MAC covers it.
    pub(super) name: String,
    pub(super) algorithm: TsigAlgorithm,
    pub(super) secret: Vec<u8>,
}

impl Key {
    /// `None` if the key's name is too long.
    pub(super) fn sign(&self, message: Message) -> Option<Message> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut head = encode_name(self.algorithm_name())?;
        head.extend(&now.as_secs().to_be_bytes()[2..]);
        head.extend(FUDGE_SECS.to_be_bytes());
        let name = encode_name(&self.name)?;
        let mac = self.mac(&[message.bytes(), &name, &CLASS_AND_TTL, &head, &TRAILER].concat());
        let mac_size = u16::try_from(mac.len()).ok()?.to_be_bytes();
        let id = &message.bytes()[..2];
        let data = [head.as_slice(), &mac_size, &mac, id, &TRAILER].concat();
        message.with_tsig(&self.name, &data)
    }

    fn algorithm_name(&self) -> &'static str {
        match self.algorithm {
            TsigAlgorithm::Md5 => "hmac-md5.sig-alg.reg.int",
            TsigAlgorithm::Sha1 => "hmac-sha1",
            TsigAlgorithm::Sha256 => "hmac-sha256",
            TsigAlgorithm::Sha512 => "hmac-sha512",
        }
    }

    fn mac(&self, data: &[u8]) -> Vec<u8> {
        let algorithm = match self.algorithm {
            TsigAlgorithm::Sha1 => HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            TsigAlgorithm::Sha256 => HMAC_SHA256,
            TsigAlgorithm::Sha512 => HMAC_SHA512,
            // ring has no MD5.
            TsigAlgorithm::Md5 => {
                let mac = Hmac::<Md5>::new_from_slice(&self.secret).expect("HMAC takes keys of any length");
                return mac.chain_update(data).finalize().into_bytes().to_vec();
            }
        };
        let key = ring::hmac::Key::new(algorithm, &self.secret);
        ring::hmac::sign(&key, data).as_ref().to_vec()
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Key({})", self.name)
    }
}
