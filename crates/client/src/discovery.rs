//! Asks the server for its kinds. Commands do so only if the built-in kinds do not explain their arguments.

use skep_api::Kind;
use skep_proto::ApiResourcesRequest;

use crate::Context;

/// The kinds that the server serves, built-in ones first.
///
/// # Errors
/// If the server cannot be reached.
pub async fn kinds(ctx: &Context) -> anyhow::Result<Vec<Kind>> {
    let mut kinds = kinds_by_precedence(ctx).await?;
    kinds.sort();
    Ok(kinds)
}

/// The kinds that the server serves. A name without a group means the first kind that has it.
///
/// # Errors
/// If the server cannot be reached.
pub async fn kinds_by_precedence(ctx: &Context) -> anyhow::Result<Vec<Kind>> {
    let answer = ctx
        .client()
        .await?
        .api_resources(ApiResourcesRequest {})
        .await?
        .into_inner();
    let mut kinds = Vec::from_iter(answer.resources.into_iter().map(Kind::from));
    kinds.sort_by_key(|kind| (kind.yields_name(), *kind));
    kinds.extend(answer.namesakes.into_iter().map(Kind::from));
    Ok(kinds)
}
