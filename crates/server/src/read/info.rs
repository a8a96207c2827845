//! The service `skep.v1.Cluster`'s `Info`: version, leader, revision and sizes.

use skep_api::format;
use skep_proto::InfoResponse;

use crate::membership::Membership;

/// Information about the server and its cluster.
pub(crate) fn info(membership: &Membership) -> InfoResponse {
    let state = membership.replica.state();
    InfoResponse {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster_id: membership.replica.store.cluster_id().to_owned(),
        server_id: membership.replica.store.server_id(),
        leader_id: membership.replica.store.leader().map_or(0, |leader| leader.id),
        revision: state.revision(),
        objects: state.len() as u64,
        uptime_seconds: membership.started.elapsed().as_secs(),
        addresses: membership.addresses.clone(),
        format: state.format(),
        oldest_format: format::OLDEST,
        newest_format: format::NEWEST,
        witness: membership.is_witness,
        settings: membership.settings.0.clone().into_iter().collect(),
        certified_api_address: Some(membership.certified_api_address().unwrap_or_default()),
    }
}
