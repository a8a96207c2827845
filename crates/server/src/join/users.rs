//! Issues the certificates of users.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_api::{
    CertificateSigningRequest, CertificateSigningRequestCondition, format::KUBERNETES_1_36_SINCE,
};
use skep_pki::{Ca, Identity, TrustError, Validity, identity_of_csr};
use skep_state::{Change, State};

use super::{lifetimes::USER_LIFETIME, revoked};
use crate::clock::now;

const CLIENT_AUTH: &str = "client auth";
const USAGES: [&str; 3] = [CLIENT_AUTH, "digital signature", "key encipherment"];

/// A certificate in PEM; a lifetime of 0 asks for the longest.
pub(crate) fn issue(
    state: &State,
    ca: &Ca,
    csr_pem: &str,
    user: &Identity,
    lifetime_seconds: u64,
) -> Result<String, TrustError> {
    ca.issue(csr_pem, user, &[], validity(state, user, lifetime_seconds))
}

fn validity(state: &State, user: &Identity, lifetime_seconds: u64) -> Validity {
    let lifetime = match lifetime_seconds {
        0 => USER_LIFETIME,
        seconds => Duration::from_secs(seconds).min(USER_LIFETIME),
    };
    Validity::from(revoked::issued_at(state, user, now()), lifetime)
}

/// Gives an approved request its certificate, or the condition Failed; `None` if it is not this signer's turn.
pub(crate) fn sign_request(state: &State, ca: &Ca, request: &CertificateSigningRequest) -> Option<Change> {
    let is_due = request.spec.signer_name == CertificateSigningRequest::CLIENT_SIGNER
        && request.summary() == CertificateSigningRequest::APPROVED;
    let mut request = is_due.then(|| request.clone())?;
    match certificate_for(state, ca, &request) {
        Ok(pem) => request.status.certificate = STANDARD.encode(pem),
        Err(message) => request
            .status
            .conditions
            .push(CertificateSigningRequestCondition {
                r#type: CertificateSigningRequest::FAILED.to_owned(),
                status: "True".to_owned(),
                reason: "SignerValidationFailure".to_owned(),
                message,
                last_update_time: Some(now().whole_secs()),
                last_transition_time: Some(now().whole_secs()),
            }),
    }
    Some(skep_controllers::status_change(request))
}

fn certificate_for(state: &State, ca: &Ca, request: &CertificateSigningRequest) -> Result<String, String> {
    let pem = request.pem();
    let usages = &request.spec.usages;
    if !usages.iter().any(|usage| usage == CLIENT_AUTH)
        || usages.iter().any(|usage| !USAGES.contains(&usage.as_str()))
    {
        return Err(format!(
            "spec.usages: must include {CLIENT_AUTH}, and nothing beyond {}",
            USAGES.join(", ")
        ));
    }
    let user = identity_of_csr(&pem)
        .filter(|identity| matches!(identity, Identity::User { .. }) && !identity.is_admin())
        .ok_or("spec.request: the subject must be a user (CN=NAME, O=GROUP) outside system:masters, and no machine")?;
    let seconds = request.spec.expiration_seconds.unwrap_or(0).unsigned_abs();
    let validity = validity(state, &user, seconds.into());
    let issued = if state.format() >= KUBERNETES_1_36_SINCE {
        ca.issue_requested(&pem, &user, validity)
    } else {
        ca.issue(&pem, &user, &[], validity)
    };
    issued.map_err(|error| format!("spec.request: {error}"))
}
