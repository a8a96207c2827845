//! Asks nodes which images the tags of a stack mean, and has them pull. The client needs no engine for that.

use std::{collections::BTreeSet, sync::Arc};

use anyhow::Context as _;
use futures::future::join_all;
use skep_api::{Pod, Secret, stack::ImagePin};
use skep_client::{errors, stream};
use skep_image_registry::{Reference, pull_credentials};
use skep_proto::{ImageLookup, ImageQuery, RegistryLogin, exec_input::Input};

use super::{Services, local_node::visible_nodes, status::Service};

/// The most nodes that are searched for an image at once.
const SEARCH_BATCH: usize = 16;

pub(super) struct Tags<'a> {
    pub deployed: &'a Services<'a>,
    /// The node on the client's machine.
    pub local_node: Option<String>,
    /// Pull secrets that may not exist in the cluster yet.
    pub secrets: Vec<Arc<Secret>>,
}

impl Tags<'_> {
    /// The meanings of a tag on the nodes that count for it. Fails only if none of them answers.
    pub(super) async fn look_up(&self, image: &str, lookup: ImageLookup) -> anyhow::Result<Vec<ImagePin>> {
        let nodes = self.nodes(image);
        let mut answers = join_all(nodes.iter().map(|node| self.query(image, lookup, node))).await;
        if answers.iter().any(Result::is_ok) {
            answers.retain(Result::is_ok);
        }
        answers.into_iter().filter_map(Result::transpose).collect()
    }

    /// True if a node that the user can see has the image, or if one that runs these services can pull it.
    pub(super) async fn is_available_elsewhere(&self, image: &str, services: &[&Service]) -> bool {
        let pods = services.iter().flat_map(|service| &service.pods);
        let hosts =
            BTreeSet::from_iter(pods.filter_map(|pod| Some(pod.get::<Pod>()?.spec.node_name.clone())));
        let visible = visible_nodes(self.deployed.ctx).await.unwrap_or_default();
        let mut nodes = hosts.clone();
        nodes.extend(visible.into_iter().map(|node| node.metadata.name));
        self.any_finds(image, ImageLookup::Present, nodes).await
            || self.any_finds(image, ImageLookup::Pull, hosts).await
    }

    async fn any_finds(&self, image: &str, lookup: ImageLookup, nodes: BTreeSet<String>) -> bool {
        for batch in Vec::from_iter(nodes).chunks(SEARCH_BATCH) {
            let answers = join_all(batch.iter().map(|node| self.query(image, lookup, node))).await;
            if answers.iter().any(|answer| matches!(answer, Ok(Some(_)))) {
                return true;
            }
        }
        false
    }

    /// If the node is not ready, or its name is empty, the server chooses one.
    pub(super) async fn query(
        &self,
        image: &str,
        lookup: ImageLookup,
        node: &str,
    ) -> anyhow::Result<Option<ImagePin>> {
        let templates = self
            .deployed
            .all
            .iter()
            .filter_map(|service| service.workload.template());
        let secrets = templates.flat_map(|template| &template.spec.image_pull_secrets);
        let mut pull_secrets = Vec::from_iter(secrets.map(|secret| secret.name.clone()));
        pull_secrets.dedup();
        let pulled = image
            .parse::<Reference>()
            .ok()
            .filter(|_| lookup == ImageLookup::Pull);
        let users = pulled
            .iter()
            .flat_map(|image| pull_credentials(&self.secrets, image));
        let query = ImageQuery {
            namespace: self.deployed.stack.to_owned(),
            image: image.to_owned(),
            lookup: lookup.into(),
            nodes: vec![node.to_owned()],
            pull_secrets,
            logins: users
                .map(|user| RegistryLogin {
                    username: user.username,
                    password: user.password,
                })
                .collect(),
        };
        let answer = stream::output(self.deployed.ctx, Input::Image(query)).await;
        // As text: the callers' contexts would not be shown before a status.
        let answer = answer.map_err(|error| anyhow::Error::msg(errors::one_line(&error)))?;
        serde_json::from_slice(&answer).context("the node's answer is malformed")
    }

    /// The nodes on which the tag was pinned, or else runs; and the client's.
    fn nodes(&self, image: &str) -> Vec<String> {
        let users = self
            .deployed
            .all
            .iter()
            .filter(|service| service.image() == image);
        let mut nodes = Vec::new();
        for node in users.filter_map(node_of).chain(self.local_node.clone()) {
            if !nodes.contains(&node) {
                nodes.push(node);
            }
        }
        if nodes.is_empty() {
            nodes.push(String::new());
        }
        nodes
    }
}

fn node_of(service: &Service) -> Option<String> {
    let pods = service.pods.iter().filter_map(|pod| pod.get::<Pod>());
    let pinned = service.pin().map(|pin| pin.node);
    pinned
        .into_iter()
        .chain(pods.map(|pod| pod.spec.node_name.clone()))
        .find(|node| !node.is_empty())
}

/// The meaning to which a deployment moves a pin. Another node than the pin's may have missed pulls, so there only a younger
/// image counts.
pub(super) fn successor<'a>(pin: &ImagePin, meanings: &'a [ImagePin]) -> Option<&'a ImagePin> {
    meanings.iter().find(|new| {
        // A first push also ends the differences between nodes.
        let is_pushed = new.node.is_empty() && pin.digest.is_empty();
        (is_pushed || !new.is_same_image(pin))
            && (new.node.is_empty() || new.node == pin.node || new.created_millis > pin.created_millis)
    })
}

/// The ids of the images that a service's containers were started with.
pub(super) fn running_ids(service: &Service) -> impl Iterator<Item = &str> {
    let statuses = service
        .replica_pods()
        .into_iter()
        .filter_map(|pod| service.status_in(pod));
    statuses
        .map(|status| status.image_id.as_str())
        .filter(|id| !id.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pin(id: &str, digest: &str, node: &str, created_millis: i64) -> ImagePin {
        ImagePin {
            image: "db".to_owned(),
            id: id.to_owned(),
            digest: digest.to_owned(),
            node: node.to_owned(),
            created_millis,
        }
    }

    #[test]
    fn a_node_that_has_missed_a_pull_causes_no_downgrade() {
        let moves = |new| successor(&pin("2", "d2", "a", 20), &[new]).is_some();
        assert!(!moves(pin("1", "d1", "b", 10)));
        assert!(moves(pin("3", "d3", "b", 30)));
        assert!(moves(pin("1", "d1", "a", 10)), "somebody has moved the tag back");
        assert!(moves(pin("", "d1", "", 0)), "somebody has pushed it");
        assert!(
            !moves(pin("arm", "d2", "b", 21)),
            "another platform of the same index"
        );
    }
}
