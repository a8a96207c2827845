//! Reconciles a Certificate: checks its secret, and issues a certificate if one is due.

use std::sync::Arc;

use skep_api::{
    Certificate, CertificateSpec, CertificateStatus, Counterpart, ObjectKey, PrivateKeyAlgorithm, Secret,
    StringMap, Time,
};
use skep_controllers::{
    EventNote,
    certificates::{
        AnyIssuer, COMPONENT, Content, ExistingSecret, Step, TLS_SECRET, acme_names, check_issued, failed,
        filled, issued, issuing, keeps_key, key_of, labelled, left_to_cert_manager, next, next_try,
        state_key, status,
    },
    status_change,
};
use skep_server_certificates::{Issued, KEY, PrivateKey, acme::CertificateId, csr, entry, read, self_signed};
use skep_state::{Change, Refusal, State};
use tonic::Status;

use super::{
    acme,
    issuer::authority,
    orders::{self, Order, Orders},
    record, requests,
};
use crate::{blocking::long, clock::now, failure::Failure, network::Network, streams::Streams};

/// The most attempts to write an object that others change at the same time.
const ATTEMPTS: u32 = 8;

/// Reconciles a Certificate; returns when to requeue it.
pub(super) async fn reconcile(
    network: &Arc<Network>,
    orders: &Orders,
    key: &ObjectKey,
    is_changed: bool,
) -> Result<Option<Time>, Failure> {
    let state = network.replica.read(false).await?;
    let waiting = orders.take(key);
    let Some(stored) = state
        .get::<Certificate>(key)
        .filter(|one| !one.metadata.is_deleting())
    else {
        orders.renewals.forget(key);
        return Ok(None);
    };
    let mut certificate = stored.clone();
    if is_changed {
        certificate.status.failed_issuance_attempts = None;
        certificate.status.last_failure_time = None;
    }
    let mut found = find(&state, &certificate);
    let content = found.as_ref().and_then(|found| found.content.as_ref().ok());
    // Not reviewed: cert-manager's own webhook may not run yet, and its controller may start any moment.
    if let Some(change) = content.and_then(|content| state_key(&state, stored, content)) {
        network
            .replica
            .propose("", vec![change])
            .await?
            .pop()
            .transpose()?;
    }
    if state.is_handed_over(Counterpart::CertManager) {
        orders.renewals.forget(key);
        let left = found.and_then(|found| left_to_cert_manager(found.secret));
        record::write(&orders.streams, Vec::from_iter(left.map(Change::update)), &[]).await?;
        return requests::sign(&orders.streams, &state, stored)
            .await
            .map(|()| None);
    }
    let ask_at = advise(orders, &state, &certificate, found.as_mut(), is_changed).await;
    let step = next(&state, &certificate, found.as_ref(), now());
    if let Step::Issue(why) = &step {
        let waiting = waiting.filter(|order| order.is_for(&certificate));
        return issue(
            network,
            (orders, waiting),
            &state,
            &certificate,
            found.as_ref(),
            why,
        )
        .await;
    }
    let report = |current: &Certificate| status(current, found.as_ref(), &step, now());
    if let (Step::Keep(_), Some(found)) = (&step, &found) {
        let changes = Vec::from_iter(labelled(stored, found.secret).map(Change::update));
        record::write(&orders.streams, changes, &[]).await?;
    }
    if report(&certificate) != stored.status {
        let mut notes = Vec::new();
        // The issuer's own status has the reason why it is not ready.
        if let Step::Blocked { reason, message } = &step
            && *reason != "IssuerNotReady"
        {
            notes.push(EventNote::warning(stored, COMPONENT, reason, message));
        }
        write_status(&orders.streams, &certificate, report, &notes).await?;
    }
    Ok(match step {
        Step::Keep(at) => ask_at.into_iter().chain([at]).min(),
        Step::Wait(at) => Some(at),
        Step::Blocked { .. } | Step::Issue(_) => None,
    })
}

fn find<'a>(state: &'a State, certificate: &Certificate) -> Option<ExistingSecret<'a>> {
    let key = ObjectKey::new(&certificate.metadata.namespace, &certificate.spec.secret_name);
    let secret = state.get::<Secret>(&key)?;
    let authority = AnyIssuer::of(state, certificate).and_then(|issuer| authority(state, issuer).ok());
    let content = long(|| read(secret, authority.as_ref())).map_err(|error| error.to_string());
    Some(ExistingSecret { secret, content })
}

/// Adds to the content of an ACME certificate when its server wants it renewed; returns when to ask again.
async fn advise(
    orders: &Orders,
    state: &State,
    certificate: &Certificate,
    found: Option<&mut ExistingSecret<'_>>,
    is_changed: bool,
) -> Option<Time> {
    let issuer = AnyIssuer::of(state, certificate)?;
    let spec = issuer.spec().acme.as_ref()?;
    let found = found?;
    let content = found.content.as_mut().ok()?;
    content.is_acme = true;
    let server = acme::server(spec).ok()?;
    let id = CertificateId::of(found.secret)?;
    let key = certificate.metadata.key();
    let schedule = orders.renewals.advice(&key, id, &server, is_changed).await;
    content.suggested_renewal = schedule.renew_at;
    Some(schedule.ask_at())
}

async fn issue(
    network: &Arc<Network>,
    (orders, waiting): (&Orders, Option<Order>),
    state: &State,
    certificate: &Certificate,
    found: Option<&ExistingSecret<'_>>,
    why: &str,
) -> Result<Option<Time>, Failure> {
    let issuer = AnyIssuer::of(state, certificate).expect("next has found it");
    let (algorithm, _) = key_of(&certificate.spec);
    // Both take a while.
    if waiting.is_none() && (issuer.spec().acme.is_some() || algorithm == PrivateKeyAlgorithm::RSA) {
        let report = |current: &Certificate| issuing(current, why, now());
        let note = EventNote::normal(certificate, COMPONENT, "Issuing", why);
        write_status(&orders.streams, certificate, report, &[note]).await?;
    }
    let outcome = match make(network, (orders, waiting), state, certificate, issuer, found).await {
        Ok(None) => return Ok(Some(now().plus(orders::PAUSE))),
        Ok(Some((entries, content))) => {
            let id = CertificateId::of(&filled(certificate, None, entries.clone()));
            let stored = store(&orders.streams, certificate, entries).await;
            if let Some(id) = id.filter(|_| content.is_acme && stored.is_ok()) {
                orders.renewals.issued(certificate.metadata.key(), id);
            }
            stored.map(|()| content)
        }
        Err(why) => Err(why),
    };
    let note = match &outcome {
        Ok(content) => {
            let message = format!(
                "it is valid until {}, in secret {}",
                content.not_after, certificate.spec.secret_name
            );
            EventNote::normal(certificate, COMPONENT, "Issued", message)
        }
        Err(why) => EventNote::warning(certificate, COMPONENT, "Failed", why),
    };
    let ended = now();
    let report = |current: &Certificate| match &outcome {
        Ok(content) => issued(current, content, ended),
        Err(why) => failed(current, why, ended),
    };
    let again_at = match &outcome {
        Ok(content) => Some(content.renew_at(&certificate.spec)),
        Err(_) => next_try(&report(certificate)),
    };
    write_status(&orders.streams, certificate, report, &[note]).await?;
    Ok(again_at)
}

/// Retries a conflict at once: another run would not know of an issuance or its failure, and would ask the issuer again.
async fn write_status(
    streams: &Arc<Streams>,
    seen: &Certificate,
    report: impl Fn(&Certificate) -> CertificateStatus,
    mut notes: &[EventNote],
) -> Result<(), Failure> {
    let key = seen.metadata.key();
    for _ in 0..ATTEMPTS {
        let state = streams.replica.read(false).await?;
        let stored = state.get::<Certificate>(&key);
        let Some(stored) = stored.filter(|stored| stored.metadata.uid == seen.metadata.uid) else {
            return Ok(());
        };
        let change = rebased(seen, stored, &report);
        let outcomes = record::write(streams, vec![change], std::mem::take(&mut notes)).await?;
        match outcomes.into_iter().next() {
            Some(Err(Refusal::Conflict { .. })) => {}
            Some(Err(refusal @ Refusal::Invalid(_))) => return Err(refusal.into()),
            _ => return Ok(()),
        }
    }
    Err(Failure::Stale(format!("certificate {key} keeps changing")))
}

/// The report about the `seen` certificate, on top of the conditions that are `stored` now, to which clients may add their own.
fn rebased(
    seen: &Certificate,
    stored: &Certificate,
    report: &impl Fn(&Certificate) -> CertificateStatus,
) -> Change {
    let mut current = seen.clone();
    current.status.conditions.clone_from(&stored.status.conditions);
    status_change(Certificate {
        status: report(&current),
        ..stored.clone()
    })
}

/// The entries of the secret, and the content of its certificate; `None` while an ACME server has not signed.
async fn make(
    network: &Arc<Network>,
    (orders, waiting): (&Orders, Option<Order>),
    state: &State,
    certificate: &Certificate,
    issuer: AnyIssuer<'_>,
    found: Option<&ExistingSecret<'_>>,
) -> Result<Option<(StringMap, Content)>, String> {
    let spec = &certificate.spec;
    let text = |error: skep_server_certificates::Error| error.to_string();
    let (key, issued) = if issuer.spec().acme.is_some() {
        let order = if let Some(order) = waiting {
            order
        } else {
            let key = next_key(spec, found).await?;
            let request = csr(&Vec::from_iter(acme_names(spec)), &spec.common_name, &key).map_err(text)?;
            let signing = acme::order(network, orders, state, issuer, certificate, &request).await?;
            Order::new(certificate, key, signing)
        };
        let Some((key, chain)) = orders.collect(certificate.metadata.key(), order).await? else {
            return Ok(None);
        };
        (key, Issued { chain, ca: None })
    } else {
        let key = next_key(spec, found).await?;
        let issued = match issuer.spec().ca {
            Some(_) => authority(state, issuer)?.sign(spec, &key, now()),
            None => self_signed(spec, &key, now()),
        };
        (key, issued.map_err(text)?)
    };
    let encoding = spec.private_key.as_ref().and_then(|key| key.encoding);
    let entries = issued.entries(&key.pem(encoding.unwrap_or_default()));
    let content = Content {
        is_acme: issuer.spec().acme.is_some(),
        ..read(&filled(certificate, None, entries.clone()), None).map_err(text)?
    };
    check_issued(spec, &content, now())?;
    Ok(Some((entries, content)))
}

/// The present key, if it stays. Beside a certificate, `next` has checked that it fits the spec.
fn kept_key(spec: &CertificateSpec, found: &ExistingSecret<'_>) -> Option<PrivateKey> {
    let text = entry(found.secret, KEY).ok().filter(|_| keeps_key(spec))?;
    PrivateKey::from_pem(&text).ok()
}

async fn next_key(spec: &CertificateSpec, found: Option<&ExistingSecret<'_>>) -> Result<PrivateKey, String> {
    if let Some(key) = found.and_then(|found| kept_key(spec, found)) {
        return Ok(key);
    }
    let (algorithm, bits) = key_of(spec);
    let made = tokio::task::spawn_blocking(move || PrivateKey::generate(algorithm, bits)).await;
    made.expect("it does not panic")
        .map_err(|error| error.to_string())
}

/// Puts the entries into the Certificate's secret.
async fn store(streams: &Arc<Streams>, certificate: &Certificate, entries: StringMap) -> Result<(), String> {
    let key = ObjectKey::new(&certificate.metadata.namespace, &certificate.spec.secret_name);
    let message_of = |failure: Failure| Status::from(failure).message().to_owned();
    for _ in 0..ATTEMPTS {
        let state = streams.replica.read(false).await.map_err(message_of)?;
        let present = state.get::<Secret>(&key);
        if present.is_some_and(|present| present.r#type != TLS_SECRET) {
            break;
        }
        let secret = filled(certificate, present, entries.clone());
        let change = if present.is_some() {
            Change::update(secret)
        } else {
            Change::create(secret)
        };
        let outcome = record::write(streams, vec![change], &[])
            .await
            .map_err(message_of)?
            .pop();
        match outcome {
            Some(Err(
                Refusal::Conflict { .. } | Refusal::AlreadyExists { .. } | Refusal::NotFound { .. },
            )) => {}
            Some(Err(refusal)) => return Err(refusal.to_string()),
            Some(Ok(_)) | None => return Ok(()),
        }
    }
    Err(format!("secret {} is being changed by somebody else", key.name))
}

#[cfg(test)]
mod tests {
    use skep_api::{Condition, ConditionStatus, Resource};
    use skep_state::Verb;

    use super::*;

    #[test]
    fn a_condition_that_a_client_adds_during_an_issuance_stays() {
        let seen = Certificate::default();
        let mut stored = seen.clone();
        stored.metadata.resource_version = "7".into();
        stored
            .status
            .conditions
            .push(Condition::new("Audited", ConditionStatus::True, "", ""));
        let change = rebased(&seen, &stored, &|current: &Certificate| {
            failed(current, "refused", now())
        });
        assert_eq!(change.only_if.revision, Some(7));
        let Verb::UpdateStatus(object) = change.verb else {
            panic!("it writes no status")
        };
        let written = &Certificate::from_object(&object).unwrap().status;
        assert!(Condition::is_true(&written.conditions, "Audited"));
        assert_eq!(written.failed_issuance_attempts, Some(1));
    }
}
