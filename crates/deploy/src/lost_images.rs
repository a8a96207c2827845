//! Images that the cluster lists, and that no node has: a restored site has the names without their content.

use std::time::Duration;

use skep_client::Context;
use skep_image_transfer::Cluster;

/// A node that does not answer must not hold up a pull or a restore.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(30);

/// True if pods use an image that was pushed to the cluster, and no connected node has it. False if that cannot be told.
pub async fn has_lost_images(ctx: &Context) -> bool {
    let survey = async {
        let cluster = Cluster::new(ctx.connection().await?);
        let used = cluster
            .list()
            .await?
            .into_iter()
            .filter(|entry| entry.in_use && entry.pulled_by.is_empty());
        let missing = cluster.missing(used.filter_map(|entry| entry.reference.parse().ok()).collect());
        anyhow::Ok(!missing.await?.is_empty())
    };
    matches!(tokio::time::timeout(SURVEY_TIMEOUT, survey).await, Ok(Ok(true)))
}
