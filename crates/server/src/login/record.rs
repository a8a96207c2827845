//! Keeps a password or a session as JSON in a Secret of `kube-system`.
//!
//! These Secrets have the type of the CA's, which every release hides from users, nodes and histories, and lets no client write.
//! With a type of their own, a user could have stored a forged session before the cluster was upgraded.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;
use sha2::{Digest, Sha256};
use skep_api::{ObjectKey, ObjectMeta, Secret};
use skep_state::{Change, DeleteOptions, Refusal, State, Verb};

use crate::{clock::now, failure::Failure, join::authorities::CA_TYPE, replica::Replica, stamp::stamp};

/// Servers of earlier formats neither accept nor revoke sessions.
const SINCE: u32 = 19;

const NAMESPACE: &str = "kube-system";
const DATA_KEY: &str = "record";
const ATTEMPTS: usize = 16;

pub(super) trait Record: Serialize + DeserializeOwned {
    /// The Secret's name is this and the record's id.
    const PREFIX: &'static str;
}

/// An id that fits into the name of an object, and does not reveal the text.
pub(super) fn id_of(text: &str) -> String {
    Sha256::digest(text)[..16]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

pub(super) fn get<R: Record>(state: &State, id: &str) -> Option<R> {
    decode(state.get(&key::<R>(id))?)
}

pub(super) fn list<R: Record>(state: &State) -> Vec<R> {
    let secrets = state.list::<Secret>(Some(NAMESPACE));
    secrets
        .filter(|secret| secret.metadata.name.starts_with(R::PREFIX))
        .filter_map(decode)
        .collect()
}

/// The change that creates or replaces a record.
pub(super) fn put<R: Record>(state: &State, id: &str, record: &R) -> Result<Change, Failure> {
    if state.format() < SINCE {
        return Err(Failure::BadRequest(format!(
            "this login needs all servers at format {SINCE}: upgrade those that `skep member list` names, or use `skep dashboard`"
        )));
    }
    let key = key::<R>(id);
    let stored = state.get::<Secret>(&key);
    if stored.is_some_and(|stored| stored.r#type != CA_TYPE) {
        return Err(Failure::BadRequest(format!(
            "the Secret {key} has a reserved name: delete it"
        )));
    }
    let mut secret = stored.cloned().unwrap_or_else(|| empty(key));
    secret
        .data
        .insert(DATA_KEY.to_owned(), STANDARD.encode(json!(record).to_string()));
    Ok(match stored {
        Some(_) => Change::update(secret),
        None => Change::create(secret),
    })
}

pub(super) fn delete<R: Record>(state: &State, id: &str) -> Option<Change> {
    let secret = state.get::<Secret>(&key::<R>(id))?;
    Some(Change::delete(&secret.clone().into(), DeleteOptions::default()))
}

/// Commits the planned changes as one transaction, and plans again after a conflict. Returns their number.
pub(super) async fn commit(
    replica: &Replica,
    plan: impl Fn(&State) -> Result<Vec<Change>, Failure>,
) -> Result<usize, Failure> {
    for _ in 0..ATTEMPTS {
        let state = replica.read(false).await?;
        let changes = plan(&state)?;
        let count = changes.len();
        if count == 0 {
            return Ok(0);
        }
        match replica
            .propose("", vec![Change::new(Verb::All(changes))])
            .await?
            .pop()
        {
            Some(Err(
                Refusal::Conflict { .. } | Refusal::AlreadyExists { .. } | Refusal::NotFound { .. },
            )) => {}
            Some(Err(refusal)) => return Err(refusal.into()),
            _ => return Ok(count),
        }
    }
    Err(Failure::Unavailable(
        "the sessions keep changing: try again".to_owned(),
    ))
}

fn key<R: Record>(id: &str) -> ObjectKey {
    ObjectKey::new(NAMESPACE, format!("{}{id}", R::PREFIX))
}

fn decode<R: Record>(secret: &Secret) -> Option<R> {
    let json = secret.bytes(DATA_KEY).filter(|_| secret.r#type == CA_TYPE)?;
    serde_json::from_slice(&json).ok()
}

fn empty(key: ObjectKey) -> Secret {
    let mut secret = Secret {
        metadata: ObjectMeta {
            name: key.name,
            namespace: key.namespace,
            ..ObjectMeta::default()
        },
        r#type: CA_TYPE.to_owned(),
        ..Secret::default()
    };
    stamp(&mut secret.metadata, now());
    secret
}
