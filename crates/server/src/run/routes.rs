//! Assigns the gRPC services to the listeners.

use std::sync::Arc;

use skep_grpc::{
    access_server::AccessServer, cluster_server::ClusterServer, dashboard_server::DashboardServer,
    history_server::HistoryServer, image_peer_server::ImagePeerServer, images_server::ImagesServer,
    join_server::JoinServer, members_server::MembersServer, mesh_server::MeshServer,
    metrics_server::MetricsServer, node_server::NodeServer, nodes_server::NodesServer,
    notifications_server::NotificationsServer, peer_server::PeerServer,
    pod_security_server::PodSecurityServer, pod_tokens_server::PodTokensServer, raft_server::RaftServer,
    sealing_keys_server::SealingKeysServer, trust_server::TrustServer, upgrades_server::UpgradesServer,
    what_if_server::WhatIfServer,
};
use tonic::{codec::CompressionEncoding::Gzip, service::Routes};
use tonic_health::pb::health_server::HealthServer;

use super::handles::Handles;
use crate::{
    ServerConfig,
    dashboard::{Dashboard, DashboardService},
    grpc::{
        AccessService, HealthService, ImagePeerService, JoinService, MESSAGE_BYTES_MAX, MembersService,
        MeshService, NodeService, NodesService, NotificationsService, PeerService, PodSecurityService,
        RaftService, SealingKeysService, TrustService, UpgradesService, WhatIfService, with_reflection,
    },
    images,
    peers::MESSAGE_BYTES_MAX as PEER_MESSAGE_BYTES_MAX,
};

/// The largest message of unauthenticated clients: a token or a few certificates, and a CSR.
const JOIN_MESSAGE_BYTES_MAX: usize = 64 * 1024;

/// The services for clients and agents, the same on every listener.
pub(crate) fn for_clients(handles: &Handles, config: &ServerConfig, dashboard: &Arc<Dashboard>) -> Routes {
    let cluster = ClusterServer::new(handles.cluster_service())
        .accept_compressed(Gzip)
        .max_decoding_message_size(MESSAGE_BYTES_MAX);
    let node = NodeServer::new(NodeService {
        sessions: handles.sessions.clone(),
        streams: handles.streams.clone(),
        tunneled: handles.tunneled.clone(),
        telemetry: handles.monitor.telemetry.clone(),
    })
    .max_decoding_message_size(MESSAGE_BYTES_MAX);
    let members = MembersService {
        membership: handles.membership.clone(),
        open: config.open.clone(),
        direct_routes: config.network.direct_routes,
    };
    with_reflection(Routes::new(cluster))
        .add_service(node)
        .add_service(NodesServer::new(NodesService(handles.agents.clone())))
        .add_service(HistoryServer::new(handles.history_service()))
        .add_service(DashboardServer::new(DashboardService(dashboard.clone())))
        .add_service(MeshServer::new(MeshService {
            authorizer: handles.authorizer.clone(),
            usage: handles.usage.clone(),
        }))
        .add_service(MetricsServer::new(handles.metrics_service()).accept_compressed(Gzip))
        .add_service(NotificationsServer::new(NotificationsService(
            handles.monitor.judge.clone(),
        )))
        .add_service(WhatIfServer::new(WhatIfService {
            replica: handles.replica.clone(),
            authorizer: handles.authorizer.clone(),
            predicting: Arc::default(),
        }))
        .add_service(
            AccessServer::new(AccessService(handles.authorizer.clone(), handles.writer.clone()))
                .accept_compressed(Gzip),
        )
        .add_service(PodTokensServer::new(AccessService(
            handles.authorizer.clone(),
            handles.writer.clone(),
        )))
        .add_service(TrustServer::new(TrustService(handles.membership.clone())))
        .add_service(PodSecurityServer::new(PodSecurityService(
            handles.authorizer.clone(),
        )))
        .add_service(UpgradesServer::new(UpgradesService(handles.upgrader.clone())))
        .add_service(SealingKeysServer::new(SealingKeysService::new(&handles.replica)))
        .add_service(ImagesServer::new(images::hub(&handles.images)))
        .add_service(MembersServer::new(members))
        .add_service(HealthServer::new(HealthService(handles.reader.clone())).accept_compressed(Gzip))
}

/// Adds the services for other servers and joining machines, unless this is a single server.
pub(crate) fn with_machines(handles: &Handles, for_clients: Routes) -> Routes {
    if handles.membership.peers.is_none() {
        return for_clients;
    }
    let raft = RaftServer::new(RaftService(handles.replica.clone()))
        .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
        .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX);
    for_clients
        .add_service(raft)
        .add_service(ImagePeerServer::new(ImagePeerService(handles.images.clone())))
        .add_service(PeerServer::new(PeerService {
            replica: handles.replica.clone(),
            membership: handles.membership.clone(),
            agents: handles.agents.clone(),
            streams: handles.streams.clone(),
            usage: handles.usage.clone(),
            network: handles.network.clone(),
        }))
        .add_service(
            JoinServer::new(JoinService(handles.membership.clone()))
                .max_decoding_message_size(JOIN_MESSAGE_BYTES_MAX),
        )
}
