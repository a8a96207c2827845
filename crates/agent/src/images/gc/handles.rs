//! The handles shared by the collectors of images and blobs.

use std::sync::Arc;

use skep_agent_node::{NodeHealth, config::AgentConfig};
use skep_agent_runtime::Runtime;

use crate::{devices::Devices, images::Images};

/// The handles used by the image collector.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) images: Arc<Images>,
    pub(crate) exchange: skep_image_transfer::Node,
    pub(crate) devices: Arc<Devices>,
}
