//! The time of issue in a certificate whose validity does not imply it. Revocations go by that time.
//!
//! It is the start of the private key usage period (RFC 3280, 4.2.1.4).

use rcgen::CustomExtension;
use skep_api::Time;
use x509_parser::certificate::X509Certificate;

const OID: [u64; 4] = [2, 5, 29, 16];

/// In DER: a sequence whose field 0 is a time such as `20260131120000Z`.
const HEADER: [u8; 4] = [0x30, 17, 0x80, 15];

pub(crate) fn extension(issued: Time) -> CustomExtension {
    let time = issued.whole_secs().to_string().replace(['-', 'T', ':'], "");
    CustomExtension::from_oid_content(&OID, [&HEADER[..], time.as_bytes()].concat())
}

pub(crate) fn stated_in(certificate: &X509Certificate<'_>) -> Option<Time> {
    let mut extensions = certificate.extensions().iter();
    let period = extensions.find(|one| one.oid.iter().is_some_and(|arcs| arcs.eq(OID)))?;
    let text = str::from_utf8(period.value.strip_prefix(&HEADER[..])?).ok()?;
    let (date, time) = text.split_at_checked(8)?;
    format!("{date}T{time}").parse().ok()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{Ca, Certificate, Identity, KeyPairFile, Validity};

    #[test]
    fn the_time_of_issue_is_known_however_far_a_certificate_is_backdated() {
        let now = Time::from_secs(1_000_000);
        let ca = Ca::create(now);
        let csr = KeyPairFile::generate().csr();
        let user = Identity::User {
            name: "ann".to_owned(),
            groups: Vec::new(),
        };
        let validity = Validity::from(now, Duration::from_secs(600));
        for (pem, backdated_secs) in [
            (ca.issue(&csr, &user, &[], validity), 3600),
            (ca.issue_requested(&csr, &user, validity), 300),
        ] {
            let certificate = Certificate::from_pem(&pem.unwrap()).unwrap();
            assert_eq!(certificate.issued, now);
            assert_eq!(
                now.since(certificate.validity.not_before).as_secs(),
                backdated_secs
            );
        }
    }
}
