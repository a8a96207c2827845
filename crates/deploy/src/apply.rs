//! Applies single documents.

use skep_api::convert::struct_from_value;
use skep_client::{
    Context,
    documents::Document,
    errors,
    writes::{Written, write_options},
};
use skep_proto::{ApplyRequest, Validation, WriteResult};

/// Adds `created`, `configured` or `unchanged`.
pub fn with_word(written: Written) -> (Written, &'static str) {
    let word = match written.result {
        WriteResult::Created => "created",
        WriteResult::Configured => "configured",
        WriteResult::Unchanged => "unchanged",
        WriteResult::Unspecified => "applied",
    };
    (written, word)
}

/// Applies one document with strict validation and the default field manager.
pub async fn apply_strictly(ctx: &Context, document: &Document, dry_run: bool) -> anyhow::Result<Written> {
    let request = ApplyRequest {
        object: struct_from_value(document.value.clone()),
        options: Some(write_options(Validation::Strict, dry_run)),
        ..ApplyRequest::default()
    };
    send(ctx, document, request).await
}

/// Sends a request to apply a document; an error names the document's file.
pub async fn send(ctx: &Context, document: &Document, request: ApplyRequest) -> anyhow::Result<Written> {
    let response = ctx.client().await?.apply(request).await;
    let response = response.map_err(|status| errors::about(&document.origin, status))?;
    Ok(Written::from_response(ctx, response.into_inner()))
}
