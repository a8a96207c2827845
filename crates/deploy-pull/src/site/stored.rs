//! The site's own Secret: its key, its ledger, the cause of its last failure, and the key of the channel on its sticks.

use base64::{Engine, prelude::BASE64_STANDARD};
use serde::de::DeserializeOwned;
use serde_json::json;
use skep_api::{Kind, Secret};
use skep_client::{
    Context, ResourceId, errors, live,
    writes::{create, write_options},
};
use skep_deploy_bundle::SigningKey;
use skep_deploy_pull_plan::{
    PullSpec,
    site::{Ledger, SiteWork, site_secret_name},
};
use skep_proto::Validation;

const KEY: &str = "site.key";
pub(super) const LEDGER: &str = "ledger";
pub(super) const CAUSE: &str = "cause";
pub(super) const RECIPIENT: &str = "recipient";

pub(super) fn key(work: &SiteWork) -> Option<SigningKey> {
    work.stored.get(KEY)?.parse().ok()
}

pub(super) fn json<T: DeserializeOwned>(work: &SiteWork, name: &str) -> Option<T> {
    serde_json::from_str(work.stored.get(name)?).ok()
}

/// Creates the Secret. It never replaces a key, which a channel may have come to expect.
pub(super) async fn create_key(ctx: &Context, spec: &PullSpec) -> anyhow::Result<SigningKey> {
    let key = SigningKey::generate()?;
    let id = id(spec);
    let metadata = json!({"name": id.name, "namespace": id.namespace});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": {KEY: key.private_pem()}});
    create(ctx, secret, write_options(Validation::Strict, false)).await?;
    Ok(key)
}

pub(super) async fn put(ctx: &Context, spec: &PullSpec, name: &str, text: &str) -> anyhow::Result<()> {
    let patch = json!({"data": {name: BASE64_STANDARD.encode(text)}});
    live::merge(ctx, &id(spec), "", patch).await.map(drop)
}

/// Changes the ledger by a compare-and-set, and returns the result of the call of `change` that has counted.
pub(super) async fn edit_ledger<T>(
    ctx: &Context,
    spec: &PullSpec,
    change: impl Fn(&mut Ledger) -> T,
) -> anyhow::Result<T> {
    let mut result = None;
    let id = id(spec);
    let edited = live::edit(ctx, &id, |document| {
        let mut secret = live::typed::<Secret>(document.clone())?;
        let mut ledger = secret
            .text(LEDGER)
            .map_or(Ok(Ledger::default()), |text| serde_json::from_str(&text))?;
        result = Some(change(&mut ledger));
        secret.data.insert(
            LEDGER.to_owned(),
            BASE64_STANDARD.encode(serde_json::to_vec(&ledger)?),
        );
        if let Some(fields) = document.as_object_mut() {
            fields.insert("data".to_owned(), json!(secret.data));
        }
        Ok(())
    });
    edited
        .await
        .map_err(|error| errors::after(format!("the ledger in {id}"), &error))?;
    Ok(result.expect("an edit calls its function"))
}

fn id(spec: &PullSpec) -> ResourceId {
    ResourceId::new(Kind::Secret, &spec.namespace, site_secret_name(&spec.name))
}
