//! Certificates and issuers.

use skep_api::{Certificate, IssuerSpec, IssuerStatus, ObjectMeta, Time};
use skep_controllers::certificates::next_try;

use super::{condition::conditions, labels, names, page::Page};
use crate::{age::date, cells::or_none, table::until};

pub(super) fn certificate(page: &mut Page, certificate: &Certificate, now: Time) {
    let spec = &certificate.spec;
    let status = &certificate.status;
    names(page, &certificate.metadata);
    labels(page, 0, &certificate.metadata);
    page.field(0, "Secret", &spec.secret_name);
    let issuer = &spec.issuer_ref;
    let kind = if issuer.kind.is_empty() {
        "Issuer"
    } else {
        &issuer.kind
    };
    page.field(0, "Issuer", format!("{kind}/{}", issuer.name));
    page.field_if(0, "Common Name", &spec.common_name);
    for (label, names) in [
        ("DNS Names", &spec.dns_names),
        ("IP Addresses", &spec.ip_addresses),
        ("URIs", &spec.uris),
        ("Email Addresses", &spec.email_addresses),
    ] {
        if !names.is_empty() {
            page.list(0, label, names);
        }
    }
    for (label, time) in [
        ("Not Before", status.not_before),
        ("Not After", status.not_after),
        ("Renewal Time", status.renewal_time),
        ("Last Failure", status.last_failure_time),
        ("Next Try", next_try(status)),
    ] {
        if let Some(time) = time {
            page.field(0, label, format!("{} ({})", date(Some(time)), until(now, time)));
        }
    }
    conditions(page, &status.conditions);
}

pub(super) fn issuer(page: &mut Page, meta: &ObjectMeta, spec: &IssuerSpec, status: &IssuerStatus) {
    names(page, meta);
    labels(page, 0, meta);
    if let Some(acme) = &spec.acme {
        page.field(0, "ACME Server", &acme.server);
        page.field(0, "Email", or_none(&acme.email));
        page.field(
            0,
            "Account Key",
            format!("secret {}", acme.private_key_secret_ref.name),
        );
        let account = status.acme.as_ref().map(|account| account.uri.as_str());
        page.field_if(0, "Account", account.unwrap_or_default());
    }
    if let Some(ca) = &spec.ca {
        page.field(0, "CA", format!("secret {}", ca.secret_name));
    }
    if spec.self_signed.is_some() {
        page.field(0, "Self-Signed", "true");
    }
    conditions(page, &status.conditions);
}
