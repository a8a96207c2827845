//! The key that the TPM holds. Its text is the recovery key.

use std::{io, str::FromStr, sync::Mutex};

use skep_sys::Locked;
use zeroize::Zeroizing;

use crate::{random, sealer::Sealer};

/// The keys that this process has unsealed: a TPM is slow, and a running daemon must not depend on it.
static KNOWN: Mutex<Vec<Sealer>> = Mutex::new(Vec::new());

/// Encrypts the key files of one data directory.
pub struct MachineKey(Zeroizing<[u8; 32]>);

impl MachineKey {
    /// A random key.
    pub fn generate() -> Self {
        Self(Zeroizing::new(random::bytes()))
    }

    /// The key as eight groups of eight hexadecimal digits.
    pub fn recovery_key(&self) -> Zeroizing<String> {
        let (groups, _) = self.0.as_chunks::<4>();
        let groups = groups
            .iter()
            .map(|group| format!("{:08x}", u32::from_be_bytes(*group)));
        Zeroizing::new(Zeroizing::new(groups.collect::<Vec<_>>()).join("-"))
    }

    /// As [`Sealer::key_id`].
    pub fn id(&self) -> String {
        self.sealer().key_id()
    }

    /// Lets this process read and write the key's files without the TPM.
    pub fn remember(&self) {
        KNOWN.locked().push(self.sealer());
    }

    pub(super) fn sealer(&self) -> Sealer {
        Sealer::new(&self.0)
    }
}

impl FromStr for MachineKey {
    type Err = io::Error;

    fn from_str(text: &str) -> io::Result<Self> {
        let malformed = || io::Error::other("a recovery key has eight groups of eight hexadecimal digits");
        let mut digits = text
            .chars()
            .filter(|letter| *letter != '-' && !letter.is_whitespace());
        let mut key = Zeroizing::new([0_u8; 32]);
        for position in 0..64 {
            let digit = digits.next().and_then(|digit| digit.to_digit(16));
            key[position / 2] = key[position / 2] * 16 + digit.ok_or_else(malformed)? as u8;
        }
        match digits.next() {
            Some(_) => Err(malformed()),
            None => Ok(Self(key)),
        }
    }
}

/// The first remembered key that fits.
pub(super) fn known(fits: impl Fn(&Sealer) -> bool) -> Option<Sealer> {
    KNOWN.locked().iter().find(|&sealer| fits(sealer)).cloned()
}
