//! The gRPC services. They authorize a call, translate it, and delegate it.

mod access;
mod cluster;
mod exec;
mod health;
mod history;
mod image_peer;
mod join;
mod members;
mod mesh;
mod metrics;
mod node;
mod nodes;
mod notifications;
mod peer;
mod plans;
mod pod_connections;
mod pod_security;
mod raft;
mod reflection;
mod sealing_keys;
mod sent;
mod trust;
mod upgrades;
mod what_if;
mod writes;

use tonic::{Response, Status};

pub(crate) use self::{
    access::AccessService,
    cluster::ClusterService,
    health::HealthService,
    history::{HistoryService, changes},
    image_peer::ImagePeerService,
    join::JoinService,
    members::MembersService,
    mesh::MeshService,
    metrics::{MetricsService, read_usage},
    node::NodeService,
    nodes::NodesService,
    notifications::NotificationsService,
    peer::PeerService,
    pod_connections::{Chunks, Tunneled, connection},
    pod_security::PodSecurityService,
    raft::RaftService,
    reflection::with_reflection,
    sealing_keys::SealingKeysService,
    trust::TrustService,
    upgrades::UpgradesService,
    what_if::WhatIfService,
};
use crate::failure::Failure;

/// The largest message that is received: above the largest object, so that an oversized object gets a specific error.
pub(crate) const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;

type RpcResult<T> = Result<Response<T>, Status>;

fn answer<T>(result: Result<T, Failure>) -> RpcResult<T> {
    result.map(Response::new).map_err(Status::from)
}
