//! The cluster's CAs: the active one, and earlier ones that are still trusted. Stored in the cluster's state.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};
use skep_api::marks::REJOIN_DAYS as REJOIN_ANNOTATION;
use skep_api::{Kind, ObjectKey, ObjectMeta, Secret, Time};
use skep_pki::{Bundle, Ca, CaHash, Validity};
use skep_state::{Change, Refusal, State};

use super::{ATTEMPTS, lifetimes};
use crate::{clock::now, failure::Failure, replica::Replica, stamp::stamp};

/// Namespace and name of the Secret that holds the CA.
pub(crate) const CA_SECRET: (&str, &str) = ("kube-system", "skep-ca");

/// The type of the Secret that holds the CA.
pub(crate) const CA_TYPE: &str = "skep.io/ca";

const CERTIFICATES: &str = "ca.crt";
/// The entry with the CA's private key.
pub(crate) const KEY: &str = "ca.key";
const RETIRING: &str = "retiring.json";
const NEXT_SERVER_ID: &str = "next-server-id";

/// The most CAs trusted besides the active one.
const RETIRING_MAX: usize = 4;

/// The active CA, and earlier ones that are still trusted.
#[derive(Debug)]
pub(crate) struct Authorities {
    pub active: Ca,
    pub retiring: Vec<Retiring>,
    next_server_id: u64,
    stored: Secret,
}

/// A CA that no longer issues certificates.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Retiring {
    /// In PEM.
    pub certificate: String,
    /// Trusted until this time.
    pub until: Time,
}

/// Stores the CA of a new cluster in its state. Idempotent.
///
/// # Errors
/// If the state cannot be read or written.
pub(crate) async fn found(replica: &Replica, ca: &Ca) -> Result<(), Failure> {
    if replica.read(false).await?.object(Kind::Secret, &key()).is_some() {
        return Ok(());
    }
    let mut secret = Secret {
        metadata: ObjectMeta {
            name: CA_SECRET.1.to_owned(),
            namespace: CA_SECRET.0.to_owned(),
            ..ObjectMeta::default()
        },
        r#type: CA_TYPE.to_owned(),
        ..Secret::default()
    };
    write_fields(&mut secret, ca, &[], replica.store.server_id() + 1);
    stamp(&mut secret.metadata, now());
    let outcomes = replica.propose("", vec![Change::create(secret)]).await?;
    match outcomes.into_iter().find_map(Result::err) {
        None | Some(Refusal::AlreadyExists { .. }) => Ok(()),
        Some(refusal) => Err(refusal.into()),
    }
}

/// Reserves a server number that was never used.
pub(super) async fn new_server_id(replica: &Replica) -> Result<u64, Failure> {
    let taken = replica
        .store
        .members()
        .await
        .into_iter()
        .map(|status| status.member.id);
    let unused = replica.store.unused_id().max(taken.max().unwrap_or(0) + 1);
    change(replica, |authorities| {
        let id = authorities.next_server_id.max(unused);
        authorities.next_server_id = id + 1;
        Ok(id)
    })
    .await
    .map(|(id, _)| id)
}

/// Replaces the active CA by a new one; the old one stays trusted for `retire_after`.
pub(crate) async fn rotate(replica: &Replica, retire_after: Duration) -> Result<Authorities, Failure> {
    change(replica, |authorities| {
        let now = now();
        authorities.retiring.retain(|retiring| retiring.until > now);
        if authorities.retiring.len() >= RETIRING_MAX {
            let message = format!("{RETIRING_MAX} CAs are still retiring: wait until one of them has");
            return Err(Failure::BadRequest(message));
        }
        let successor = authorities.active.successor(now).map_err(broken)?;
        let old = std::mem::replace(&mut authorities.active, successor);
        let until = now.plus(retire_after).min(old.validity().not_after);
        if until > now {
            let certificate = old.bundle().to_pem();
            authorities.retiring.insert(0, Retiring { certificate, until });
        }
        Ok(())
    })
    .await
    .map(|((), authorities)| authorities)
}

/// Reads, changes and writes the CAs, with retries after a conflict.
async fn change<T>(
    replica: &Replica,
    change: impl Fn(&mut Authorities) -> Result<T, Failure>,
) -> Result<(T, Authorities), Failure> {
    for _ in 0..ATTEMPTS {
        let state = replica.read(false).await?;
        let mut authorities = Authorities::load(&state)?;
        let answer = change(&mut authorities)?;
        let outcomes = replica
            .propose("", vec![Change::update(authorities.to_secret())])
            .await?;
        match outcomes.into_iter().find_map(Result::err) {
            None => return Ok((answer, authorities)),
            Some(Refusal::Conflict { .. }) => {}
            Some(refusal) => return Err(refusal.into()),
        }
    }
    Err(Failure::Unavailable(
        "the CA's secret keeps changing: try again".to_owned(),
    ))
}

impl Authorities {
    /// Reads the CAs from this state.
    pub(crate) fn load(state: &State) -> Result<Self, Failure> {
        let secret = state.get::<Secret>(&key()).ok_or_else(|| {
            let message = "this cluster has no CA yet: try again in a moment";
            Failure::Unavailable(message.to_owned())
        })?;
        let active = Ca::from_pem(&text(secret, CERTIFICATES)?, &text(secret, KEY)?).map_err(broken)?;
        Ok(Self {
            active,
            retiring: serde_json::from_str(&text(secret, RETIRING)?).map_err(broken)?,
            next_server_id: text(secret, NEXT_SERVER_ID)?.parse().map_err(broken)?,
            stored: secret.clone(),
        })
    }

    /// Changes whenever the CAs do.
    pub(crate) fn revision(state: &State) -> u64 {
        state
            .get::<Secret>(&key())
            .map_or(0, |secret| secret.metadata.revision())
    }

    /// The currently trusted CAs, the active one first.
    pub(crate) fn trusted(&self, now: Time) -> Result<Bundle, Failure> {
        let still = self.retiring.iter().filter(|retiring| retiring.until > now);
        let pem: String = still.map(|retiring| retiring.certificate.as_str()).collect();
        Bundle::from_pem(&(self.active.bundle().to_pem() + &pem)).map_err(broken)
    }

    /// The currently trusted CAs, with their validity and the end of their retirement.
    pub(crate) fn listed(&self, now: Time) -> Vec<(CaHash, Validity, Option<Time>)> {
        let mut listed = vec![(self.active.hash(), self.active.validity(), None)];
        for retiring in self.retiring.iter().filter(|retiring| retiring.until > now) {
            if let Ok(certificate) = skep_pki::Certificate::from_pem(&retiring.certificate) {
                let hash = CaHash::of(certificate.der());
                listed.push((hash, certificate.validity, Some(retiring.until)));
            }
        }
        listed
    }

    /// How long after the expiry of its certificate a machine may still renew it.
    pub(super) fn rejoin_within(&self) -> Duration {
        let annotation = self.stored.metadata.annotations.get(REJOIN_ANNOTATION);
        let days = annotation.map_or(Some(lifetimes::REJOIN_DAYS), |days| days.parse().ok());
        // An unreadable value allows nothing.
        lifetimes::days(days.unwrap_or(0).min(100 * 365))
    }

    fn to_secret(&self) -> Secret {
        let mut secret = self.stored.clone();
        write_fields(&mut secret, &self.active, &self.retiring, self.next_server_id);
        secret
    }
}

fn write_fields(secret: &mut Secret, active: &Ca, retiring: &[Retiring], next_server_id: u64) {
    let retiring = serde_json::to_string(retiring).expect("plain JSON");
    let fields = [
        (CERTIFICATES, active.certificates_pem()),
        (KEY, active.key_pem().to_string()),
        (RETIRING, retiring),
        (NEXT_SERVER_ID, next_server_id.to_string()),
    ];
    for (name, value) in fields {
        secret.data.insert(name.to_owned(), STANDARD.encode(value));
    }
}

fn text(secret: &Secret, name: &str) -> Result<String, Failure> {
    let data = secret
        .data
        .get(name)
        .ok_or_else(|| broken(format!("{name} is missing")))?;
    let bytes = STANDARD.decode(data).map_err(broken)?;
    String::from_utf8(bytes).map_err(broken)
}

fn key() -> ObjectKey {
    ObjectKey::new(CA_SECRET.0, CA_SECRET.1)
}

fn broken(why: impl std::fmt::Display) -> Failure {
    let (namespace, name) = CA_SECRET;
    Failure::Internal(format!("the secret {namespace}/{name} is damaged: {why}"))
}
