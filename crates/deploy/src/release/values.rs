//! The values that a site has given for a release, remembered in a Secret beside Helm's records.

use anyhow::Context as _;
use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::json;
use skep_api::Kind;
use skep_client::{
    Context, ResourceId, live, reads,
    writes::{create, delete_if_present, deletion, write_options},
};
use skep_proto::Validation;
use skep_volume_backup::objects::{AUTHOR, OWN_AUTHOR, UNKNOWN_AUTHOR};

use crate::authority::RecordRef;

/// The Secret's only key: a JSON array with the text of each file.
const KEY: &str = "files.json";

/// The Secret of one release.
pub(crate) struct SiteValues(ResourceId);

impl SiteValues {
    pub(crate) fn of(namespace: &str, release: &str) -> Self {
        Self(ResourceId::new(
            Kind::Secret,
            namespace,
            format!("skep.values.{release}"),
        ))
    }

    pub(crate) async fn delete(&self, ctx: &Context) -> anyhow::Result<()> {
        delete_if_present(ctx, deletion(&self.0)).await
    }

    /// Replaces them; without any, the Secret goes. Those from somebody else's record are stored without an author.
    pub(crate) async fn write(
        &self,
        ctx: &Context,
        files: &[String],
        is_foreign: bool,
    ) -> anyhow::Result<()> {
        let Self(id) = self;
        if files.is_empty() {
            return self.delete(ctx).await;
        }
        let data = json!({ KEY: BASE64_STANDARD.encode(json!(files).to_string()) });
        if reads::find(ctx, id).await?.is_some() {
            let author = if is_foreign { UNKNOWN_AUTHOR } else { OWN_AUTHOR };
            let patch = json!({ "metadata": { "annotations": { AUTHOR: author } }, "data": data });
            return live::merge(ctx, id, "", patch).await.map(drop);
        }
        let mut metadata = json!({ "name": id.name, "namespace": id.namespace });
        if is_foreign {
            metadata["annotations"] = json!({ AUTHOR: UNKNOWN_AUTHOR });
        }
        let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "skep.io/values", "data": data });
        create(ctx, secret, write_options(Validation::Strict, false))
            .await
            .map(drop)
    }

    /// The texts of the values files, of which later ones win; and their Secret.
    pub(crate) async fn read(&self, ctx: &Context) -> anyhow::Result<Option<(Vec<String>, RecordRef)>> {
        let Self(id) = self;
        let Some(secret) = reads::find(ctx, id).await? else {
            return Ok(None);
        };
        let bytes = secret["data"][KEY]
            .as_str()
            .and_then(|data| BASE64_STANDARD.decode(data).ok());
        let files = bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let damaged = || {
            format!(
                "{id} in {} is damaged: pass --values or --reset-values to `skep bundle install`",
                id.namespace
            )
        };
        Ok(Some((
            files.with_context(damaged)?,
            RecordRef::of_secret(&secret),
        )))
    }
}
