//! Checks the certificates that people have stored for Ingresses and Gateways. Nothing renews these.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use skep_admission::certificates::Applicant;
use skep_api::{Certificate, Kind, ObjectKey, Secret, Time, duration::human};
use skep_controllers::certificates::Content;
use skep_observe_verdict::{Code, Finding, Subject};
use skep_server_certificates::Error;
use skep_state::State;

/// How long before its expiry a certificate needs attention, unless a fifth of its lifetime is less.
const NOTICE_MAX: Duration = Duration::from_hours(14 * 24);

/// The findings, and the end of each certificate by its subject.
pub(super) fn check(state: &State, now: Time) -> (Vec<Finding>, Vec<(String, Time)>) {
    let mut findings = Vec::new();
    let mut expiries = Vec::new();
    let filled = |certificate: &Certificate| {
        ObjectKey::new(&certificate.metadata.namespace, &certificate.spec.secret_name)
    };
    let mut skipped = BTreeSet::from_iter(state.list(None).map(filled));
    let mut parsed = BTreeMap::new();
    let kinds = state
        .stored_kinds()
        .filter(|kind| *kind == Kind::Ingress || kind.singular() == "gateway");
    let objects = kinds.flat_map(|kind| state.objects(kind, None));
    for applicant in objects.filter_map(|object| Applicant::of(object)) {
        for (name, hosts) in applicant.served() {
            let key = ObjectKey::new(&applicant.meta.namespace, name);
            let Some(secret) = state.get::<Secret>(&key).filter(|_| !skipped.contains(&key)) else {
                continue;
            };
            let content = &*parsed
                .entry(key.clone())
                .or_insert_with(|| skep_server_certificates::read(secret, None));
            let problem = match content {
                Ok(content) => {
                    expiries.push((format!("certificate in secret {key}"), content.not_after));
                    host_problem(&content.names, &hosts).or_else(|| expiry_problem(content, now))
                }
                Err(Error::OtherKey) => Some("does not match its key".into()),
                // Another controller may support the type of its key. skep's proxy reports those that it cannot use in events.
                Err(_) => None,
            };
            if let Some(problem) = problem {
                findings.push(finding(&applicant, &key, &problem));
                skipped.insert(key);
            }
        }
    }
    (findings, expiries)
}

fn finding(applicant: &Applicant<'_>, secret: &ObjectKey, problem: &str) -> Finding {
    let ObjectKey { namespace, name } = secret;
    let mut finding = Finding::new(
        Code::CertificateUnusable,
        Subject::Object(applicant.kind, applicant.meta.key()),
        format_args!("the certificate in secret {secret} {problem}"),
        format_args!(
            "skep create secret tls {name} -n {namespace} --cert FILE --key FILE --dry-run -o yaml | skep apply -f -"
        ),
    );
    finding.of_part(name);
    finding
}

/// Browsers only compare the subject alternative names. A wildcard host is not checked: only some of its names may be in use.
fn host_problem(names: &BTreeSet<String>, hosts: &[String]) -> Option<String> {
    let names = BTreeSet::from_iter(names.iter().map(|name| name.to_ascii_lowercase()));
    let is_named = |host: &str| {
        names.contains(host)
            || host
                .split_once('.')
                .is_some_and(|(_, parent)| names.contains(&format!("*.{parent}")))
    };
    let host = hosts
        .iter()
        .find(|host| !host.starts_with('*') && !is_named(host))?;
    Some(if names.is_empty() {
        format!("is not valid for {host}: it has no subjectAltName")
    } else {
        format!(
            "is not valid for {host}, only for {}",
            Vec::from_iter(names).join(", ")
        )
    })
}

fn expiry_problem(content: &Content, now: Time) -> Option<String> {
    if content.not_after < now {
        return Some(format!("has EXPIRED {} ago", human(now.since(content.not_after))));
    }
    let left = content.not_after.since(now);
    let notice = NOTICE_MAX.min(content.not_after.since(content.not_before) / 5);
    (left < notice).then(|| format!("expires in {}, and no issuer renews it", human(left)))
}

#[cfg(test)]
mod tests {
    use base64::{Engine, prelude::BASE64_STANDARD};
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn a_wildcard_certificate_is_valid_for_one_label() {
        let names = BTreeSet::from(["*.Shop.test".to_owned(), "other.test".to_owned()]);
        let problem = |host: &str| host_problem(&names, &[host.to_owned()]);
        for host in ["www.shop.test", "other.test", "*.test"] {
            assert_eq!(problem(host), None);
        }
        assert!(problem("a.b.shop.test").is_some());
        assert_eq!(
            problem("shop.test").unwrap(),
            "is not valid for shop.test, only for *.shop.test, other.test"
        );
    }

    #[test]
    fn a_certificate_needs_attention_from_two_weeks_before_its_expiry_on() {
        let key = KeyPair::generate().unwrap();
        let mut parameters = CertificateParams::default();
        parameters.not_before = date_time_ymd(1970, 1, 1);
        parameters.not_after = date_time_ymd(1971, 1, 1);
        let entries = [
            ("tls.crt", parameters.self_signed(&key).unwrap().pem()),
            ("tls.key", key.serialize_pem()),
        ];
        let secret = Secret {
            data: entries
                .map(|(name, pem)| (name.into(), BASE64_STANDARD.encode(pem)))
                .into(),
            ..Secret::default()
        };
        let content = skep_server_certificates::read(&secret, None).unwrap();
        let on_day = |day: i64| expiry_problem(&content, Time::from_secs(day * 86_400));
        assert_eq!(on_day(350), None);
        assert_eq!(on_day(355).unwrap(), "expires in 10d, and no issuer renews it");
        assert_eq!(on_day(375).unwrap(), "has EXPIRED 10d ago");
    }
}
