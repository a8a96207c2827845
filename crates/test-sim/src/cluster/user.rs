//! A user of the cluster: sends requests to any server, with timeouts and retries.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
    time::Duration,
};

use serde_json::{Value, json};
use skep_api::{Kind, Resource, convert};
use skep_grpc::{cluster_client::ClusterClient, members_client::MembersClient, trust_client::TrustClient};
use skep_pki::{Network, Stream, Wire};
use skep_proto::{
    ApplyRequest, CreateTokenRequest, DeleteRequest, JoinRole, ListMembersRequest, ListRequest,
    MemberRequest, ObjectRef, SaveSnapshotRequest, WatchEvent, WatchRequest, WriteOptions,
};
use tokio::time::sleep;
use tonic::{
    Code, Status, Streaming,
    transport::{Channel, Endpoint, Uri},
};

use crate::{random, trace::note};

/// Timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Sockets of the running servers.
pub(super) type Sockets<'a> = &'a [String];

/// The user's desired objects, and the client.
pub(super) struct User {
    /// Begins the ids of its requests.
    name: &'static str,
    network: Arc<dyn Network>,
    /// Number of replicas by name.
    pub(super) deployments: BTreeMap<String, i32>,
    images: BTreeMap<String, u32>,
    /// Pods without an owner.
    pub(super) singles: BTreeSet<String>,
    notes: u64,
    requests: u64,
}

impl User {
    pub(super) fn new(name: &'static str, network: Arc<dyn Network>) -> Self {
        Self {
            name,
            network,
            deployments: BTreeMap::new(),
            images: BTreeMap::new(),
            singles: BTreeSet::new(),
            notes: 0,
            requests: 0,
        }
    }

    /// A channel to the server with this socket.
    async fn channel(&self, socket: &str) -> Result<Channel, Status> {
        let wire = Wire::through(self.network.clone());
        let socket = socket.to_owned();
        let connector = tower::service_fn(move |_: Uri| {
            let wire = wire.clone();
            let socket = socket.clone();
            async move {
                let stream: Stream = wire.connect(&socket).await?;
                io::Result::Ok(hyper_util::rt::TokioIo::new(stream))
            }
        });
        let endpoint = Endpoint::from_static("http://localhost")
            .connect_timeout(TIMEOUT)
            .timeout(TIMEOUT);
        endpoint
            .connect_with_connector(connector)
            .await
            .map_err(|error| Status::unavailable(error.to_string()))
    }

    /// Creates a join token with this role and number of uses.
    pub(super) async fn token(&self, socket: &str, role: JoinRole, uses: u32) -> String {
        let mut trust = TrustClient::new(self.channel(socket).await.unwrap());
        let request = CreateTokenRequest {
            role: role.into(),
            uses,
            ..CreateTokenRequest::default()
        };
        trust.create_token(request).await.unwrap().into_inner().token
    }

    /// The manifest of a deployment: a new one, or one with another size or image.
    pub(super) fn desire_deployment(&mut self, name: &str, replicas: i32, roll: bool) -> Value {
        let image = self.images.entry(name.to_owned()).or_default();
        *image += u32::from(roll);
        self.deployments.insert(name.to_owned(), replicas);
        json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": { "name": name, "namespace": "default" },
            "spec": {
                "replicas": replicas,
                "selector": { "matchLabels": { "app": name } },
                "template": {
                    "metadata": { "labels": { "app": name } },
                    "spec": {
                        "terminationGracePeriodSeconds": 5,
                        "containers": [container(&format!("web:v{image}"))],
                        "volumes": [{ "name": "data", "emptyDir": {} }],
                    },
                },
            },
        })
    }

    /// The manifest of a bare pod.
    pub(super) fn desire_single(&mut self, name: &str) -> Value {
        self.singles.insert(name.to_owned());
        json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": { "name": name, "namespace": "default" },
            "spec": {
                "terminationGracePeriodSeconds": 5,
                "containers": [container("web:v1")],
                "volumes": [{ "name": "data", "emptyDir": {} }],
            },
        })
    }

    /// A small object that is never changed; returns its name and manifest.
    pub(super) fn desire_note(&mut self) -> (String, Value) {
        self.notes += 1;
        let name = format!("note-{}", self.notes);
        let note = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "name": name, "namespace": "default" },
        });
        (name, note)
    }

    /// Applies a manifest, with retries until it is acknowledged.
    pub(super) async fn apply(&mut self, sockets: Sockets<'_>, document: Value) {
        self.requests += 1;
        let id = format!("{}-{}", self.name, self.requests);
        note!("user wants {document}");
        loop {
            let request = ApplyRequest {
                object: convert::struct_from_value(document.clone()),
                options: Some(WriteOptions {
                    request_id: id.clone(),
                    ..WriteOptions::default()
                }),
                ..Default::default()
            };
            match self.apply_once(sockets, request).await {
                Ok(()) => return,
                Err(status) => self.tolerate(&status).await,
            }
        }
    }

    async fn apply_once(&self, sockets: Sockets<'_>, request: ApplyRequest) -> Result<(), Status> {
        let channel = self.any(sockets).await?;
        ClusterClient::new(channel).apply(request).await.map(drop)
    }

    /// Deletes a pod, with retries until it is acknowledged.
    pub(super) async fn delete_pod(&mut self, sockets: Sockets<'_>, name: &str) {
        self.singles.remove(name);
        self.delete(sockets, Kind::Pod, name).await;
    }

    /// Deletes an object, with retries until it is acknowledged.
    pub(super) async fn delete(&self, sockets: Sockets<'_>, kind: Kind, name: &str) {
        note!("user deletes {} {name}", kind.singular());
        loop {
            let request = DeleteRequest {
                r#ref: Some(ObjectRef {
                    kind: kind.as_str().to_owned(),
                    namespace: "default".to_owned(),
                    name: name.to_owned(),
                }),
                ..DeleteRequest::default()
            };
            let deleted = async { ClusterClient::new(self.any(sockets).await?).delete(request).await };
            match deleted.await {
                Ok(_) => return,
                Err(status) if status.code() == Code::NotFound => return,
                Err(status) => self.tolerate(&status).await,
            }
        }
    }

    /// Lists a kind, from any server's own state or as a linearizable read.
    pub(super) async fn list<K: Resource>(
        &self,
        sockets: Sockets<'_>,
        stale_ok: bool,
    ) -> Result<Vec<K>, Status> {
        Ok(self.list_with_revision(sockets, stale_ok).await?.0)
    }

    /// As [`User::list`], with the revision to watch from.
    pub(super) async fn list_with_revision<K: Resource>(
        &self,
        sockets: Sockets<'_>,
        stale_ok: bool,
    ) -> Result<(Vec<K>, String), Status> {
        let request = ListRequest {
            kind: K::KIND.as_str().to_owned(),
            stale_ok,
            ..ListRequest::default()
        };
        let channel = self.any(sockets).await?;
        let listed = ClusterClient::new(channel).list(request).await?.into_inner();
        let objects = listed
            .items
            .into_iter()
            .map(|item| convert::from_struct(item).unwrap());
        let objects = objects.filter_map(|object| K::from_object(&object).cloned());
        Ok((objects.collect(), listed.resource_version))
    }

    /// The changes of a kind after a revision.
    pub(super) async fn watch(
        &self,
        sockets: Sockets<'_>,
        kind: Kind,
        after: &str,
    ) -> Result<Streaming<WatchEvent>, Status> {
        let request = WatchRequest {
            kind: kind.as_str().to_owned(),
            resource_version: after.to_owned(),
            ..WatchRequest::default()
        };
        let channel = self.any(sockets).await?;
        Ok(ClusterClient::new(channel).watch(request).await?.into_inner())
    }

    /// The servers' addresses by name, according to the cluster.
    pub(super) async fn servers(&self, sockets: Sockets<'_>) -> Result<BTreeMap<String, String>, Status> {
        let channel = self.any(sockets).await?;
        let listed = MembersClient::new(channel).list(ListMembersRequest {}).await?;
        let members = listed.into_inner().members.into_iter();
        Ok(members.map(|member| (member.name, member.address)).collect())
    }

    /// Saves a snapshot of the whole state.
    pub(super) async fn snapshot(&self, sockets: Sockets<'_>) -> Vec<u8> {
        let mut client = MembersClient::new(self.any(sockets).await.unwrap());
        let saved = client.save_snapshot(SaveSnapshotRequest {}).await;
        let mut chunks = saved.unwrap().into_inner();
        let mut file = Vec::new();
        while let Some(chunk) = chunks.message().await.unwrap() {
            file.extend_from_slice(&chunk.data);
        }
        file
    }

    /// Transfers the leadership to a server; may fail.
    pub(super) async fn transfer(&self, sockets: Sockets<'_>, to: &str) -> Result<(), Status> {
        let channel = self.any(sockets).await?;
        let request = MemberRequest {
            member: to.to_owned(),
        };
        MembersClient::new(channel)
            .transfer_leader(request)
            .await
            .map(drop)
    }

    async fn any(&self, sockets: Sockets<'_>) -> Result<Channel, Status> {
        let socket = random::choose(sockets).ok_or_else(|| Status::unavailable("no server is up"))?;
        self.channel(&socket).await
    }

    /// # Panics
    /// If a server refuses a valid request.
    async fn tolerate(&self, status: &Status) {
        note!("user gets {:?}: {}", status.code(), status.message());
        let retryable = [
            Code::Unavailable,
            Code::DeadlineExceeded,
            Code::Cancelled,
            Code::Unknown,
            Code::Aborted,
        ];
        assert!(
            retryable.contains(&status.code()),
            "a server refuses a valid request: {status:?}"
        );
        sleep(Duration::from_millis(random::range(100..1000))).await;
    }
}

fn container(image: &str) -> Value {
    json!({ "name": "main", "image": image, "volumeMounts": [{ "name": "data", "mountPath": "/data" }] })
}
