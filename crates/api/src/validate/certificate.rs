//! Certificates.

use std::time::Duration;

use super::meta;
use crate::{
    Certificate, CertificatePrivateKey, CertificateSpec, IssuerReference, PrivateKeyAlgorithm, Reason,
    duration, errors::Errors, names, path::Path,
};

const COMMON_NAME_MAX: usize = 64;
const HOUR: Duration = Duration::from_secs(3600);
const RENEWAL_MIN: Duration = Duration::from_secs(300);

/// The default validity.
const LIFE: Duration = Duration::from_secs(90 * 24 * 3600);

/// The key usages of cert-manager.
const USAGES: [&str; 23] = [
    "signing",
    "digital signature",
    "content commitment",
    "key encipherment",
    "key agreement",
    "data encipherment",
    "cert sign",
    "crl sign",
    "encipher only",
    "decipher only",
    "any",
    "server auth",
    "client auth",
    "code signing",
    "email protection",
    "s/mime",
    "ipsec end system",
    "ipsec tunnel",
    "ipsec user",
    "timestamping",
    "ocsp signing",
    "microsoft sgc",
    "netscape sgc",
];

/// Returns the problem with a text.
type Check<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Checks a certificate, whose spec is found at `path`.
pub(crate) fn check(certificate: &Certificate, path: &Path<'_>, errors: &mut Errors) {
    let spec = &certificate.spec;
    meta::reference(&spec.secret_name, &path.field("secretName"), errors);
    if let Some(template) = &spec.secret_template {
        meta::labels(
            &template.labels,
            &path.field("secretTemplate").field("labels"),
            errors,
        );
    }
    issuer(&spec.issuer_ref, &path.field("issuerRef"), errors);
    subject(spec, path, errors);
    life(spec, path, errors);
    if let Some(key) = &spec.private_key {
        private_key(key, &path.field("privateKey"), errors);
    }
    let usages = path.field("usages");
    for (index, usage) in spec.usages.iter().enumerate() {
        if !USAGES.contains(&usage.as_str()) {
            let message = format!("`{usage}` is not supported: write one of {}", USAGES.join(", "));
            errors.push(&usages.index(index), Reason::NotSupported, message);
        }
    }
}

fn issuer(issuer: &IssuerReference, path: &Path<'_>, errors: &mut Errors) {
    meta::reference(&issuer.name, &path.field("name"), errors);
    if !issuer.is_external() && !["", "Issuer", "ClusterIssuer"].contains(&issuer.kind.as_str()) {
        let message = format!(
            "`{}` is not supported: write Issuer or ClusterIssuer, or the group of an external issuer",
            issuer.kind
        );
        errors.push(&path.field("kind"), Reason::NotSupported, message);
    }
}

/// Checks the subject.
fn subject(spec: &CertificateSpec, path: &Path<'_>, errors: &mut Errors) {
    let lists = [
        &spec.dns_names,
        &spec.ip_addresses,
        &spec.uris,
        &spec.email_addresses,
    ];
    let has_other_name = !spec.literal_subject.is_empty() || spec.other_names.is_some();
    if !has_other_name && spec.common_name.is_empty() && lists.iter().all(|list| list.is_empty()) {
        errors.required(
            &path.field("dnsNames"),
            "is missing; write the names that the certificate is for",
        );
    }
    if spec.common_name.chars().count() > COMMON_NAME_MAX {
        let message = format!("has more than {COMMON_NAME_MAX} characters; write longer names in dnsNames");
        errors.push(&path.field("commonName"), Reason::TooLong, message);
    }
    let uri = |text: &str| {
        let is_uri = text
            .split_once(':')
            .is_some_and(|(scheme, rest)| !scheme.is_empty() && !rest.is_empty());
        (!is_uri).then(|| "is not a URI such as spiffe://example.com/web".to_owned())
    };
    let checks: [(&str, Check<'_>); 4] = [
        ("dnsNames", &names::host_pattern),
        ("ipAddresses", &names::ip),
        ("uris", &uri),
        ("emailAddresses", &not_email),
    ];
    for ((field, check), list) in checks.into_iter().zip(lists) {
        let path = path.field(field);
        for (index, text) in list.iter().enumerate() {
            errors.about(&path.index(index), text, check(text));
        }
    }
}

/// The problem with an e-mail address.
pub(super) fn not_email(text: &str) -> Option<String> {
    let is_email = text
        .split_once('@')
        .is_some_and(|(name, host)| !name.is_empty() && !host.is_empty());
    (!is_email).then(|| "is not an e-mail address such as admin@example.com".to_owned())
}

fn life(spec: &CertificateSpec, path: &Path<'_>, errors: &mut Errors) {
    let life = span(spec.duration.as_deref(), HOUR, &path.field("duration"), errors);
    let field_path = path.field("renewBefore");
    let renewal = span(spec.renew_before.as_deref(), RENEWAL_MIN, &field_path, errors);
    if renewal.is_some_and(|renewal| renewal >= life.unwrap_or(LIFE)) {
        errors.invalid(
            &field_path,
            "must be shorter than duration, which is 2160h where not stated",
        );
    }
    if let Some(percent) = spec.renew_before_percentage {
        let field_path = path.field("renewBeforePercentage");
        meta::between(percent, 1, 99, &field_path, errors);
        if renewal.is_some() {
            errors.invalid(&field_path, "excludes renewBefore: write one of them");
        }
    }
    if let Some(limit) = spec.revision_history_limit {
        meta::between(
            limit,
            1,
            i32::MAX.into(),
            &path.field("revisionHistoryLimit"),
            errors,
        );
    }
}

/// Parses a duration, and checks its minimum.
fn span(text: Option<&str>, min: Duration, path: &Path<'_>, errors: &mut Errors) -> Option<Duration> {
    let text = text?;
    let span = duration::parse(text).and_then(|span| {
        if span < min {
            return Err(format!("{text} is less than {}", duration::human(min)));
        }
        Ok(span)
    });
    span.map_err(|problem| errors.invalid(path, problem)).ok()
}

fn private_key(key: &CertificatePrivateKey, path: &Path<'_>, errors: &mut Errors) {
    let algorithm = key.algorithm.unwrap_or_default();
    let sizes: &[i32] = match algorithm {
        PrivateKeyAlgorithm::RSA => &[2048, 3072, 4096],
        PrivateKeyAlgorithm::ECDSA => &[256, 384],
        PrivateKeyAlgorithm::Ed25519 => &[],
    };
    if key.size == 0 || sizes.contains(&key.size) {
        return;
    }
    let path = path.field("size");
    if sizes.is_empty() {
        return errors.forbidden(&path, format!("must be left out for {algorithm:?}"));
    }
    let sizes: Vec<String> = sizes.iter().map(ToString::to_string).collect();
    let message = format!(
        "{} is not supported for {algorithm:?}: write one of {}",
        key.size,
        sizes.join(", ")
    );
    errors.push(&path, Reason::NotSupported, message);
}
