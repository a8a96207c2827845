//! Decides the next step for a Certificate.

use std::collections::BTreeSet;

use skep_admission::{certificates::reference, plugins::counterparts::needs_cert_manager};
use skep_api::{
    AcmeIssuer, Certificate, CertificateSpec, ObjectKey, PrivateKeyRotationPolicy, Secret, Time,
    names as texts,
};
use skep_state::State;

use super::{
    AnyIssuer, Content,
    backoff::next_try,
    content::names,
    readiness::why_not_ready,
    secret::{TLS_SECRET, holder, is_issued_for},
    solver::challenge,
};
use crate::clock::is_ahead;

/// The prefix of the secret types that the cluster reserves for itself.
const OWN_TYPES: &str = "skep.io/";

/// A Certificate's secret.
#[derive(Clone, Debug)]
pub struct ExistingSecret<'a> {
    /// The secret.
    pub secret: &'a Secret,
    /// The certificate in it, or why there is none.
    pub content: Result<Content, String>,
}

/// The next step for a Certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Nothing, until it is renewed at this time.
    Keep(Time),
    /// To be issued now, for this reason.
    Issue(String),
    /// To be issued at this time: it has failed before.
    Wait(Time),
    /// The certificate cannot be issued until somebody changes something.
    Blocked {
        /// In CamelCase.
        reason: &'static str,
        /// The remedy.
        message: String,
    },
}

/// The next step for a Certificate. `found` is its secret, if there is one.
pub fn next(state: &State, certificate: &Certificate, found: Option<&ExistingSecret<'_>>, now: Time) -> Step {
    let why = match sound(certificate, found) {
        // Signed while the clock was ahead. An ACME server has a clock of its own, and would sign the same again.
        Ok(content) if !content.is_acme && now < content.not_before => {
            format!("it is not valid before {}", content.not_before)
        }
        Ok(content) => {
            let renew_at = content.renew_at(&certificate.spec);
            if now < renew_at {
                return Step::Keep(renew_at);
            }
            if content.suggested_renewal == Some(renew_at) {
                "its ACME server asks for its renewal".to_owned()
            } else {
                format!("it expires at {}", content.not_after)
            }
        }
        Err(fault) => fault,
    };
    if let Some((reason, message)) = obstacle(state, certificate) {
        return Step::Blocked { reason, message };
    }
    if let Some(message) = found.and_then(|found| unfit_key(&certificate.spec, found)) {
        return Step::Blocked {
            reason: "CannotRegenerateKey",
            message,
        };
    }
    let failed_at = certificate.status.last_failure_time.unwrap_or_default();
    match next_try(&certificate.status).filter(|at| now < *at && !is_ahead(failed_at, now)) {
        Some(at) => Step::Wait(at),
        None => Step::Issue(why),
    }
}

/// True if a renewal has to use the present key.
pub fn keeps_key(spec: &CertificateSpec) -> bool {
    let policy = spec.private_key.as_ref().and_then(|key| key.rotation_policy);
    policy == Some(PrivateKeyRotationPolicy::Never)
}

/// A key that is never to change is not replaced for the sake of another field: all trust in a CA would end.
fn unfit_key(spec: &CertificateSpec, found: &ExistingSecret<'_>) -> Option<String> {
    let difference = found
        .content
        .as_ref()
        .ok()
        .filter(|_| keeps_key(spec))?
        .key_difference(spec)?;
    Some(format!(
        "{difference}, and rotationPolicy is Never: state that in spec.privateKey, or delete secret {} for a new key",
        spec.secret_name
    ))
}

/// Checks a certificate that was just issued: it has to be good for a while, or it would be issued again and again.
///
/// # Errors
/// A description of the problem.
pub fn check_issued(spec: &CertificateSpec, content: &Content, now: Time) -> Result<(), String> {
    if let Some(difference) = content.difference(spec) {
        return Err(format!(
            "the issuer has given a certificate that is of no use: {difference}"
        ));
    }
    if content.renew_at(spec) <= now {
        let end = content.not_after;
        return Err(format!(
            "the issuer gives certificates until {end} only: renew its CA"
        ));
    }
    Ok(())
}

/// The certificate that is in the secret, if it matches the spec.
///
/// # Errors
/// The reason why the certificate does not match.
pub(super) fn sound<'a>(
    certificate: &Certificate,
    found: Option<&'a ExistingSecret<'_>>,
) -> Result<&'a Content, String> {
    let name = &certificate.spec.secret_name;
    let found = found.ok_or_else(|| format!("secret {name} does not exist yet"))?;
    let content = found.content.as_ref();
    let content = content.map_err(|problem| format!("secret {name}: {problem}"))?;
    if let Some(difference) = content.difference(&certificate.spec) {
        return Err(format!(
            "the certificate in secret {name} is another one: {difference}"
        ));
    }
    if !is_issued_for(certificate, found.secret) {
        return Err(format!(
            "the certificate in secret {name} is one that was asked for before"
        ));
    }
    if !content.is_of_issuer {
        return Err("its issuer has another CA by now".to_owned());
    }
    Ok(content)
}

fn obstacle(state: &State, certificate: &Certificate) -> Option<(&'static str, String)> {
    if let Some(message) = taken(state, certificate) {
        return Some(("SecretInUse", message));
    }
    if let Some(one) = certificate
        .spec
        .unimplemented()
        .iter()
        .find(|one| one.is_blocking)
    {
        return Some(("NotSupported", needs_cert_manager(&one.field)));
    }
    let Some(issuer) = AnyIssuer::of(state, certificate) else {
        let (kind, key) = reference(certificate);
        let message = format!(
            "there is no {kind} {}: create it, or name another one in spec.issuerRef",
            key.name
        );
        return Some(("IssuerNotFound", message));
    };
    let acme = issuer.spec().acme.as_ref();
    if let Some(message) = acme.and_then(|acme| not_for_acme(certificate, acme)) {
        return Some(("NotSupported", message));
    }
    let why = why_not_ready(issuer)?;
    let (kind, key) = reference(certificate);
    Some((
        "IssuerNotReady",
        format!("{kind} {} is not ready: {why}", key.name),
    ))
}

/// The secret is somebody else's.
fn taken(state: &State, certificate: &Certificate) -> Option<String> {
    let name = &certificate.spec.secret_name;
    let secret = state.get::<Secret>(&ObjectKey::new(&certificate.metadata.namespace, name))?;
    let other = "choose another name in spec.secretName";
    if secret.r#type.starts_with(OWN_TYPES) {
        return Some(format!("secret {name} is the cluster's own: {other}"));
    }
    if secret.r#type != TLS_SECRET {
        let r#type = &secret.r#type;
        return Some(format!(
            "there is a secret {name} of the type {type}: delete it, or {other}"
        ));
    }
    if secret.immutable == Some(true) {
        return Some(format!("secret {name} is immutable: delete it, or {other}"));
    }
    let holder = holder(state, secret)?;
    let is_other = holder.metadata.name != certificate.metadata.name;
    is_other.then(|| {
        format!(
            "secret {name} belongs to Certificate {}: {other}",
            holder.metadata.name
        )
    })
}

fn not_for_acme(certificate: &Certificate, acme: &AcmeIssuer) -> Option<String> {
    let spec = &certificate.spec;
    let other = "or name another issuer";
    if spec.is_ca {
        return Some(format!(
            "ACME servers give no certificates for CAs: remove spec.isCA, {other}"
        ));
    }
    if !spec.uris.is_empty() || !spec.email_addresses.is_empty() {
        return Some(format!(
            "ACME servers give certificates for hosts only: remove spec.uris and spec.emailAddresses, {other}"
        ));
    }
    for name in acme_names(spec) {
        if name.parse::<std::net::IpAddr>().is_err() && texts::host_pattern(&name).is_some() {
            return Some(format!(
                "ACME servers give certificates for hosts only, and spec.commonName `{name}` is none: remove it, {other}"
            ));
        }
        if let Err(problem) = challenge(acme, certificate, &name) {
            return Some(format!("{problem}, {other}"));
        }
    }
    None
}

/// The hosts in an order to an ACME server.
pub fn acme_names(spec: &CertificateSpec) -> BTreeSet<String> {
    let common_name = Some(spec.common_name.clone()).filter(|name| !name.is_empty());
    names(spec).into_iter().chain(common_name).collect()
}
