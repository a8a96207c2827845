//! A start without a server: what was to run when the agent ended goes on.

use std::collections::BTreeMap;

use skep_agent_node::link::ServerResponse;

use super::{Manager, Source};

impl Manager {
    /// Falls back to the checkpoint if no server has sent the assignments in time.
    pub(super) async fn restore(&mut self) {
        let Some(saved) = self.saved.take() else { return };
        if self.handles.link.answer() == ServerResponse::Refused {
            tracing::warn!("a server has refused this node: the pods that it ran before are not started");
            return;
        }
        let Some(owner) = saved.owner else { return };
        let ours = &self.handles.config.node_name;
        if owner.node_name != *ours {
            tracing::warn!(
                theirs = owner.node_name,
                "ignoring the checkpoint of another node"
            );
            return;
        }
        if let Err(ours) = self
            .handles
            .identity
            .join_cluster(&owner.cluster_id, &self.handles.checkpoint)
        {
            tracing::warn!(ours, "ignoring the checkpoint of another cluster");
            return;
        }
        self.handles.network.remember(saved.facts, saved.settings).await;
        let pods = self.take_objects(saved.objects, &mut BTreeMap::new()).await;
        tracing::info!(
            pods = pods.len(),
            "no server is reachable: starting pods from the checkpoint"
        );
        self.handles.hotplug.follow_objects().await;
        self.set_up_network_for(&pods).await;
        let before = std::mem::replace(&mut self.source, Source::Checkpoint);
        for pod in &pods {
            self.upsert(pod, true);
        }
        self.adopt(before);
        self.record_pods();
    }
}
