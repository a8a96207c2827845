//! The signers whose Notation signatures are accepted.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::public_key::decode_wrapped;

/// The attributes that an identity may name, with their object identifiers.
const ATTRIBUTES: [(&str, &str); 10] = [
    ("C", "2.5.4.6"),
    ("ST", "2.5.4.8"),
    ("O", "2.5.4.10"),
    ("S", "2.5.4.8"),
    ("L", "2.5.4.7"),
    ("OU", "2.5.4.11"),
    ("CN", "2.5.4.3"),
    ("SERIALNUMBER", "2.5.4.5"),
    ("STREET", "2.5.4.9"),
    ("POSTALCODE", "2.5.4.17"),
];

/// Notation requires the first three attributes of every identity.
const REQUIRED: usize = 3;

/// The signers whose Notation signatures are accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NotationTrust {
    /// Certificates in PEM, as text or in base64. One of them has to be in the signature's chain.
    pub ca_bundle: String,
    /// Subjects of signing certificates, such as `x509.subject: C=DE, ST=Bavaria, O=Example`, or `*` for all that the CAs issue.
    pub trusted_identities: Vec<String>,
}

impl NotationTrust {
    /// The first format with Notation's signatures.
    pub const SINCE: u32 = 22;

    /// The certificates of `caBundle`, in DER.
    ///
    /// # Errors
    /// A message that continues a sentence about the field. It never quotes the text, which may be a private key.
    pub fn certificates(&self) -> Result<Vec<Vec<u8>>, &'static str> {
        let decoded = decode_wrapped(&self.ca_bundle).and_then(|bytes| String::from_utf8(bytes).ok());
        let pem = decoded.as_ref().unwrap_or(&self.ca_bundle);
        if pem.contains("PRIVATE KEY-----") {
            return Err("has a private key: keep only the certificates");
        }
        pem.split("-----BEGIN CERTIFICATE-----")
            .skip(1)
            .map(|block| decode_wrapped(block.split_once("-----END CERTIFICATE-----")?.0))
            .collect::<Option<Vec<_>>>()
            .filter(|certificates| !certificates.is_empty())
            .ok_or("is not a list of certificates in PEM: use the content of the CA's `.crt` file")
    }

    /// The values that an identity requires of a subject, by object identifier; none for `*`.
    ///
    /// # Errors
    /// A message that continues a sentence about the identity.
    pub fn required_subject(identity: &str) -> Result<BTreeMap<&'static str, String>, String> {
        let mut subject = BTreeMap::new();
        if identity == "*" {
            return Ok(subject);
        }
        let name = identity
            .strip_prefix("x509.subject:")
            .ok_or("must be `*`, or like `x509.subject: C=DE, ST=Bavaria, O=Example`")?;
        for part in split_at_commas(name) {
            let (key, value) = part.split_once('=').unwrap_or((&part, ""));
            let key = key.trim();
            let Some((_, oid)) = ATTRIBUTES.iter().find(|(known, _)| *known == key) else {
                let known = ATTRIBUTES.map(|(key, _)| key).join(", ");
                return Err(format!(
                    "has the attribute {key:?}: known are {known}; write a comma in a value as `\\,`"
                ));
            };
            if value.trim().is_empty() || subject.insert(*oid, value.trim().to_owned()).is_some() {
                return Err(format!("must have exactly one value for {key}"));
            }
        }
        if ATTRIBUTES[..REQUIRED]
            .iter()
            .any(|(_, oid)| !subject.contains_key(oid))
        {
            return Err("must have at least C, ST and O".to_owned());
        }
        Ok(subject)
    }
}

/// A backslash makes the next character part of a value.
fn split_at_commas(name: &str) -> Vec<String> {
    let mut parts = Vec::new();
    let mut part = String::new();
    let mut characters = name.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => part.extend(characters.next()),
            ',' => parts.push(std::mem::take(&mut part)),
            other => part.push(other),
        }
    }
    parts.push(part);
    parts
}
