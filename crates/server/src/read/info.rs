//! The service `skep.v1.Cluster`'s `Info`: version, leader, revision and sizes.

use skep_api::format;
use skep_proto::InfoResponse;

use crate::core::Core;

/// Information about the server and its cluster.
pub(crate) fn info(core: &Core) -> InfoResponse {
    let state = core.state();
    InfoResponse {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster_id: core.store.cluster_id().to_owned(),
        server_id: core.store.server_id(),
        leader_id: core.store.leader().map_or(0, |leader| leader.id),
        revision: state.revision(),
        objects: state.len() as u64,
        uptime_seconds: core.started.elapsed().as_secs(),
        addresses: core.addresses.clone(),
        format: state.format(),
        oldest_format: format::OLDEST,
        newest_format: format::NEWEST,
    }
}
