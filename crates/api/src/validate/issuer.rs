//! Issuers.

use base64::{Engine as _, engine::general_purpose::STANDARD};

use super::{certificate, dns01, meta};
use crate::{AcmeIssuer, AcmeSolver, IssuerSpec, errors::Errors, path::Path};

/// Checks the spec of an issuer of either kind, which is found at `path`.
pub(crate) fn check(spec: &IssuerSpec, path: &Path<'_>, errors: &mut Errors) {
    let methods = [
        ("acme", spec.acme.is_some()),
        ("ca", spec.ca.is_some()),
        ("selfSigned", spec.self_signed.is_some()),
        ("vault", spec.vault.is_some()),
        ("venafi", spec.venafi.is_some()),
    ];
    let methods: Vec<&str> = methods
        .into_iter()
        .filter_map(|(method, is_set)| is_set.then_some(method))
        .collect();
    match methods.as_slice() {
        [] => errors.required(
            path,
            "needs one of acme, ca and selfSigned, such as `selfSigned: {}`",
        ),
        [_] => {}
        several => errors.invalid(
            path,
            format!("has {}; only one of them may be set", several.join(" and ")),
        ),
    }
    if let Some(issuer) = &spec.acme {
        acme(issuer, &path.field("acme"), errors);
    }
    if let Some(ca) = &spec.ca {
        meta::reference(&ca.secret_name, &path.field("ca").field("secretName"), errors);
    }
}

fn acme(issuer: &AcmeIssuer, path: &Path<'_>, errors: &mut Errors) {
    let server = &issuer.server;
    if server.is_empty() {
        errors.required(
            &path.field("server"),
            "is missing; write the address of the server's directory",
        );
    } else if !server.starts_with("https://") {
        errors.invalid(
            &path.field("server"),
            format!("`{server}` is not an address that begins with https://"),
        );
    }
    if !issuer.email.is_empty() {
        errors.about(
            &path.field("email"),
            &issuer.email,
            certificate::not_email(&issuer.email),
        );
    }
    let key = path.field("privateKeySecretRef");
    meta::reference(&issuer.private_key_secret_ref.name, &key.field("name"), errors);
    ca_bundle(issuer, &path.field("caBundle"), errors);
    if let Some(binding) = &issuer.external_account_binding {
        let path = path.field("externalAccountBinding");
        meta::required(&binding.key_id, &path.field("keyID"), errors);
        meta::reference(
            &binding.key_secret_ref.name,
            &path.field("keySecretRef").field("name"),
            errors,
        );
    }
    let list = path.field("solvers");
    for (index, one) in issuer.solvers.iter().enumerate() {
        solver(one, &list.index(index), errors);
    }
}

fn ca_bundle(issuer: &AcmeIssuer, path: &Path<'_>, errors: &mut Errors) {
    if issuer.ca_bundle.is_empty() {
        return;
    }
    let is_pem = STANDARD
        .decode(&issuer.ca_bundle)
        .is_ok_and(|bytes| bytes.starts_with(b"-----BEGIN CERTIFICATE-----"));
    if !is_pem {
        errors.invalid(
            path,
            "is not a PEM certificate in base64: write what `base64 -w0 ca.crt` prints",
        );
    }
    if issuer.skip_tls_verify {
        errors.invalid(
            path,
            "has no effect where skipTLSVerify is true: remove one of them",
        );
    }
}

fn solver(solver: &AcmeSolver, path: &Path<'_>, errors: &mut Errors) {
    let http01 = match (&solver.http01, &solver.dns01) {
        (Some(http01), None) => http01,
        (None, Some(settings)) => return dns01::check(solver, settings, path, errors),
        (None, None) => return errors.required(path, "needs http01 or dns01, such as `http01: {}`"),
        (Some(_), Some(_)) => return errors.invalid(path, "has http01 and dns01; write a solver for each"),
    };
    let Some(ingress) = &http01.ingress else { return };
    if http01.gateway_http_route.is_some() {
        errors.invalid(
            &path.field("http01"),
            "has ingress and gatewayHTTPRoute; write a solver for each",
        );
    }
    let named = [
        ingress.class.is_some(),
        ingress.ingress_class_name.is_some(),
        !ingress.name.is_empty(),
    ];
    if named.into_iter().filter(|is_set| *is_set).count() > 1 {
        errors.invalid(
            &path.field("http01").field("ingress"),
            "has several of class, ingressClassName and name; only one of them may be set",
        );
    }
}
