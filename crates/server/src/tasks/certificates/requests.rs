//! Answers cert-manager's requests to the cluster's own issuer, whose key cert-manager may not read.
//!
//! Anybody in a namespace can write a request. So skep signs the spec of the Certificate, which has passed admission, with the
//! key that cert-manager has made for it.

use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use skep_api::{Certificate, CustomObject, Object, ObjectKey, Secret};
use skep_controllers::{certificates::AnyIssuer, status_change};
use skep_server_certificates::{Issued, KEY, PrivateKey, entry};
use skep_state::State;

use super::{issuer::authority, record};
use crate::{clock::now, failure::Failure, streams::Streams};

pub(super) const KIND: &str = "CertificateRequest";
const KEY_SECRET: &str = "cert-manager.io/private-key-secret-name";

pub(super) async fn sign(
    streams: &Arc<Streams>,
    state: &State,
    certificate: &Certificate,
) -> Result<(), Failure> {
    let Some(issuer) = AnyIssuer::of(state, certificate).filter(|issuer| issuer.has_own_ca()) else {
        return Ok(());
    };
    let mut owned = state.owned_by(&certificate.metadata.uid);
    let open = owned.find_map(|object| match &**object {
        Object::Custom(request) if is_open(request, certificate) => Some(request),
        _ => None,
    });
    let Some(request) = open else { return Ok(()) };
    let Some(key) = key_of(state, request) else {
        return Ok(());
    };
    let issued = match certificate
        .spec
        .unimplemented()
        .into_iter()
        .find(|one| one.is_blocking)
    {
        Some(one) => Err(format!(
            "the issuer of skep does not implement {}: name another issuer",
            one.field
        )),
        None => authority(state, issuer).and_then(|ca| {
            ca.sign(&certificate.spec, &key, now())
                .map_err(|error| error.to_string())
        }),
    };
    let change = status_change(answered(request, issued.as_ref().map_err(String::as_str)));
    record::write(streams, vec![change], &[])
        .await?
        .pop()
        .transpose()?;
    Ok(())
}

fn conditions(request: &CustomObject) -> impl Iterator<Item = &Value> {
    request
        .field("status.conditions")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
}

fn is_open(request: &CustomObject, certificate: &Certificate) -> bool {
    request.kind.as_str() == KIND
        && request.metadata.namespace == certificate.metadata.namespace
        && request.text("spec.issuerRef.name") == certificate.spec.issuer_ref.name
        && conditions(request).any(|one| one["type"] == "Approved" && one["status"] == "True")
        && !conditions(request).any(|one| one["type"] == "Ready" && one["reason"] != "Pending")
}

fn key_of(state: &State, request: &CustomObject) -> Option<PrivateKey> {
    let meta = &request.metadata;
    let secret = state.get::<Secret>(&ObjectKey::new(
        &meta.namespace,
        meta.annotations.get(KEY_SECRET)?,
    ))?;
    PrivateKey::from_pem(&entry(secret, KEY).ok()?).ok()
}

fn answered(request: &CustomObject, issued: Result<&Issued, &str>) -> CustomObject {
    let time = now().whole_secs();
    let (mut status, holds, reason, message) = match issued {
        Ok(Issued { chain, ca }) => {
            let pems = json!({"certificate": STANDARD.encode(chain), "ca": STANDARD.encode(ca.as_deref().unwrap_or_default())});
            (pems, "True", "Issued", "skep has signed it")
        }
        Err(why) => (json!({ "failureTime": time }), "False", "Failed", why),
    };
    let ready = json!({"type": "Ready", "status": holds, "reason": reason, "message": message, "lastTransitionTime": time});
    let others = conditions(request).filter(|one| one["type"] != "Ready").cloned();
    status["conditions"] = others.chain([ready]).collect();
    let mut answered = request.clone();
    answered.fields.insert("status".to_owned(), status);
    answered
}
