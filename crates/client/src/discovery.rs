//! Asks the server for its kinds. Commands do so only if the built-in kinds do not explain their arguments.

use skep_api::Kind;
use skep_proto::ApiResourcesRequest;

use crate::Context;

/// The kinds that the server serves, built-in ones first.
///
/// # Errors
/// If the server cannot be reached.
pub async fn kinds(ctx: &Context) -> anyhow::Result<Vec<Kind>> {
    let answer = ctx.client().await?.api_resources(ApiResourcesRequest {}).await?;
    let mut kinds: Vec<_> = answer
        .into_inner()
        .resources
        .into_iter()
        .map(Kind::from)
        .collect();
    kinds.sort();
    Ok(kinds)
}
