//! The leader signs approved certificate requests, and fills in the Secrets that ask for a service account's token.

use std::{sync::Arc, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use skep_access::token::{Binding, ISSUER};
use skep_api::{Kind, Object, ObjectKey, Resource, Secret, ServiceAccount};
use skep_pki::Ca;
use skep_state::{Change, State, StateEvent};

use crate::{
    authorize,
    clock::now,
    failure::Failure,
    join::{self, Authorities},
    replica::Replica,
    tasks::{
        queue::{KeyedQueue, Requeue, When},
        runner::Task,
    },
};

const TOKEN_TYPE: &str = "kubernetes.io/service-account-token";
const ACCOUNT_NAME: &str = "kubernetes.io/service-account.name";
const ACCOUNT_UID: &str = "kubernetes.io/service-account.uid";

/// The most signatures in one log entry.
const BATCH_MAX: usize = 64;

pub(super) struct Signer(pub Arc<Replica>);

impl Task for Signer {
    const NAME: &'static str = "signer";
    const DEBOUNCE: Duration = Duration::from_millis(100);

    type Queue = KeyedQueue<When>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(When(is_relevant))
    }

    /// Signs a batch. Its changes wake the task for the next, as does the write behind a conflict.
    async fn reconcile(&self, (): ()) -> Result<Requeue, Failure> {
        let state = self.0.view();
        // A new cluster stores its CA a moment after it has a leader, which wakes the task.
        if Authorities::revision(&state) == 0 {
            return Ok(Requeue::OnChange);
        }
        let changes = pending(&state)?;
        if !changes.is_empty() {
            self.0.propose("", changes).await?;
        }
        Ok(Requeue::OnChange)
    }
}

fn pending(state: &State) -> Result<Vec<Change>, Failure> {
    let authorities = Authorities::load(state)?;
    let ca = &authorities.active;
    let bundle = STANDARD.encode(authorities.trusted(now())?.to_pem());
    let requests = state
        .list(None)
        .filter_map(|request| join::sign_request(state, ca, request));
    let secrets = state
        .objects(Kind::Secret, None)
        .filter_map(|secret| fill_secret(state, ca, &bundle, secret));
    Ok(requests.chain(secrets).take(BATCH_MAX).collect())
}

/// Issues a token without expiry, which ends with the Secret; a new one when the CAs have changed.
fn fill_secret(state: &State, ca: &Ca, bundle: &str, object: &Object) -> Option<Change> {
    let secret = Secret::from_object(object).filter(|secret| secret.r#type == TOKEN_TYPE)?;
    let meta = &secret.metadata;
    let account = &state
        .get::<ServiceAccount>(&ObjectKey::new(
            &meta.namespace,
            meta.annotations.get(ACCOUNT_NAME)?,
        ))?
        .metadata;
    let is_current =
        secret.data.contains_key("token") && secret.data.get("ca.crt").is_some_and(|own| own == bundle);
    if is_current
        || meta
            .annotations
            .get(ACCOUNT_UID)
            .is_some_and(|uid| *uid != account.uid)
    {
        return None;
    }
    let claims = Binding::new(account, Some(object)).claims(&[ISSUER.to_owned()], now(), None);
    let mut filled = secret.clone();
    filled
        .metadata
        .annotations
        .insert(ACCOUNT_UID.to_owned(), account.uid.clone());
    filled.data.extend([
        (
            "token".to_owned(),
            STANDARD.encode(authorize::sign_token(ca, claims)),
        ),
        ("namespace".to_owned(), STANDARD.encode(&meta.namespace)),
        ("ca.crt".to_owned(), bundle.to_owned()),
    ]);
    Some(Change::update(filled))
}

fn is_relevant(event: &StateEvent) -> bool {
    match event.after.as_deref() {
        Some(Object::Secret(secret)) => secret.r#type == TOKEN_TYPE || join::is_own(secret),
        Some(Object::CertificateSigningRequest(_) | Object::ServiceAccount(_)) => true,
        _ => false,
    }
}
