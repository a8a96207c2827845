//! Issuers that ask an ACME server: their accounts, and orders.

use std::sync::Arc;

use base64::{
    Engine,
    prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD},
};
use skep_access::is_cluster_key;
use skep_api::{
    AcmeIssuer, AcmeIssuerStatus, Certificate, OPAQUE_SECRET, ObjectKey, ObjectMeta, PrivateKeyAlgorithm,
    PrivateKeyEncoding, Secret, SecretKeySelector,
};
use skep_controllers::certificates::AnyIssuer;
use skep_server_certificates::{
    KEY, PrivateKey,
    acme::{self, Account, Binding, Login, Proofs, Server, Signing},
    entry,
};
use skep_state::{Change, State};
use tonic::Status;

use super::{http01::OnNodes, orders::Orders, record};
use crate::{network::Network, streams::Streams};

/// Uses the issuer's account, or registers one and keeps its key in the secret named.
///
/// # Errors
/// A message with the remedy.
pub(super) async fn enter(
    streams: &Arc<Streams>,
    state: &State,
    issuer: AnyIssuer<'_>,
) -> Result<AcmeIssuerStatus, String> {
    let spec = issuer.spec().acme.as_ref().ok_or("it names no ACME server")?;
    let server = server(spec)?;
    let account = match account_key(state, issuer, spec)? {
        Some(key) => login(state, &server, issuer, spec, &key).await?,
        None => {
            let key =
                PrivateKey::generate(PrivateKeyAlgorithm::ECDSA, 256).map_err(|error| error.to_string())?;
            let key = key.pem(PrivateKeyEncoding::PKCS8);
            let account = login(state, &server, issuer, spec, &key).await?;
            keep(streams, state, issuer, spec, &key).await?;
            account
        }
    };
    Ok(AcmeIssuerStatus {
        uri: account.id().to_owned(),
        last_registered_email: spec.email.clone(),
        ..AcmeIssuerStatus::default()
    })
}

/// Orders a certificate for the names of a Certificate.
///
/// # Errors
/// A message with the remedy.
pub(super) async fn order(
    network: &Arc<Network>,
    orders: &Orders,
    state: &State,
    issuer: AnyIssuer<'_>,
    certificate: &Certificate,
    request: &[u8],
) -> Result<Signing, String> {
    let spec = issuer.spec().acme.as_ref().ok_or("it names no ACME server")?;
    let server = server(spec)?;
    let key = account_key(state, issuer, spec)?;
    let key = key.ok_or_else(|| {
        format!(
            "the account's key is gone: there is no secret {}",
            spec.private_key_secret_ref.name
        )
    })?;
    let secret = |name: &str| {
        let secret = state.get::<Secret>(&issuer.secret(state, name));
        secret.filter(|secret| !is_cluster_key(secret))
    };
    let proofs = Proofs::new(&orders.dns01, spec, certificate, secret).map_err(|error| error.to_string())?;
    let account = login(state, &server, issuer, spec, &key).await?;
    let answers = OnNodes::new(network, &orders.streams);
    // Only a certificate that the server has shown to know.
    let advice = orders.renewals.get(&certificate.metadata.key());
    let replaces = advice
        .filter(|advice| advice.schedule.renew_at.is_some())
        .map(|advice| advice.id);
    let ordered = acme::order(&server, &account, &proofs, request, replaces.as_ref(), &answers).await;
    answers.withdraw().await;
    ordered.map_err(|error| error.to_string())
}

pub(super) fn server(spec: &AcmeIssuer) -> Result<Server, String> {
    let wrong = |error: &dyn std::fmt::Display| format!("spec.acme.caBundle: {error}");
    let roots = BASE64_STANDARD
        .decode(&spec.ca_bundle)
        .map_err(|error| wrong(&error))?;
    let roots = String::from_utf8(roots).map_err(|error| wrong(&error))?;
    Ok(Server {
        directory: spec.server.clone(),
        roots: Some(roots).filter(|roots| !roots.is_empty()),
        skip_tls_verify: spec.skip_tls_verify,
        profile: spec.profile.clone(),
    })
}

async fn login(
    state: &State,
    server: &Server,
    issuer: AnyIssuer<'_>,
    spec: &AcmeIssuer,
    key: &str,
) -> Result<Account, String> {
    let known = issuer.status().acme.clone().unwrap_or_default();
    let login = Login {
        key,
        email: &spec.email,
        is_email_new: known.last_registered_email != spec.email,
        binding: binding(state, issuer, spec),
    };
    acme::login(server, login)
        .await
        .map_err(|error| error.to_string())
}

/// The key of the account in PEM; `None` if there is no secret yet.
fn account_key(state: &State, issuer: AnyIssuer<'_>, spec: &AcmeIssuer) -> Result<Option<String>, String> {
    let reference = &spec.private_key_secret_ref;
    let key = issuer.secret(state, &reference.name);
    let Some(secret) = state.get::<Secret>(&key) else {
        return Ok(None);
    };
    text(secret, &key, entry_name(reference)).map(Some)
}

fn entry_name(reference: &SecretKeySelector) -> &str {
    if reference.key.is_empty() {
        KEY
    } else {
        &reference.key
    }
}

fn text(secret: &Secret, key: &ObjectKey, name: &str) -> Result<String, String> {
    entry(secret, name).map_err(|error| format!("secret {key}: {error}"))
}

async fn keep(
    streams: &Arc<Streams>,
    state: &State,
    issuer: AnyIssuer<'_>,
    spec: &AcmeIssuer,
    account_key: &str,
) -> Result<(), String> {
    let reference = &spec.private_key_secret_ref;
    let key = issuer.secret(state, &reference.name);
    let secret = Secret {
        metadata: ObjectMeta {
            name: key.name,
            namespace: key.namespace,
            ..ObjectMeta::default()
        },
        data: [(
            entry_name(reference).to_owned(),
            BASE64_STANDARD.encode(account_key),
        )]
        .into(),
        r#type: OPAQUE_SECRET.to_owned(),
        ..Secret::default()
    };
    let written = record::write(streams, vec![Change::create(secret)], &[]).await;
    let outcome = written
        .map_err(|failure| Status::from(failure).message().to_owned())?
        .pop();
    match outcome {
        Some(Err(refusal)) => Err(format!("the account's key cannot be kept: {refusal}")),
        Some(Ok(_)) | None => Ok(()),
    }
}

fn binding(state: &State, issuer: AnyIssuer<'_>, spec: &AcmeIssuer) -> Result<Option<Binding>, String> {
    let Some(binding) = &spec.external_account_binding else {
        return Ok(None);
    };
    let reference = &binding.key_secret_ref;
    let key = issuer.secret(state, &reference.name);
    let secret = state.get::<Secret>(&key);
    let secret =
        secret.ok_or_else(|| format!("there is no secret {key}, which externalAccountBinding names"))?;
    let name = if reference.key.is_empty() {
        "secret"
    } else {
        &reference.key
    };
    let text = text(secret, &key, name)?;
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(text.trim().trim_end_matches('='));
    let bytes = bytes.map_err(|_| {
        format!("secret {key}: `{name}` is not in base64url, as the ACME server gives it out")
    })?;
    Ok(Some(Binding {
        key_id: binding.key_id.clone(),
        key: bytes,
    }))
}
