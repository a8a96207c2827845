//! Issues tokens, signed with the key of the cluster's CA. Nothing is stored.

use std::{ops::RangeInclusive, time::Duration};

use serde::Deserialize;
use serde_json::{Value, json};
use skep_access::{
    Attributes, Caller, jwt,
    token::{API_AUDIENCES, BINDING_CLAIM, Binding, ISSUER, Issued, session_claims},
};
use skep_api::{Kind, Object, ObjectKey, ObjectReference, Pod, Resource, ServiceAccount};
use skep_pki::Ca;
use skep_proto::{IssueTokenRequest, IssuedToken};
use skep_state::State;

use super::{no_credentials, reviews::spec};
use crate::{
    authorize::Authorizer, clock::now, failure::Failure, join::Authorities, replica::Replica, stamp::uid,
};

const DEFAULT_SECONDS: i64 = 3600;

/// Shorter lifetimes are refused, longer ones shortened.
const SECONDS: RangeInclusive<i64> = 600..=365 * 24 * 3600;

const SESSION_MAX: Duration = Duration::from_secs(12 * 3600);

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct TokenRequestSpec {
    audiences: Option<Vec<String>>,
    expiration_seconds: Option<i64>,
    bound_object_ref: Option<ObjectReference>,
}

/// A token that stands for the caller. It expires and is revoked with the caller's own credential.
pub(crate) fn session_token(
    replica: &Replica,
    caller: &Caller,
    lifetime: Duration,
) -> Result<Issued, Failure> {
    if caller.user.is_anonymous() {
        return Err(no_credentials());
    }
    let ca = Authorities::load(&replica.view())?.active;
    let (claims, expires) = session_claims(caller, now(), lifetime.min(SESSION_MAX));
    Ok(Issued {
        token: sign(&ca, claims),
        expires,
    })
}

/// Gives the claims a unique id, and signs them.
pub(crate) fn sign(ca: &Ca, mut claims: Value) -> String {
    claims["jti"] = uid().into();
    jwt::encode(&claims, ca.public_key(), |input| ca.sign_token(input))
}

/// Answers a `TokenRequest` for a service account.
pub(crate) async fn token_request(
    authorizer: &Authorizer,
    caller: &Caller,
    account: &ObjectKey,
    document: Value,
) -> Result<Value, Failure> {
    let spec: TokenRequestSpec = spec(&document)?;
    let bound = spec.bound_object_ref.clone().unwrap_or_default();
    let request = IssueTokenRequest {
        namespace: account.namespace.clone(),
        service_account: account.name.clone(),
        audiences: spec.audiences.unwrap_or_default(),
        expiration_seconds: spec.expiration_seconds.unwrap_or_default(),
        bound_kind: bound.kind,
        bound_name: bound.name,
        bound_uid: bound.uid,
    };
    let issued = issue_to(authorizer, caller, &request).await?;
    let uid = document["metadata"]["uid"].as_str().unwrap_or_default();
    let state = authorizer.replica.view();
    let live = state.object(Kind::ServiceAccount, account);
    if !uid.is_empty() && live.is_some_and(|live| live.meta().uid != uid) {
        let why = format!("its uid is not {uid}: it was deleted and made again");
        return Err(Failure::Conflict(Kind::ServiceAccount, account.clone(), why));
    }
    let expires = now().plus(Duration::from_secs(issued.expiration_seconds.unsigned_abs()));
    Ok(json!({
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "TokenRequest",
        "metadata": account,
        "spec": {
            "audiences": audiences(&request),
            "expirationSeconds": issued.expiration_seconds,
            "boundObjectRef": spec.bound_object_ref,
        },
        "status": { "token": issued.token, "expirationTimestamp": expires.whole_secs() },
    }))
}

/// Authorizes a user's request, and issues the token.
pub(crate) async fn issue_to(
    authorizer: &Authorizer,
    caller: &Caller,
    request: &IssueTokenRequest,
) -> Result<IssuedToken, Failure> {
    let account = ObjectKey::new(&request.namespace, &request.service_account);
    authorizer.authorize(
        caller,
        &Attributes::object("create", Kind::ServiceAccount, &account).subresource("token"),
    )?;
    issue(&authorizer.replica.read(false).await?, request)
}

pub(crate) fn issue(state: &State, request: &IssueTokenRequest) -> Result<IssuedToken, Failure> {
    let expiration_seconds = match request.expiration_seconds {
        0 => DEFAULT_SECONDS,
        seconds if seconds >= *SECONDS.start() => seconds.min(*SECONDS.end()),
        seconds => {
            let least = SECONDS.start();
            return Err(Failure::BadRequest(format!(
                "spec.expirationSeconds: {seconds} is too short: ask for {least} or more"
            )));
        }
    };
    let key = ObjectKey::new(&request.namespace, &request.service_account);
    let account = state
        .object(Kind::ServiceAccount, &key)
        .ok_or(Failure::NotFound(Kind::ServiceAccount, key))?;
    let bound = bound_object(state, request)?;
    let audiences = audiences(request);
    let now = now();
    let pod = bound.and_then(Pod::from_object);
    let node = pod.and_then(|pod| state.object(Kind::Node, &ObjectKey::cluster(&pod.spec.node_name)));
    let binding = Binding::new(account.meta(), bound).on_node(node.map(|node| node.meta()));
    let is_for_api = audiences
        .iter()
        .all(|audience| API_AUDIENCES.contains(&audience.as_str()));
    let is_extended = expiration_seconds == ServiceAccount::TOKEN_SECONDS && pod.is_some() && is_for_api;
    let lifetime = if is_extended {
        *SECONDS.end()
    } else {
        expiration_seconds
    };
    let mut claims = binding.claims(
        &audiences,
        now,
        Some(now.plus(Duration::from_secs(lifetime.unsigned_abs()))),
    );
    if is_extended {
        claims[BINDING_CLAIM]["warnafter"] = (now.as_millis() / 1000 + ServiceAccount::TOKEN_SECONDS).into();
    }
    let authorities = Authorities::load(state)?;
    Ok(IssuedToken {
        token: sign(&authorities.active, claims),
        expiration_seconds,
        ca_bundle_pem: authorities.trusted(now)?.to_pem(),
    })
}

fn audiences(request: &IssueTokenRequest) -> Vec<String> {
    if request.audiences.iter().all(String::is_empty) {
        return vec![ISSUER.to_owned()];
    }
    request.audiences.clone()
}

fn bound_object<'a>(state: &'a State, request: &IssueTokenRequest) -> Result<Option<&'a Object>, Failure> {
    if request.bound_kind.is_empty() && request.bound_name.is_empty() {
        return Ok(None);
    }
    let refused = |why: &str| Failure::BadRequest(format!("spec.boundObjectRef: {why}"));
    let kind = Binding::KINDS
        .into_iter()
        .find(|kind| kind.as_str() == request.bound_kind);
    let kind = kind.ok_or_else(|| refused("the kind must be Pod, Secret or Node"))?;
    let namespace = if kind.namespaced() {
        request.namespace.as_str()
    } else {
        ""
    };
    let key = ObjectKey::new(namespace, &request.bound_name);
    let object = state
        .object(kind, &key)
        .filter(|object| request.bound_uid.is_empty() || request.bound_uid == object.meta().uid);
    match &**object.ok_or(Failure::NotFound(kind, key))? {
        Object::Pod(pod) if pod.spec.account_name() != request.service_account => {
            Err(refused("the pod runs with another service account"))
        }
        object => Ok(Some(object)),
    }
}
