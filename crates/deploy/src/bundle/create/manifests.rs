//! Validates a bundle's manifests without a cluster: a mistake should show before the bundle travels.

use anyhow::{anyhow, bail, ensure};
use serde_json::Value;
use skep_api::{
    Kind, Object,
    admit::{self, Validation},
};
use skep_client::{
    Context, Header,
    documents::{check_names, explain_foreign},
};
use skep_deploy_render::{object_name, refuse_bare_ciphertext};

pub(super) fn warn_of_secrets(objects: &[Value], ctx: &Context) {
    for secret in objects
        .iter()
        .filter(|object| Header::of(object).kind() == "Secret")
    {
        ctx.warn(format_args!(
            "whoever has the bundle can read {}",
            object_name(secret)
        ));
    }
}

/// Validates a document of the file `origin`. If the context names a namespace, a document without one gets it.
///
/// # Errors
/// If its kind is unknown, or it is invalid or encrypted.
pub fn check_manifest(origin: &str, mut document: Value, ctx: &Context) -> anyhow::Result<Value> {
    skep_api::autoscaler_v1::upgrade(&mut document);
    let kind = kind_of(origin, &document)?;
    check_names(origin, kind, &document)?;
    ensure!(
        document["metadata"]["name"].is_string(),
        "{origin}: a {kind} lacks metadata.name"
    );
    refuse_bare_ciphertext(&format!("{origin}: {}", object_name(&document)), &document)?;
    let mut placed = document.clone();
    if kind.namespaced() && placed["metadata"]["namespace"].is_null() {
        placed["metadata"]["namespace"] = ctx.namespace().into();
    }
    if !kind.is_custom()
        && let Err(errors) = admit::decode(placed.clone(), Validation::Strict)
    {
        let errors: String = errors.iter().map(|error| format!("\n* {error}")).collect();
        bail!("{origin}: {} is invalid:{errors}", object_name(&document));
    }
    Ok(if ctx.namespace_is_given() {
        placed
    } else {
        document
    })
}

/// Any custom kind passes: only the cluster knows its definitions.
fn kind_of(origin: &str, document: &Value) -> anyhow::Result<Kind> {
    let text = |field: &str| document[field].as_str().unwrap_or_default();
    let custom = Kind::provisional(text("apiVersion"), text("kind"), true)
        .filter(|_| document["metadata"].is_object());
    custom
        .map_or_else(|| Object::kind_of(document), Ok)
        .map_err(|error| explain_foreign(origin, document).unwrap_or_else(|| anyhow!("{origin}: {error}")))
}
