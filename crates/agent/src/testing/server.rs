//! A test server with scripted sessions: tests send assignments and read the agent's reports.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::{StreamExt, stream::BoxStream};
use skep_api::{Object, Pod, PodStatus, Struct, convert};
use skep_grpc::{
    join_server::JoinServer,
    node_server::{Node, NodeServer},
    pod_tokens_server::{PodTokens, PodTokensServer},
};
use skep_pki::Identity;
use skep_proto::{
    AgentMessage, ApiChunk, Assignments, ErrorDetail, EventReport, IssuedToken, NetworkFacts,
    NetworkSettings, OpenTunnel, PodReport, PodTokenRequest, Removal, ServerMessage, TunnelDown, TunnelUp,
    Welcome, agent_message::Message as Up, server_message::Message as Down,
};
use skep_sys::Locked;
use tokio::{
    net::{TcpListener, UnixListener},
    sync::{mpsc, watch},
    task::JoinHandle,
};
use tokio_stream::wrappers::{ReceiverStream, UnixListenerStream};
use tonic::{Request, Response, Status, Streaming, service::Routes};

use super::FakeCluster;

/// Timeout for every condition.
pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(20);

/// The default cluster id.
const CLUSTER: &str = "test-cluster";

/// The agent's reports so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Reports {
    pub(crate) sessions: u32,
    /// Number of refused sessions.
    pub(crate) refused: u32,
    /// The identity in the last session's certificate.
    pub(crate) identity: Option<Identity>,
    pub(crate) node: Option<skep_api::Node>,
    pub(crate) pods: BTreeMap<String, PodReport>,
    pub(crate) events: Vec<EventReport>,
    pub(crate) pod_messages: u32,
    pub(crate) heartbeats: u32,
    /// The revision of the node's rules.
    pub(crate) network_applied: u64,
    pub(crate) token_requests: u32,
}

/// A server on a Unix socket, or on a TCP port with TLS. Dropping it closes its connections.
pub(crate) struct FakeServer {
    /// `host:port`; empty for a Unix socket.
    pub(crate) address: String,
    service: FakeService,
    task: JoinHandle<()>,
}

/// Both ends of a tunnel.
type Ends = (Streaming<TunnelUp>, mpsc::Sender<Result<TunnelDown, Status>>);

type Replies = mpsc::Sender<Result<ServerMessage, Status>>;

#[derive(Clone)]
struct FakeService {
    down: Arc<Mutex<Option<Replies>>>,
    reports: watch::Sender<Reports>,
    tunnels: mpsc::Sender<Ends>,
    opened: Arc<tokio::sync::Mutex<mpsc::Receiver<Ends>>>,
    cluster_id: String,
    /// The error that agents get instead of a welcome.
    refusal: Arc<Mutex<Option<Status>>>,
    /// Set for sessions with certificates.
    cluster: Option<Arc<FakeCluster>>,
}

impl FakeServer {
    /// A server on this socket.
    pub(crate) fn listen(socket: &Path) -> Self {
        Self::listen_as(socket, CLUSTER)
    }

    /// A server on this socket, with this cluster id.
    pub(crate) fn listen_as(socket: &Path, cluster_id: &str) -> Self {
        let listener = UnixListener::bind(socket).unwrap();
        let service = FakeService {
            cluster_id: cluster_id.to_owned(),
            ..FakeService::new(None)
        };
        let nodes = NodeServer::new(service.clone());
        let tokens = PodTokensServer::new(service.clone());
        let task = tokio::spawn(async move {
            let incoming = UnixListenerStream::new(listener);
            tonic::transport::Server::builder()
                .add_service(nodes)
                .add_service(tokens)
                .serve_with_incoming(incoming)
                .await
                .unwrap();
        });
        Self {
            address: String::new(),
            service,
            task,
        }
    }

    /// A server of the cluster, on a free port.
    pub(crate) async fn listen_tls(cluster: &Arc<FakeCluster>) -> Self {
        Self::listen_tls_at(cluster, "127.0.0.1:0").await
    }

    /// A server of the cluster, at the address of a stopped one.
    pub(crate) async fn listen_tls_at(cluster: &Arc<FakeCluster>, address: &str) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let service = FakeService::new(Some(Arc::clone(cluster)));
        let routes = Routes::new(NodeServer::new(service.clone()))
            .add_service(JoinServer::from_arc(Arc::clone(cluster)));
        let task = tokio::spawn(super::cluster::serve(listener, cluster.server_tls(), routes));
        Self {
            address,
            service,
            task,
        }
    }

    /// Refuses sessions with this error from now on.
    pub(crate) fn refuse(&self, code: tonic::Code, reason: &str, message: &str) {
        let detail = ErrorDetail {
            reason: reason.to_owned(),
            message: message.to_owned(),
            ..ErrorDetail::default()
        };
        *self.service.refusal.locked() = Some(skep_grpc::status::with_detail(code, detail));
    }

    /// Stops the server, which frees its port.
    pub(crate) async fn end(mut self) {
        self.task.abort();
        // The task was aborted.
        drop((&mut self.task).await);
    }

    /// Sends another welcome: the servers or the CAs have changed.
    pub(crate) async fn welcome_again(&self) {
        self.send(Down::Welcome(self.service.welcome())).await;
    }

    /// Sends a welcome with these CAs.
    pub(crate) async fn announce_cas(&self, pem: &str) {
        self.send(Down::Welcome(Welcome {
            ca_bundle_pem: pem.to_owned(),
            ..self.service.welcome()
        }))
        .await;
    }

    /// Waits until the reports satisfy a condition.
    pub(crate) async fn until(&self, what: &str, wanted: impl Fn(&Reports) -> bool) -> Reports {
        let mut reports = self.service.reports.subscribe();
        let found = tokio::time::timeout(WAIT_TIMEOUT, reports.wait_for(|reports| wanted(reports))).await;
        match found {
            Ok(found) => found.unwrap().clone(),
            Err(_) => panic!("it never came that {what}: {:#?}", self.service.reports.borrow()),
        }
    }

    /// Waits until a pod's status satisfies a condition.
    pub(crate) async fn status(
        &self,
        uid: &str,
        what: &str,
        wanted: impl Fn(&PodStatus) -> bool,
    ) -> PodStatus {
        let reports = self
            .until(what, |reports| {
                reports
                    .pods
                    .get(uid)
                    .is_some_and(|report| wanted(&status(report)))
            })
            .await;
        status(&reports.pods[uid])
    }

    /// Sends a snapshot of all assignments.
    pub(crate) async fn snapshot(&self, objects: &[Object]) {
        self.assign(true, objects, Vec::new()).await;
    }

    /// Sends changed objects.
    pub(crate) async fn upsert(&self, objects: &[Object]) {
        self.assign(false, objects, Vec::new()).await;
    }

    /// Sends all that the network depends on.
    pub(crate) async fn network(&self, objects: &[Object], revision: u64) {
        self.send(Down::Network(NetworkFacts {
            snapshot: true,
            upserts: objects.iter().map(convert::to_struct).collect(),
            revision,
            settings: Some(NetworkSettings::default()),
            ..NetworkFacts::default()
        }))
        .await;
    }

    /// Removes a pod.
    pub(crate) async fn remove(&self, pod: &Pod) {
        let meta = &pod.metadata;
        let removal = Removal {
            kind: "Pod".to_owned(),
            namespace: meta.namespace.clone(),
            name: meta.name.clone(),
            uid: meta.uid.clone(),
        };
        self.assign(false, &[], vec![removal]).await;
    }

    /// Requests a tunnel, and returns its ends once the agent has opened it.
    pub(crate) async fn tunnel(&self, open: OpenTunnel) -> Ends {
        self.send(Down::OpenTunnel(open)).await;
        let mut opened = self.service.opened.lock().await;
        tokio::time::timeout(WAIT_TIMEOUT, opened.recv())
            .await
            .expect("a tunnel")
            .unwrap()
    }

    /// Sends a snapshot of arbitrary documents, which the agent may not be able to decode.
    pub(crate) async fn snapshot_of(&self, documents: Vec<serde_json::Value>) {
        let documents = documents.into_iter().map(convert::struct_from_value);
        self.assign_documents(true, documents.flatten().collect(), Vec::new())
            .await;
    }

    async fn assign(&self, snapshot: bool, objects: &[Object], removals: Vec<Removal>) {
        let documents = objects.iter().map(convert::to_struct).collect();
        self.assign_documents(snapshot, documents, removals).await;
    }

    async fn assign_documents(&self, snapshot: bool, upserts: Vec<Struct>, removals: Vec<Removal>) {
        self.send(Down::Assignments(Assignments {
            snapshot,
            upserts,
            removals,
            revision: 1,
            ..Assignments::default()
        }))
        .await;
    }

    async fn send(&self, message: Down) {
        let down = self.service.down.locked().clone().expect("a session");
        down.send(Ok(ServerMessage {
            message: Some(message),
        }))
        .await
        .unwrap();
    }
}

impl Drop for FakeServer {
    fn drop(&mut self) {
        self.task.abort();
        self.service.down.locked().take();
    }
}

/// The status in a report.
pub(crate) fn status(report: &PodReport) -> PodStatus {
    let document = report.status.clone().unwrap_or_default();
    serde_json::from_value(convert::value_from_struct(document)).unwrap()
}

impl FakeService {
    fn new(cluster: Option<Arc<FakeCluster>>) -> Self {
        let (tunnels, opened) = mpsc::channel(8);
        Self {
            down: Arc::default(),
            reports: watch::channel(Reports::default()).0,
            tunnels,
            opened: Arc::new(tokio::sync::Mutex::new(opened)),
            cluster_id: CLUSTER.to_owned(),
            refusal: Arc::default(),
            cluster,
        }
    }

    fn welcome(&self) -> Welcome {
        let cluster = self.cluster.as_ref();
        Welcome {
            heartbeat_seconds: 1,
            cluster_id: self.cluster_id.clone(),
            servers: cluster.map_or_default(|cluster| cluster.servers()),
            ca_bundle_pem: cluster.map_or_default(|cluster| cluster.bundle_pem()),
            ..Welcome::default()
        }
    }

    fn record(&self, message: Up) {
        self.reports.send_modify(|reports| match message {
            Up::Hello(hello) => {
                reports.sessions += 1;
                reports.node = hello.node.map(node);
            }
            Up::Node(document) => reports.node = Some(node(document)),
            Up::Pods(batch) => {
                reports.pod_messages += 1;
                reports
                    .pods
                    .extend(batch.pods.into_iter().map(|report| (report.uid.clone(), report)));
            }
            Up::Events(batch) => reports.events.extend(batch.events),
            Up::Heartbeat(_) => reports.heartbeats += 1,
            Up::NetworkApplied(applied) => reports.network_applied = applied.revision,
            Up::IngressTraffic(_) | Up::Volume(_) | Up::Usage(_) => {}
        });
    }
}

fn node(document: skep_api::Struct) -> skep_api::Node {
    match convert::from_struct(document).unwrap() {
        Object::Node(node) => *node,
        other => panic!("not a node: {other:?}"),
    }
}

#[tonic::async_trait]
impl Node for FakeService {
    type SessionStream = ReceiverStream<Result<ServerMessage, Status>>;
    type TunnelStream = BoxStream<'static, Result<TunnelDown, Status>>;
    type ApiConnectionStream = Streaming<ApiChunk>;

    async fn ship_logs(
        &self,
        _: Request<skep_proto::ShipLogsRequest>,
    ) -> Result<Response<skep_proto::ShipLogsResponse>, Status> {
        Err(Status::unimplemented("this server's welcome asks for no logs"))
    }

    /// Echoes the pod's bytes.
    async fn api_connection(
        &self,
        request: Request<Streaming<ApiChunk>>,
    ) -> Result<Response<Self::ApiConnectionStream>, Status> {
        Ok(Response::new(request.into_inner()))
    }

    async fn session(
        &self,
        request: Request<Streaming<AgentMessage>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let identity = request.extensions().get::<Identity>().cloned();
        if self.cluster.is_some() && identity.is_none() {
            return Err(Status::unauthenticated("show a certificate"));
        }
        if let Some(refusal) = self.refusal.locked().clone() {
            self.reports.send_modify(|reports| reports.refused += 1);
            return Err(refusal);
        }
        self.reports.send_modify(|reports| reports.identity = identity);
        let mut up = request.into_inner();
        let (down, messages) = mpsc::channel(16);
        let welcome = ServerMessage {
            message: Some(Down::Welcome(self.welcome())),
        };
        down.send(Ok(welcome)).await.unwrap();
        *self.down.locked() = Some(down);
        let service = self.clone();
        tokio::spawn(async move {
            while let Ok(Some(AgentMessage {
                message: Some(message),
            })) = up.message().await
            {
                service.record(message);
            }
        });
        Ok(Response::new(ReceiverStream::new(messages)))
    }

    async fn tunnel(
        &self,
        request: Request<Streaming<TunnelUp>>,
    ) -> Result<Response<Self::TunnelStream>, Status> {
        let (down, messages) = mpsc::channel(16);
        self.tunnels.send((request.into_inner(), down)).await.unwrap();
        Ok(Response::new(ReceiverStream::new(messages).boxed()))
    }
}

#[tonic::async_trait]
impl PodTokens for FakeService {
    /// A token is the number of its request. The pod `unlucky` is refused at first, and its tokens last a second.
    async fn issue(&self, request: Request<PodTokenRequest>) -> Result<Response<IssuedToken>, Status> {
        self.reports.send_modify(|reports| reports.token_requests += 1);
        let number = self.reports.borrow().token_requests;
        let is_unlucky = request.get_ref().pod == "unlucky";
        if is_unlucky && number == 1 {
            return Err(Status::unavailable("no leader"));
        }
        Ok(Response::new(IssuedToken {
            token: number.to_string(),
            expiration_seconds: if is_unlucky { 1 } else { 3600 },
            ca_bundle_pem: "ca".to_owned(),
        }))
    }
}
