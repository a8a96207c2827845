//! The hashes that nginx reads in a file of passwords, but for the DES of old systems.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use md5::{Digest, Md5};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use sha_crypt::{PasswordVerifier, ShaCrypt};
use subtle::ConstantTimeEq;

/// The highest cost of bcrypt and the most rounds of SHA-crypt: each takes about a second.
const COST_MAX: u32 = 14;
const ROUNDS_MAX: u32 = 1_000_000;

const SHA1_BYTES: usize = 20;

/// A hashed password.
pub(super) enum Hash {
    Plain(String),
    /// The digest, followed by its salt if there is one.
    Sha1(Vec<u8>),
    Md5Crypt {
        magic: &'static str,
        salt: String,
        encoded: String,
    },
    ShaCrypt(String),
    Bcrypt(String),
}

impl Hash {
    /// # Errors
    /// The hash is unusable; the message names the remedy.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let wrong = || "the hash is of no kind that skep knows: make one with `htpasswd -nB USER`".to_owned();
        if let Some(plain) = text.strip_prefix("{PLAIN}") {
            return Ok(Self::Plain(plain.to_owned()));
        }
        if let Some(encoded) = text.strip_prefix("{SHA}").or(text.strip_prefix("{SSHA}")) {
            let bytes = BASE64_STANDARD.decode(encoded).ok();
            return bytes
                .filter(|bytes| bytes.len() >= SHA1_BYTES)
                .map(Self::Sha1)
                .ok_or_else(wrong);
        }
        let is_within = |number: &str, max| number.parse::<u32>().is_ok_and(|number| number <= max);
        let slow = |what: String| {
            Err(format!(
                "the hash takes too long for a proxy: make one with {what}"
            ))
        };
        match *text.split('$').collect::<Vec<_>>() {
            ["", kind @ ("1" | "apr1"), salt, encoded] if salt.len() <= 8 => Ok(Self::Md5Crypt {
                magic: if kind == "1" { "$1$" } else { "$apr1$" },
                salt: salt.to_owned(),
                encoded: encoded.to_owned(),
            }),
            ["", "2a" | "2b" | "2y", cost, _] if is_within(cost, COST_MAX) => {
                Ok(Self::Bcrypt(text.to_owned()))
            }
            ["", "2a" | "2b" | "2y", _, _] => slow(format!("a cost of at most {COST_MAX}")),
            ["", "5" | "6", first, ..] => match first.strip_prefix("rounds=") {
                Some(rounds) if !is_within(rounds, ROUNDS_MAX) => {
                    slow(format!("at most {ROUNDS_MAX} rounds"))
                }
                _ => Ok(Self::ShaCrypt(text.to_owned())),
            },
            _ => Err(wrong()),
        }
    }

    pub(super) fn verifies(&self, password: &[u8]) -> bool {
        match self {
            Self::Plain(plain) => plain.as_bytes().ct_eq(password).into(),
            Self::Sha1(bytes) => {
                let (expected, salt) = bytes.split_at(SHA1_BYTES);
                digest(&SHA1_FOR_LEGACY_USE_ONLY, &[password, salt].concat())
                    .as_ref()
                    .ct_eq(expected)
                    .into()
            }
            Self::Md5Crypt { magic, salt, encoded } => md5_crypt(password, magic.as_bytes(), salt.as_bytes())
                .ct_eq(encoded.as_bytes())
                .into(),
            Self::ShaCrypt(hash) => ShaCrypt::default()
                .verify_password(password, hash.as_str())
                .is_ok(),
            Self::Bcrypt(hash) => bcrypt::verify(password, hash).unwrap_or(false),
        }
    }
}

/// The encoded digest of MD5-crypt. Apache's variant, the default of `htpasswd`, differs in the magic alone, and no maintained
/// library has it.
fn md5_crypt(password: &[u8], magic: &[u8], salt: &[u8]) -> Vec<u8> {
    const DIGITS: &[u8] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    /// The bytes of each group of digits, the most significant first.
    const GROUPS: [&[usize]; 6] = [
        &[0, 6, 12],
        &[1, 7, 13],
        &[2, 8, 14],
        &[3, 9, 15],
        &[4, 10, 5],
        &[11],
    ];
    let md5 = |parts: &[&[u8]]| -> [u8; 16] { Md5::digest(parts.concat()).into() };
    let stretched: Vec<u8> = md5(&[password, salt, password])
        .into_iter()
        .cycle()
        .take(password.len())
        .collect();
    let bits =
        std::iter::successors(Some(password.len()), |rest| Some(rest >> 1)).take_while(|rest| *rest > 0);
    let bits: Vec<u8> = bits
        .map(|rest| if rest & 1 == 1 { 0 } else { password[0] })
        .collect();
    let mut sum = md5(&[password, magic, salt, &stretched, &bits]);
    for round in 0..1000 {
        let (first, last) = if round % 2 == 1 {
            (password, &sum[..])
        } else {
            (&sum[..], password)
        };
        let salt = if round % 3 == 0 { &[] } else { salt };
        sum = md5(&[first, salt, if round % 7 == 0 { &[] } else { password }, last]);
    }
    let digits = |group: &[usize]| {
        let number = group
            .iter()
            .fold(0, |number, index| number << 8 | usize::from(sum[*index]));
        (0..=group.len()).map(move |position| DIGITS[(number >> (6 * position)) & 63])
    };
    GROUPS.into_iter().flat_map(digits).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_that_are_unknown_or_too_slow_are_named() {
        for (hash, problem) in [
            ("rl0uE4Kl2.Fdg", "no kind"),
            ("{SHA}c2hvcnQ=", "no kind"),
            ("$y$j9T$salt$hash", "no kind"),
            ("$2y$31$x", "at most 14"),
            ("$6$rounds=999999999$salt$hash", "at most 1000000 rounds"),
        ] {
            assert!(
                Hash::parse(hash).is_err_and(|error| error.contains(problem)),
                "{hash}"
            );
        }
    }

    #[test]
    fn a_truncated_hash_verifies_nothing() {
        for hash in ["$apr1$salt$", "$2y$05$", "$5$salt$", "$6$salt"] {
            assert!(!Hash::parse(hash).is_ok_and(|hash| hash.verifies(b"")), "{hash}");
        }
    }
}
