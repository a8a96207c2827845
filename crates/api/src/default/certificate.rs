//! Defaults of certificates and issuers.

use crate::{Certificate, IssuerSpec};

/// Sets the defaults of a certificate.
pub(crate) fn certificate(certificate: &mut Certificate) {
    let issuer = &mut certificate.spec.issuer_ref;
    for (field, default) in [
        (&mut issuer.kind, "Issuer"),
        (&mut issuer.group, "cert-manager.io"),
    ] {
        if field.is_empty() {
            default.clone_into(field);
        }
    }
}

/// Removes line breaks from base64.
pub(crate) fn issuer(spec: &mut IssuerSpec) {
    if let Some(acme) = &mut spec.acme {
        acme.ca_bundle.retain(|c| !c.is_ascii_whitespace());
    }
}
