//! ACME renewal information (ARI, RFC 9773): when the CA wants a certificate renewed, as before or after it revokes it.

use std::{fmt, time::Duration};

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use http::{Request, Uri};
use instant_acme::CertificateIdentifier;
use ring::digest::{SHA256, digest};
use serde_json::Value;
use skep_api::{Secret, Time};
use skep_http::Options;
use x509_parser::extensions::ParsedExtension;

use super::{AcmeError, Server, http::options};
use crate::{
    CERTIFICATE, entry,
    x509::{chain, parse},
};

/// Short, as the other work on a Certificate waits meanwhile.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Identifies a certificate to its CA: the CA's key identifier and the serial number, in base64url.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateId {
    authority: String,
    serial: String,
}

impl CertificateId {
    /// Of the certificate in a secret; `None` if there is none, or it does not name its CA's key.
    pub fn of(secret: &Secret) -> Option<Self> {
        let chain = chain(&entry(secret, CERTIFICATE).ok()?).ok()?;
        let certificate = parse(&chain[0]).ok()?;
        let mut extensions = certificate.extensions().iter();
        let authority = extensions.find_map(|extension| match extension.parsed_extension() {
            ParsedExtension::AuthorityKeyIdentifier(authority) => authority.key_identifier.as_ref(),
            _ => None,
        })?;
        Some(Self {
            authority: BASE64_URL_SAFE_NO_PAD.encode(authority.0),
            serial: BASE64_URL_SAFE_NO_PAD.encode(certificate.raw_serial()),
        })
    }

    pub(super) fn for_order(&self) -> CertificateIdentifier<'_> {
        CertificateIdentifier {
            authority_key_identifier: self.authority.as_str().into(),
            serial: self.serial.as_str().into(),
        }
    }

    /// A time in the suggested window. It is spread evenly over certificates, and the same for each leader and request.
    fn time_in(&self, information: &Value) -> Option<Time> {
        let time = |name: &str| {
            information["suggestedWindow"][name]
                .as_str()?
                .parse::<Time>()
                .ok()
        };
        let start = time("start")?;
        let end = time("end").filter(|end| *end > start)?;
        let share = digest(&SHA256, self.serial.as_bytes()).as_ref()[0];
        Some(start.plus(end.since(start) / 256 * u32::from(share)))
    }
}

impl fmt::Display for CertificateId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.authority, self.serial)
    }
}

/// When the server wants a certificate renewed; `None` if it offers no such information. Needs no account.
///
/// # Errors
/// If the server cannot be reached, does not know the certificate, or names no valid window.
pub async fn suggested_renewal(server: &Server, id: &CertificateId) -> Result<Option<Time>, AcmeError> {
    let failure = |why: String| AcmeError::Server {
        server: server.directory.clone(),
        why,
    };
    let options = Options {
        timeout: TIMEOUT,
        ..options(server)?
    };
    let directory = get(&server.directory, &options).await.map_err(failure)?;
    let Some(base) = directory["renewalInfo"].as_str() else {
        return Ok(None);
    };
    let url = format!("{}/{id}", base.trim_end_matches('/'));
    let information = get(&url, &options).await.map_err(failure)?;
    let time = id.time_in(&information);
    time.map(Some)
        .ok_or_else(|| failure("its renewal information has no valid window".to_owned()))
}

async fn get(url: &str, options: &Options) -> Result<Value, String> {
    let text = |error: &dyn fmt::Display| format!("{url}: {error}");
    let mut parts = url.parse::<Uri>().map_err(|error| text(&error))?.into_parts();
    // ACME has no plain HTTP (RFC 8555, 6.1), whatever a directory says.
    parts.scheme = Some(http::uri::Scheme::HTTPS);
    let request = Request::get(parts).body(Bytes::new());
    let response = skep_http::fetch(request.map_err(|error| text(&error))?, options).await;
    let response = response.map_err(|error| text(&error))?;
    if !response.status().is_success() {
        return Err(text(&response.status()));
    }
    serde_json::from_slice(response.body()).map_err(|error| text(&error))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::json;

    use super::*;

    fn time_in(serial: u32, start: &str, end: &str) -> Option<Time> {
        let id = CertificateId {
            authority: "ca".to_owned(),
            serial: serial.to_string(),
        };
        id.time_in(&json!({"suggestedWindow": {"start": start, "end": end}}))
    }

    #[test]
    fn renewals_are_spread_over_a_valid_window() {
        let start = "2027-01-02T00:00:00Z";
        let end = "2027-01-03T01:00:00.5+01:00";
        let times = BTreeSet::from_iter((0..50).map(|serial| time_in(serial, start, end).unwrap()));
        let window = start.parse::<Time>().unwrap()..end.parse().unwrap();
        assert!(times.len() > 25 && times.iter().all(|time| window.contains(time)));
        for (start, end) in [(end, start), (start, start), (start, "soon")] {
            assert_eq!(time_in(1, start, end), None);
        }
    }
}
