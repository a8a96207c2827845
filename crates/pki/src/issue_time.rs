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
