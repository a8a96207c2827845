//! The status of certificates and issuers: conditions that name the remedy.

use skep_api::{
    Certificate, CertificateSpec, CertificateStatus, Condition, ConditionStatus, IssuerStatus, Time,
};

use super::{
    AnyIssuer, Content, Step,
    next::{ExistingSecret, sound},
    readiness::READY,
};

/// The condition of certificates that are being issued, or cannot be.
const ISSUING: &str = "Issuing";

/// The status of a certificate that needs this step next.
pub fn status(
    certificate: &Certificate,
    found: Option<&ExistingSecret<'_>>,
    step: &Step,
    now: Time,
) -> CertificateStatus {
    let mut status = certificate.status.clone();
    let content = found.and_then(|found| found.content.as_ref().ok());
    dates(&mut status, &certificate.spec, content);
    let is_sound = sound(certificate, found).is_ok_and(|content| now < content.not_after);
    match step {
        Step::Keep(_) => forget_failures(&mut status),
        Step::Blocked { reason, message } => {
            set(&mut status, certificate, ISSUING, false, reason, message, now);
        }
        Step::Issue(_) | Step::Wait(_) => {}
    }
    if is_sound {
        set(
            &mut status,
            certificate,
            READY,
            true,
            "Ready",
            "it is up to date",
            now,
        );
        return status;
    }
    let (reason, message) = match step {
        Step::Issue(why) => ("Pending".to_owned(), format!("it is being issued: {why}")),
        _ => match Condition::find(&status.conditions, ISSUING) {
            Some(issuing) => (issuing.reason.clone(), issuing.message.clone()),
            None => ("Expired".to_owned(), "it has expired".to_owned()),
        },
    };
    set(&mut status, certificate, READY, false, &reason, &message, now);
    status
}

/// The status while it is being issued.
pub fn issuing(certificate: &Certificate, why: &str, now: Time) -> CertificateStatus {
    let mut status = certificate.status.clone();
    set(&mut status, certificate, ISSUING, true, "Issuing", why, now);
    if !Condition::is_true(&status.conditions, READY) {
        let message = format!("it is being issued: {why}");
        set(&mut status, certificate, READY, false, "Issuing", &message, now);
    }
    status
}

/// The status after issuing has failed.
pub fn failed(certificate: &Certificate, message: &str, now: Time) -> CertificateStatus {
    let mut status = certificate.status.clone();
    status.last_failure_time = Some(now.whole_secs());
    let failures = status.failed_issuance_attempts.unwrap_or_default();
    status.failed_issuance_attempts = Some(failures.saturating_add(1));
    set(&mut status, certificate, ISSUING, false, "Failed", message, now);
    if !Condition::is_true(&status.conditions, READY) {
        set(&mut status, certificate, READY, false, "Failed", message, now);
    }
    status
}

/// The status after this certificate was issued.
pub fn issued(certificate: &Certificate, content: &Content, now: Time) -> CertificateStatus {
    let mut status = certificate.status.clone();
    status.revision = Some(status.revision.unwrap_or_default().saturating_add(1));
    forget_failures(&mut status);
    dates(&mut status, &certificate.spec, Some(content));
    set(
        &mut status,
        certificate,
        READY,
        true,
        "Ready",
        "it is up to date",
        now,
    );
    status
}

/// The status of an issuer that can sign, or cannot for this reason.
pub fn issuer_status(issuer: AnyIssuer<'_>, outcome: Result<&str, &str>, now: Time) -> IssuerStatus {
    let mut status = issuer.status().clone();
    let (holds, reason, message) = match outcome {
        Ok(message) => (ConditionStatus::True, "Ready", message),
        Err(message) => (ConditionStatus::False, "NotReady", message),
    };
    let condition = Condition {
        last_transition_time: Some(now.whole_secs()),
        observed_generation: issuer.meta().generation,
        ..Condition::new(READY, holds, reason, message)
    };
    Condition::set(&mut status.conditions, condition);
    status
}

fn dates(status: &mut CertificateStatus, spec: &CertificateSpec, content: Option<&Content>) {
    status.not_before = content.map(|content| content.not_before);
    status.not_after = content.map(|content| content.not_after);
    status.renewal_time = content.map(|content| content.renew_at(spec).whole_secs());
}

fn forget_failures(status: &mut CertificateStatus) {
    status.failed_issuance_attempts = None;
    status.last_failure_time = None;
    status.next_private_key_secret_name.clear();
    status.conditions.retain(|condition| condition.r#type != ISSUING);
}

fn set(
    status: &mut CertificateStatus,
    certificate: &Certificate,
    r#type: &str,
    holds: bool,
    reason: &str,
    message: &str,
    now: Time,
) {
    let holds = if holds {
        ConditionStatus::True
    } else {
        ConditionStatus::False
    };
    let condition = Condition {
        last_transition_time: Some(now.whole_secs()),
        observed_generation: certificate.metadata.generation,
        ..Condition::new(r#type, holds, reason, message)
    };
    Condition::set(&mut status.conditions, condition);
}
