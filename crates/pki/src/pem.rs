//! Texts in PEM (RFC 7468).

use base64::{Engine, prelude::BASE64_STANDARD};

const LINE_CHARS: usize = 64;

/// Encodes DER under this label.
pub(crate) fn encode(label: &str, der: &[u8]) -> String {
    let text = BASE64_STANDARD.encode(der);
    let mut pem = format!("-----BEGIN {label}-----\n");
    let mut rest = text.as_str();
    while !rest.is_empty() {
        let (line, others) = rest.split_at(LINE_CHARS.min(rest.len()));
        pem.push_str(line);
        pem.push('\n');
        rest = others;
    }
    pem + &format!("-----END {label}-----\n")
}

/// Encodes a certificate.
pub fn certificate(der: &[u8]) -> String {
    encode("CERTIFICATE", der)
}
