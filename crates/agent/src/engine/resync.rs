//! The regular lists of the engine, which inspect only the containers that have changed.

use std::collections::BTreeMap;

use skep_agent_node::{NodeIdentity, spec::node_labels};
use skep_agent_runtime::{Container, ContainerId, Runtime, RuntimeError};

/// The containers of the last list that have had no event since. Valid only while one stream of events lasts.
#[derive(Default)]
pub(super) struct LastList(BTreeMap<ContainerId, Container>);

impl LastList {
    /// Notes an event of a container.
    pub(super) fn invalidate(&mut self, id: &str) {
        self.0.remove(id);
    }

    /// All containers of this node, including those created under a former node name.
    pub(super) async fn refresh(
        &mut self,
        identity: &NodeIdentity,
        runtime: &dyn Runtime,
    ) -> Result<Vec<Container>, RuntimeError> {
        let known = std::mem::take(&mut self.0);
        let mut all = Vec::new();
        for name in identity.names() {
            let labels = node_labels(identity.cluster(), &name);
            let listed = runtime.containers_again(&labels, &known).await?;
            // The stream has no events for a former name.
            if labels == identity.labels() {
                self.0
                    .extend(listed.iter().map(|one| (one.id.clone(), one.clone())));
            }
            all.extend(listed);
        }
        Ok(all)
    }
}
