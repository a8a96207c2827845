//! Finds the images of the catalog whose content no connected node has.

use skep_image_registry::{Reference, Result};

use super::Cluster;

/// Nodes are asked in batches, each for the images that the former lack, so that an answer stays small in a large cluster.
const NODES_PER_SURVEY: usize = 16;

impl Cluster {
    /// Those of the images that no node which answers has completely, for its platform.
    pub async fn missing(&self, mut images: Vec<Reference>) -> Result<Vec<Reference>> {
        if images.is_empty() {
            return Ok(images);
        }
        let nodes = self.survey(&[], &[]).await?.into_iter();
        let answering = nodes.filter(|node| node.unavailable.is_empty());
        for batch in Vec::from_iter(answering.map(|node| node.node)).chunks(NODES_PER_SURVEY) {
            let survey = self.survey(&images, batch).await?;
            let is_held = |index: usize| {
                let mut copies = survey.iter().filter_map(|node| node.images.get(index));
                copies.any(|copy| copy.complete)
            };
            let indexed = images.into_iter().enumerate();
            images = Vec::from_iter(indexed.filter_map(|(index, image)| (!is_held(index)).then_some(image)));
            if images.is_empty() {
                break;
            }
        }
        Ok(images)
    }
}
