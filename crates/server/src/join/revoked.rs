//! Revocation of certificates: all that were issued to an identity so far, or a single one.
//!
//! Each revocation is a Secret in `kube-system`, so every server knows it, and a look-up does not depend on their number.
//! A revocation is deleted once all certificates that it covers have expired.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use sha2::{Digest, Sha256};
use skep_api::{ObjectKey, ObjectMeta, Secret, Time};
use skep_pki::{Certificate, Identity};
use skep_state::{Change, DeleteOptions, Refusal, State};

use super::{
    ATTEMPTS,
    authorities::Authorities,
    lifetimes::{REJOIN_DAYS, days},
};
use crate::{
    clock::now, failure::Failure, identity::MACHINE_LIFETIME, membership::Membership, replica::Replica,
    stamp::stamp,
};

/// The type of Secrets with revocations.
pub(crate) const REVOKED_TYPE: &str = "skep.io/revoked";

const NAMESPACE: &str = "kube-system";
const NAME_PREFIX: &str = "revoked-";

/// The revoked identity or certificate, for people.
const SUBJECT: &str = "subject";
const ISSUED_UNTIL: &str = "issued-until";
const ENDS: &str = "ends";

/// Tolerated clock difference between servers: a certificate issued by another one just before a revocation may carry a
/// later time.
const CLOCKS_DIFFER: Duration = Duration::from_secs(60);

/// Bytes in a serial number (RFC 5280, 4.1.2.2).
const SERIAL_BYTES_MAX: usize = 20;

/// Why a certificate was revoked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Revoked {
    /// All certificates that the identity had been issued were revoked.
    #[error("{0}")]
    Identity(String),
    /// This certificate was revoked.
    #[error("the certificate {0} was revoked: ask an administrator for a new one")]
    Certificate(String),
}

/// Refuses a revoked certificate.
///
/// # Errors
/// The kind of revocation.
pub(crate) fn check(state: &State, certificate: &Certificate) -> Result<(), Revoked> {
    check_issued(
        state,
        certificate.identity.as_ref(),
        &certificate.serial,
        certificate.issued,
    )
}

/// As [`check`], for a certificate that is not at hand.
pub(crate) fn check_issued(
    state: &State,
    identity: Option<&Identity>,
    serial: &str,
    issued: Time,
) -> Result<(), Revoked> {
    if state.get::<Secret>(&key_of_serial(serial)).is_some() {
        return Err(Revoked::Certificate(serial.to_owned()));
    }
    let Some(identity) = identity else {
        return Ok(());
    };
    match state.get::<Secret>(&key_of(identity)) {
        // An unreadable revocation covers every certificate.
        Some(stored) if time_in(stored, ISSUED_UNTIL).is_none_or(|until| issued <= until) => {
            Err(Revoked::Identity(reason(identity)))
        }
        _ => Ok(()),
    }
}

/// Revokes every certificate that this identity has been issued so far, also on open connections. Later ones are valid.
///
/// # Errors
/// If the state cannot be read or written.
pub(crate) async fn revoke_identity(membership: &Membership, identity: &Identity) -> Result<(), Failure> {
    if membership.identity.is_none() && !matches!(identity, Identity::User { .. }) {
        // A single server issues no certificates to machines.
        return Ok(());
    }
    revoke(&membership.replica, |state| {
        let revoked = Revocation::of_identity(state, identity, now())?;
        Ok(revoked.change(state, key_of(identity)))
    })
    .await?;
    tracing::info!(%identity, "revoked the certificates of an identity");
    Ok(())
}

/// Revokes the certificate with this serial number (hexadecimal, as `openssl` or `skep cert status` print it).
///
/// # Errors
/// If the serial number is invalid, or the state cannot be read or written.
pub(crate) async fn revoke_certificate(replica: &Replica, serial: &str) -> Result<(), Failure> {
    let serial = read_serial(serial)?;
    revoke(replica, |state| {
        let revoked = Revocation {
            subject: format!("certificate {serial}"),
            issued_until: None,
            ends: Authorities::load(state)?.active.validity().not_after,
        };
        Ok(revoked.change(state, key_of_serial(&serial)))
    })
    .await?;
    tracing::info!(serial, "a certificate is revoked");
    Ok(())
}

/// The issue time of a new certificate: now, but after every revocation of its identity.
pub(super) fn issued_at(state: &State, identity: &Identity, now: Time) -> Time {
    let revoked = state.get::<Secret>(&key_of(identity));
    let until = revoked.and_then(|stored| time_in(stored, ISSUED_UNTIL));
    until.map_or(now, |until| now.max(until.plus(Duration::from_secs(1))))
}

/// Writes a revocation, and deletes those that have become useless.
async fn revoke(
    replica: &Replica,
    change: impl Fn(&State) -> Result<Change, Failure>,
) -> Result<(), Failure> {
    for _ in 0..ATTEMPTS {
        let state = replica.read(false).await?;
        let mut changes = vec![change(&state)?];
        changes.extend(ended(&state, replica.read_clock()));
        match replica.propose("", changes).await?.into_iter().next() {
            Some(Err(
                Refusal::Conflict { .. } | Refusal::AlreadyExists { .. } | Refusal::NotFound { .. },
            )) => {}
            Some(Err(refusal)) => return Err(refusal.into()),
            _ => return Ok(()),
        }
    }
    Err(Failure::Unavailable(
        "the revocation keeps changing: try again".to_owned(),
    ))
}

/// A stored revocation.
struct Revocation {
    subject: String,
    /// Covers certificates issued up to this time; `None` for a single certificate.
    issued_until: Option<Time>,
    /// When all covered certificates have expired and can no longer be renewed.
    ends: Time,
}

impl Revocation {
    fn of_identity(state: &State, identity: &Identity, now: Time) -> Result<Self, Failure> {
        let authorities = Authorities::load(state)?;
        let ends = match identity {
            Identity::User { .. } => authorities.active.validity().not_after,
            Identity::Node { .. } | Identity::Server { .. } => {
                let rejoin = authorities.rejoin_within().max(days(REJOIN_DAYS));
                now.plus(CLOCKS_DIFFER + MACHINE_LIFETIME + rejoin)
            }
        };
        Ok(Self {
            subject: identity.to_string(),
            issued_until: Some(issued_at(state, identity, now.plus(CLOCKS_DIFFER))),
            ends,
        })
    }

    /// Stores the revocation, replacing an earlier one.
    fn change(&self, state: &State, key: ObjectKey) -> Change {
        let stored = state.get::<Secret>(&key);
        let mut secret = stored.cloned().unwrap_or_else(|| empty(key));
        let mut write = |name: &str, value: String| {
            secret.data.insert(name.to_owned(), STANDARD.encode(value));
        };
        write(SUBJECT, self.subject.clone());
        write(ENDS, self.ends.whole_secs().to_string());
        if let Some(until) = self.issued_until {
            write(ISSUED_UNTIL, until.whole_secs().to_string());
        }
        match stored {
            Some(_) => Change::update(secret),
            None => Change::create(secret),
        }
    }
}

fn empty(key: ObjectKey) -> Secret {
    let mut secret = Secret {
        metadata: ObjectMeta {
            name: key.name,
            namespace: key.namespace,
            ..ObjectMeta::default()
        },
        r#type: REVOKED_TYPE.to_owned(),
        ..Secret::default()
    };
    stamp(&mut secret.metadata, now());
    secret
}

fn ended(state: &State, clock: skep_api::steady_clock::Reading) -> Vec<Change> {
    let secrets = state.list::<Secret>(Some(NAMESPACE));
    let ended = secrets
        .filter(|secret| secret.r#type == REVOKED_TYPE)
        .filter(|secret| time_in(secret, ENDS).is_some_and(|ends| clock.has_expired(ends)));
    ended
        .map(|secret| Change::delete(&secret.clone().into(), DeleteOptions::default()))
        .collect()
}

fn reason(identity: &Identity) -> String {
    match identity {
        Identity::User { .. } => {
            format!("the certificates of {identity} were revoked: ask an administrator for a new one")
        }
        Identity::Node { .. } => format!(
            "{identity} was removed from the cluster: join again with a token; if the machine is also a server, \
             stop skep, move `agent/identity` out of its data directory, and start it again"
        ),
        Identity::Server { .. } => {
            format!("{identity} was removed from the cluster: join again with a token")
        }
    }
}

fn time_in(secret: &Secret, name: &str) -> Option<Time> {
    secret.text(name)?.parse().ok()
}

fn key_of(identity: &Identity) -> ObjectKey {
    // Names of users may have characters that names of objects may not.
    let digest = Sha256::digest(identity.common_name());
    let hex: String = digest[..16].iter().map(|byte| format!("{byte:02x}")).collect();
    ObjectKey::new(NAMESPACE, format!("{NAME_PREFIX}{hex}"))
}

fn key_of_serial(serial: &str) -> ObjectKey {
    ObjectKey::new(NAMESPACE, format!("{NAME_PREFIX}serial-{serial}"))
}

/// Normalizes a serial number: lower-case, without colons and leading zeros.
fn read_serial(text: &str) -> Result<String, Failure> {
    let serial: String = text.trim().chars().filter(|letter| *letter != ':').collect();
    let serial = serial.trim_start_matches('0').to_ascii_lowercase();
    let fits = (1..=2 * SERIAL_BYTES_MAX).contains(&serial.len());
    if fits && serial.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Ok(serial);
    }
    Err(Failure::BadRequest(format!(
        "serial: `{text}` is no serial number of a certificate: write it in hexadecimal, as `openssl x509 -noout -serial` does"
    )))
}
