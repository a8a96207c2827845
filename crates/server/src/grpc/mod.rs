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

pub(crate) use self::cluster::ClusterService;
pub(crate) use self::history::HistoryService;
pub(crate) use self::history::changes;
pub(crate) use self::image_peer::ImagePeerService;
pub(crate) use self::members::MembersService;
pub(crate) use self::mesh::MeshService;
pub(crate) use self::metrics::MetricsService;
pub(crate) use self::metrics::read_usage;
pub(crate) use self::node::NodeService;
pub(crate) use self::nodes::NodesService;
pub(crate) use self::peer::PeerService;
pub(crate) use self::pod_connections::Chunks;
pub(crate) use self::pod_connections::Tunneled;
pub(crate) use self::pod_connections::connection;
pub(crate) use self::pod_security::PodSecurityService;
pub(crate) use self::raft::RaftService;
pub(crate) use self::sealing_keys::SealingKeysService;
pub(crate) use self::upgrades::UpgradesService;
pub(crate) use self::what_if::WhatIfService;

use tonic::{Response, Status};

use crate::failure::Failure;

type Answer<T> = Result<Response<T>, Status>;

fn answer<T>(result: Result<T, Failure>) -> Answer<T> {
    result.map(Response::new).map_err(Status::from)
}
