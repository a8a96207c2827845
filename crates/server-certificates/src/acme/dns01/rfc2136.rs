//! [`Primary`]: the name server of an `rfc2136` solver, which takes dynamic updates.

use std::io;

use base64::{Engine, prelude::BASE64_STANDARD};
use skep_api::{AcmeRfc2136, DnsUpdateProtocol, Secret};
use skep_net_dns::client::{Message, NameServer, Response, TxtChange};
use tokio::net::lookup_host;

use super::{DnsError, tsig::Key};
use crate::entry;

/// A name server that takes updates, and their key.
#[derive(Clone, Debug)]
pub(super) struct Primary {
    /// As the issuer has it.
    pub(super) name: String,
    address: (String, u16),
    is_tcp: bool,
    key: Option<Key>,
}

impl Primary {
    /// `secret` is the one that `tsigSecretSecretRef` names, if it exists.
    pub(super) fn new(spec: &AcmeRfc2136, secret: Option<&Secret>) -> Result<Self, DnsError> {
        let (host, port) = spec.address().ok_or(DnsError::Invalid)?;
        let is_signed = !spec.tsig_key_name.is_empty();
        Ok(Self {
            name: spec.nameserver.clone(),
            address: (host.to_owned(), port),
            is_tcp: spec.protocol == Some(DnsUpdateProtocol::TCP),
            key: is_signed.then(|| key(spec, secret)).transpose()?,
        })
    }

    /// Adds or deletes one TXT record.
    pub(super) async fn update(
        &self,
        zone: &str,
        name: &str,
        text: &str,
        change: TxtChange,
    ) -> Result<(), DnsError> {
        let message =
            Message::update(zone, name, text, change).ok_or_else(|| DnsError::Name(name.to_owned()))?;
        let response = self.exchange(message).await?;
        if response.code == 0 {
            return Ok(());
        }
        let (code, remedy) = self.explain(&response);
        Err(DnsError::Rejected {
            server: self.name.clone(),
            code,
            name: name.to_owned(),
            zone: zone.to_owned(),
            remedy,
        })
    }

    /// Sends a message to the first of the server's addresses that responds. Queries are signed too, as the key may select a view.
    pub(super) async fn exchange(&self, message: Message) -> Result<Response, DnsError> {
        let message = match &self.key {
            Some(key) => key.sign(message).ok_or(DnsError::Invalid)?,
            None => message,
        };
        let unreachable = |error: io::Error| DnsError::Unreachable {
            server: self.name.clone(),
            why: error.to_string(),
        };
        let mut outcome = Err(io::Error::other("it has no address"));
        for address in lookup_host(self.address.clone()).await.map_err(unreachable)? {
            let is_tcp = self.is_tcp;
            outcome = NameServer { address, is_tcp }.exchange(&message).await;
            if outcome.is_ok() {
                break;
            }
        }
        outcome.map_err(unreachable)
    }

    /// The error's name and its remedy.
    fn explain(&self, response: &Response) -> (&'static str, &'static str) {
        let code = response.code_name();
        match (response.tsig_error, code) {
            (16, _) => ("BADSIG", "its key has another secret; check tsigSecretSecretRef"),
            (17, _) => (
                "BADKEY",
                "it has no such key; check tsigKeyName and tsigAlgorithm, which is HMACMD5 where not stated",
            ),
            (18, _) => (
                "BADTIME",
                "its clock and the leading server's are more than 5 minutes apart; set them",
            ),
            (_, "REFUSED") if self.key.is_none() => (
                code,
                "the update is not signed; set tsigKeyName and tsigSecretSecretRef",
            ),
            (_, "REFUSED") => (
                code,
                "allow the key to update TXT records of this name (BIND: update-policy)",
            ),
            (_, "NOTAUTH" | "NOTZONE") => (
                code,
                "it does not serve this zone; name the zone's primary in rfc2136.nameserver",
            ),
            (_, "NOTIMP") => (
                code,
                "it takes no updates; name the zone's primary in rfc2136.nameserver, or use a hook",
            ),
            _ => (code, "its log says why"),
        }
    }
}

fn key(spec: &AcmeRfc2136, secret: Option<&Secret>) -> Result<Key, DnsError> {
    let reference = &spec.tsig_secret_secret_ref;
    let wrong = |why| DnsError::Key {
        secret: reference.name.clone(),
        entry: reference.key.clone(),
        why,
    };
    let secret = secret.ok_or_else(|| wrong("there is no such secret"))?;
    let text = entry(secret, &reference.key).map_err(|_| wrong("the entry is missing or not text"))?;
    // Some programs print long keys in two parts.
    let text: String = text.split_whitespace().collect();
    Ok(Key {
        name: spec.tsig_key_name.to_ascii_lowercase(),
        algorithm: spec.algorithm().ok_or(DnsError::Invalid)?,
        secret: BASE64_STANDARD
            .decode(text)
            .map_err(|_| wrong("it is not in base64"))?,
    })
}
