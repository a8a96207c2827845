//! The gRPC services that span several parts of the server. They authorize a call, translate it, and delegate it.

mod cluster;
mod history;
mod image_peer;
mod members;
mod mesh;
mod metrics;
mod node;
mod nodes;
mod peer;
mod pod_connections;
mod pod_security;
mod raft;
mod sealing_keys;
mod upgrades;
mod what_if;

use tonic::{Response, Status};

pub(crate) use self::{
    cluster::ClusterService,
    history::{HistoryService, changes},
    image_peer::ImagePeerService,
    members::MembersService,
    mesh::MeshService,
    metrics::{MetricsService, read_usage},
    node::NodeService,
    nodes::NodesService,
    peer::PeerService,
    pod_connections::{Chunks, Tunneled, connection},
    pod_security::PodSecurityService,
    raft::RaftService,
    sealing_keys::SealingKeysService,
    upgrades::UpgradesService,
    what_if::WhatIfService,
};
use crate::failure::Failure;

type Answer<T> = Result<Response<T>, Status>;

fn answer<T>(result: Result<T, Failure>) -> Answer<T> {
    result.map(Response::new).map_err(Status::from)
}
