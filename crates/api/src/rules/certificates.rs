//! The rules of the kinds of `certificates.k8s.io` and `cert-manager.io`.

use crate::{
    Certificate, CertificateSigningRequest, ClusterIssuer, Issuer, default,
    errors::Errors,
    kind::{Rules, Selectable},
    path::Path,
    validate,
};

impl Rules for ClusterIssuer {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::certificate::issuer(&mut self.spec);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::issuer::check(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for Issuer {
    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::certificate::issuer(&mut self.spec);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::issuer::check(&self.spec, &root.field("spec"), errors);
        validate::dns01::forbid_hooks(&self.spec, &root.field("spec"), errors);
    }
}

impl Rules for Certificate {
    const SELECTABLE: &'static [Selectable<Self>] = &[
        ("spec.issuerRef.group", |one| {
            one.spec.issuer_ref.group.as_str().into()
        }),
        ("spec.issuerRef.kind", |one| {
            one.spec.issuer_ref.kind.as_str().into()
        }),
        ("spec.issuerRef.name", |one| {
            one.spec.issuer_ref.name.as_str().into()
        }),
    ];

    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        default::certificate::certificate(self);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::certificate::check(self, &root.field("spec"), errors);
    }
}

impl Rules for CertificateSigningRequest {
    const SELECTABLE: &'static [Selectable<Self>] = &[("spec.signerName", |request| {
        request.spec.signer_name.as_str().into()
    })];

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::signing_request(self, root, errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::access::unchanged(&old.spec, &self.spec, &root.field("spec"), errors);
    }
}
