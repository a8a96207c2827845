//! Checks the certificates that people have stored for Ingresses and Gateways. Nothing renews these.

use std::{collections::BTreeSet, time::Duration};

use skep_admission::certificates::Applicant;
use skep_api::{Certificate, Kind, ObjectKey, Secret, Time, duration::human};
use skep_observe_metrics::{Summary, summary::Finding};
use skep_server_certificates::Error;
use skep_state::State;

/// How long before its expiry a certificate needs attention, unless a fifth of its lifetime is less.
const NOTICE_MAX: Duration = Duration::from_hours(14 * 24);

pub(crate) fn add_own_certificates(summary: &mut Summary, state: &State, now: Time) {
    let filled = |certificate: &Certificate| {
        ObjectKey::new(&certificate.metadata.namespace, &certificate.spec.secret_name)
    };
    let mut seen = BTreeSet::from_iter(state.list(None).map(filled));
    let kinds = state
        .stored_kinds()
        .filter(|kind| *kind == Kind::Ingress || kind.singular() == "gateway");
    let objects = kinds.flat_map(|kind| state.objects(kind, None));
    for applicant in objects.filter_map(|object| Applicant::of(object)) {
        for (name, _) in applicant.secrets.iter().flatten() {
            let key = ObjectKey::new(&applicant.meta.namespace, name);
            let Some(secret) = state.get::<Secret>(&key).filter(|_| seen.insert(key.clone())) else {
                continue;
            };
            let finding = |problem| {
                Finding::new(
                    Some((applicant.kind, applicant.meta.key())),
                    format_args!("the certificate in secret {key} {problem}"),
                    format_args!(
                        "skep create secret tls {name} -n {} --cert FILE --key FILE --dry-run -o yaml | skep apply -f -",
                        key.namespace
                    ),
                )
            };
            summary.own_certificates.extend(problem(secret, now).map(finding));
        }
    }
}

fn problem(secret: &Secret, now: Time) -> Option<String> {
    let content = match skep_server_certificates::read(secret, None) {
        Ok(content) => content,
        Err(Error::OtherKey) => return Some("does not match its key".into()),
        // Another controller may support the type of its key. skep's proxy reports those that it cannot use in events.
        Err(_) => return None,
    };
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
        let on_day = |day: i64| problem(&secret, Time::from_secs(day * 86_400));
        assert_eq!(on_day(350), None);
        assert_eq!(on_day(355).unwrap(), "expires in 10d, and no issuer renews it");
        assert_eq!(on_day(375).unwrap(), "has EXPIRED 10d ago");
    }
}
