//! An issuer: whether it can sign.

use std::{sync::Arc, time::Duration};

use skep_api::{Condition, ConditionStatus, Counterpart, Kind, ObjectKey, ObjectMeta, Secret, Time};
use skep_controllers::{
    certificates::{AnyIssuer, OWN_CA, TLS_SECRET, issuer_status, issuer_warning},
    status_change,
};
use skep_server_certificates::Authority;
use skep_state::{Change, Refusal, State};

use super::{acme, record};
use crate::{clock::now, failure::Failure, replica::Replica, streams::Streams};

/// The shortest and the longest backoff before an ACME request is retried.
const PAUSES: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(3600));

/// The letters of the cluster's id in the name of its CA.
const ID_CHARS: usize = 8;

/// Checks whether an issuer can sign, and records that in its status; returns when to requeue it.
pub(super) async fn reconcile(
    streams: &Arc<Streams>,
    kind: Kind,
    key: &ObjectKey,
) -> Result<Option<Time>, Failure> {
    let replica = &streams.replica;
    let mut state = replica.read(false).await?;
    if let Some(secret) = missing_ca(replica, &state, kind, key)? {
        record::write(streams, vec![Change::create(secret)], &[]).await?;
        state = replica.read(false).await?;
    }
    let is_served = |issuer: &AnyIssuer<'_>| {
        !issuer.meta().is_deleting() && !state.is_handed_over(Counterpart::CertManager)
    };
    let Some(issuer) = AnyIssuer::get(&state, kind, key).filter(is_served) else {
        return Ok(None);
    };
    let mut account = None;
    let mut again_at = None;
    let outcome = if let Some(problem) = issuer.problem(&state) {
        Err(problem)
    } else if issuer.spec().acme.is_some() {
        let entered = acme::enter(streams, &state, issuer).await;
        if entered.is_err() {
            again_at = Some(now().plus(pause(issuer)));
        }
        entered.map(|entered| {
            account = Some(entered);
            "it has an account with the ACME server".to_owned()
        })
    } else if issuer.spec().ca.is_some() {
        // A CA that has expired by a wrong clock is valid again once the clock is set.
        again_at = Some(now().plus(PAUSES.1));
        authority(&state, issuer).map(|ca| {
            again_at = Some(ca.not_after());
            format!("its CA is valid until {}", ca.not_after())
        })
    } else {
        Ok("certificates are signed with their own keys".to_owned())
    };
    let readiness = outcome.as_ref().map(String::as_str).map_err(String::as_str);
    let mut status = issuer_status(issuer, readiness, now());
    if account.is_some() {
        status.acme = account;
    }
    if status != *issuer.status() {
        let notes = outcome.err().map(|problem| issuer_warning(issuer, &problem));
        let change = status_change(issuer.with_status(status));
        let written = record::write(streams, vec![change], notes.as_slice())
            .await?
            .pop();
        if let Some(Err(refusal @ (Refusal::Conflict { .. } | Refusal::Invalid(_)))) = written {
            return Err(refusal.into());
        }
    }
    Ok(again_at)
}

/// As long as it has not been ready.
fn pause(issuer: AnyIssuer<'_>) -> Duration {
    let ready = Condition::find(&issuer.status().conditions, "Ready");
    let since = ready.filter(|ready| ready.status == ConditionStatus::False);
    let since = since.and_then(|ready| ready.last_transition_time);
    let (min, max) = PAUSES;
    since.map_or(min, |since| now().since(since).clamp(min, max))
}

/// The secret with the CA of the cluster's services, if the issuer needs it and there is none.
fn missing_ca(
    replica: &Replica,
    state: &State,
    kind: Kind,
    key: &ObjectKey,
) -> Result<Option<Secret>, Failure> {
    let Some(issuer) = AnyIssuer::get(state, kind, key).filter(|issuer| issuer.has_own_ca()) else {
        return Ok(None);
    };
    let secret = issuer.secret(state, OWN_CA);
    if state.get::<Secret>(&secret).is_some() {
        return Ok(None);
    }
    let id: String = replica.store.cluster_id().chars().take(ID_CHARS).collect();
    let made = Authority::create(&format!("skep services {id}"), now());
    let (certificate, private_key) = made.map_err(|error| Failure::Internal(error.to_string()))?;
    Ok(Some(Secret {
        metadata: ObjectMeta {
            name: secret.name,
            namespace: secret.namespace,
            ..ObjectMeta::default()
        },
        data: certificate.entries(&private_key),
        r#type: TLS_SECRET.to_owned(),
        ..Secret::default()
    }))
}

/// The CA that an issuer signs with.
///
/// # Errors
/// If the issuer has no usable CA.
pub(super) fn authority(state: &State, issuer: AnyIssuer<'_>) -> Result<Authority, String> {
    let ca = issuer.spec().ca.as_ref().ok_or("it has no CA")?;
    let key = issuer.secret(state, &ca.secret_name);
    let Some(secret) = state.get::<Secret>(&key) else {
        return Err(format!(
            "there is no secret {key}: create it, with the CA's certificate in tls.crt and its key in tls.key"
        ));
    };
    Authority::read(secret, now()).map_err(|error| format!("secret {key}: {error}"))
}
