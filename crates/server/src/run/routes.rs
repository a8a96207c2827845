//! Assigns the gRPC services to the listeners.

use std::sync::Arc;

use skep_grpc::{
    access_server::AccessServer, cluster_server::ClusterServer, dashboard_server::DashboardServer,
    history_server::HistoryServer, image_peer_server::ImagePeerServer, images_server::ImagesServer,
    join_server::JoinServer, members_server::MembersServer, mesh_server::MeshServer,
    metrics_server::MetricsServer, node_server::NodeServer, nodes_server::NodesServer,
    peer_server::PeerServer, pod_security_server::PodSecurityServer, pod_tokens_server::PodTokensServer,
    raft_server::RaftServer, sealing_keys_server::SealingKeysServer, trust_server::TrustServer,
    upgrades_server::UpgradesServer, what_if_server::WhatIfServer,
};
use skep_proto::FILE_DESCRIPTOR_SET;
use tonic::service::Routes;

use crate::{
    authorize::AccessService,
    core::Core,
    dashboard::DashboardService,
    grpc::{
        ClusterService, HistoryService, ImagePeerService, MembersService, MeshService, MetricsService,
        NodeService, NodesService, PeerService, PodSecurityService, RaftService, SealingKeysService,
        UpgradesService, WhatIfService,
    },
    images,
    join::{JoinService, TrustService},
    peers::MESSAGE_BYTES_MAX as PEER_MESSAGE_BYTES_MAX,
};

/// The largest message that is received: above the largest object, so that an oversized object gets a specific error.
const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The same for unauthenticated clients: a token or a few certificates, and a CSR.
const JOIN_MESSAGE_BYTES_MAX: usize = 64 * 1024;

/// The services for clients and agents, the same on every listener.
pub(crate) async fn for_clients(core: &Arc<Core>) -> Routes {
    let cluster =
        ClusterServer::new(ClusterService(core.clone())).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let node = NodeServer::new(NodeService(core.clone())).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let (reporter, health) = tonic_health::server::health_reporter();
    reporter.set_serving::<ClusterServer<ClusterService>>().await;
    reporter.set_serving::<NodeServer<NodeService>>().await;
    let reflection = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        .build_v1()
        .expect("the descriptors are those that were compiled in");
    Routes::new(cluster)
        .add_service(node)
        .add_service(NodesServer::new(NodesService(core.clone())))
        .add_service(HistoryServer::new(HistoryService(core.clone())))
        .add_service(DashboardServer::new(DashboardService(core.clone())))
        .add_service(MeshServer::new(MeshService(core.clone())))
        .add_service(MetricsServer::new(MetricsService(core.clone())))
        .add_service(WhatIfServer::new(WhatIfService(core.clone())))
        .add_service(AccessServer::new(AccessService(core.clone())))
        .add_service(PodTokensServer::new(AccessService(core.clone())))
        .add_service(TrustServer::new(TrustService(core.clone())))
        .add_service(PodSecurityServer::new(PodSecurityService(core.clone())))
        .add_service(UpgradesServer::new(UpgradesService(core.clone())))
        .add_service(SealingKeysServer::new(SealingKeysService::new(core)))
        .add_service(ImagesServer::new(images::hub(core)))
        .add_service(MembersServer::new(MembersService(core.clone())))
        .add_service(health)
        .add_service(reflection)
}

/// Adds the services for other servers and joining machines, unless this is a single server.
pub(crate) fn with_machines(core: &Arc<Core>, for_clients: Routes) -> Routes {
    if core.peers.is_none() {
        return for_clients;
    }
    let raft = RaftServer::new(RaftService(core.clone()))
        .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX);
    for_clients
        .add_service(raft)
        .add_service(ImagePeerServer::new(ImagePeerService(core.clone())))
        .add_service(PeerServer::new(PeerService(core.clone())))
        .add_service(
            JoinServer::new(JoinService(core.clone())).max_decoding_message_size(JOIN_MESSAGE_BYTES_MAX),
        )
}
