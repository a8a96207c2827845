//! Follows a prefetch to its end, also across the failover of a server.

use std::{collections::BTreeSet, time::Duration};

use skep_image_registry::{Error, Reference, Result};
use skep_proto::NodeImages;
use tokio::time::{Instant, sleep};

use super::{Cluster, POLL_INTERVAL};

/// After a server or node stops answering: the time for an election, and for agents to reconnect.
const GRACE: Duration = Duration::from_secs(15);

impl Cluster {
    /// Prefetches until every node that answers has the images. Fails when a node gives up; a further call resumes.
    pub async fn distribute(
        &self,
        images: &[Reference],
        nodes: &[String],
        mut progress: impl FnMut(&[NodeImages]),
    ) -> Result<Vec<NodeImages>> {
        let mut skipped = absent(&self.survey(images, nodes).await?);
        let mut lost_at: Option<Instant> = None;
        loop {
            let survey = self
                .prefetch(images, nodes)
                .await
                .inspect(|survey| progress(survey));
            match &survey {
                Ok(nodes) if absent(nodes).is_subset(&skipped) => {
                    if is_complete(nodes) {
                        return survey;
                    }
                }
                Ok(_) | Err(Error::Unavailable(_)) => lost_at = lost_at.or(Some(Instant::now())),
                Err(_) => return survey,
            }
            if lost_at.is_none_or(|at| at.elapsed() >= GRACE) {
                let survey = survey?;
                check(&survey)?;
                (skipped, lost_at) = (absent(&survey), None);
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn absent(survey: &[NodeImages]) -> BTreeSet<String> {
    let nodes = survey.iter().filter(|node| !node.unavailable.is_empty());
    nodes.map(|node| node.node.clone()).collect()
}

fn is_complete(survey: &[NodeImages]) -> bool {
    survey
        .iter()
        .flat_map(|node| &node.images)
        .all(|image| image.complete)
}

fn check(survey: &[NodeImages]) -> Result<()> {
    for NodeImages { node, images, .. } in survey {
        if let Some(failed) = images.iter().find(|image| !image.error.is_empty()) {
            return Err(Error::Unavailable(format!("node {node}: {}", failed.error)));
        }
    }
    Ok(())
}
