//! A benchmark client for skep and etcd, with equivalent calls.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{StreamExt, stream};
use rustls::ClientConfig;
use serde_json::json;
use skep_api::convert;
use skep_proto::{InfoRequest, InfoResponse, ListMembersResponse, MemberRequest, ObjectRef};
use tonic::{Status, Streaming, transport::Channel};

use super::{
    lean::LeanConnection,
    wire::{
        Empty, GetObject, GotObject, KeyEvents, KeyRange, MemberState, MoveLeader, ObjectEvent, OneKey,
        PutKey, WatchKey, WatchObjects, WriteObject, call, stream as streaming,
    },
};

/// Size of a value in bytes.
pub(crate) const VALUE_BYTES: usize = 256;

const NAMESPACE: &str = "default";

/// Timeout of a call.
const CALL_LIMIT: Duration = Duration::from_secs(20);

/// The protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    Skep,
    Etcd,
}

/// A connection to one server.
#[derive(Clone)]
pub(crate) struct Client {
    dialect: Dialect,
    connection: Transport,
}

#[derive(Clone)]
enum Transport {
    /// Connects on first use, and again after a failure.
    Tonic(Channel),
    Lean(LeanConnection),
}

/// Events of one object.
pub(crate) enum Events {
    Skep(Streaming<ObjectEvent>),
    Etcd(Streaming<KeyEvents>),
}

/// A server's id, and the leader that it knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MemberStatus {
    pub(crate) server: u64,
    pub(crate) leader: u64,
    pub(crate) revision: u64,
}

impl Client {
    /// Connects on first use.
    pub(crate) fn new(dialect: Dialect, address: &str, tls: Arc<ClientConfig>) -> Self {
        let endpoint = skep_pki::endpoint(address)
            .expect("an address")
            .timeout(CALL_LIMIT);
        let connection = endpoint.connect_with_connector_lazy(skep_pki::Connector::new(tls));
        let connection = Transport::Tonic(connection);
        Self { dialect, connection }
    }

    /// A connection only for writes and reads, which uses little processor time.
    pub(crate) async fn lean(dialect: Dialect, address: &str, tls: Arc<ClientConfig>) -> Self {
        let connection = LeanConnection::connect(address, tls).await;
        Self {
            dialect,
            connection: Transport::Lean(connection.expect("the server takes a connection")),
        }
    }

    async fn call<Q, A>(&self, path: &'static str, request: Q) -> Result<A, Status>
    where
        Q: prost::Message + Send + Sync + 'static,
        A: prost::Message + Default + Send + Sync + 'static,
    {
        match &self.connection {
            Transport::Tonic(connection) => call(connection, path, request).await,
            Transport::Lean(connection) => connection.call(path, &request).await,
        }
    }

    /// The connection for calls that [`LeanConnection`] does not support.
    fn tonic_channel(&self) -> Result<&Channel, Status> {
        match &self.connection {
            Transport::Tonic(connection) => Ok(connection),
            Transport::Lean(_) => Err(Status::unimplemented("a lean connection is for single calls")),
        }
    }

    /// Creates the object.
    pub(crate) async fn create(&self, key: u32) -> Result<(), Status> {
        match self.dialect {
            Dialect::Skep => self.write("/skep.v1.Cluster/Create", key, 0).await,
            Dialect::Etcd => self.put(key, 0).await,
        }
    }

    /// Replaces the object by a different one.
    pub(crate) async fn put(&self, key: u32, version: u32) -> Result<(), Status> {
        if self.dialect == Dialect::Skep {
            return self.write("/skep.v1.Cluster/Update", key, version).await;
        }
        let request = PutKey {
            key: name(key).into(),
            value: value(version).into(),
        };
        let _: Empty = self.call("/etcdserverpb.KV/Put", request).await?;
        Ok(())
    }

    async fn write(&self, path: &'static str, key: u32, version: u32) -> Result<(), Status> {
        let object = Document::shared().encoded(key, version);
        let _: Empty = self.call(path, WriteObject { object }).await?;
        Ok(())
    }

    /// A linearizable read of the object.
    pub(crate) async fn get(&self, key: u32) -> Result<(), Status> {
        let found = match self.dialect {
            Dialect::Skep => {
                let r#ref = Some(ObjectRef {
                    kind: "ConfigMap".to_owned(),
                    namespace: NAMESPACE.to_owned(),
                    name: name(key),
                });
                let got: GotObject = self.call("/skep.v1.Cluster/Get", GetObject { r#ref }).await?;
                got.object.len() > VALUE_BYTES
            }
            Dialect::Etcd => {
                let key = name(key).into();
                let got: KeyRange = self.call("/etcdserverpb.KV/Range", OneKey { key }).await?;
                got.kvs.first().is_some_and(|kv| kv.value.len() == VALUE_BYTES)
            }
        };
        found
            .then_some(())
            .ok_or_else(|| Status::not_found(format!("object {key} is not as it was written")))
    }

    /// Watches the object from now on; returns once the watch is established.
    pub(crate) async fn watch(&self, key: u32) -> Result<Events, Status> {
        match self.dialect {
            Dialect::Skep => {
                let request = WatchObjects {
                    kind: "ConfigMap".to_owned(),
                    namespace: NAMESPACE.to_owned(),
                    field_selector: format!("metadata.name={}", name(key)),
                    resource_version: self.member_status().await?.revision.to_string(),
                };
                let requests = stream::iter([request]);
                let events = streaming(self.tonic_channel()?, "/skep.v1.Cluster/Watch", requests).await?;
                Ok(Events::Skep(events))
            }
            Dialect::Etcd => {
                let create = Some(OneKey {
                    key: name(key).into(),
                });
                // The request stream stays open, as the server would otherwise end the watch.
                let requests = stream::iter([WatchKey { create }]).chain(stream::pending());
                let mut events: Streaming<KeyEvents> =
                    streaming(self.tonic_channel()?, "/etcdserverpb.Watch/Watch", requests).await?;
                match events.message().await? {
                    Some(first) if first.created => Ok(Events::Etcd(events)),
                    other => Err(Status::internal(format!("no watch: {other:?}"))),
                }
            }
        }
    }

    pub(crate) async fn member_status(&self) -> Result<MemberStatus, Status> {
        match self.dialect {
            Dialect::Skep => {
                let info: InfoResponse = self.call("/skep.v1.Cluster/Info", InfoRequest {}).await?;
                Ok(MemberStatus {
                    server: info.server_id,
                    leader: info.leader_id,
                    revision: info.revision,
                })
            }
            Dialect::Etcd => {
                let path = "/etcdserverpb.Maintenance/Status";
                let state: MemberState = self.call(path, Empty {}).await?;
                Ok(MemberStatus {
                    server: state.header.map_or(0, |header| header.member_id),
                    leader: state.leader,
                    revision: 0,
                })
            }
        }
    }

    /// Transfers the leadership to a server; has to be sent to the leader.
    pub(crate) async fn transfer(&self, target: u64) -> Result<(), Status> {
        match self.dialect {
            Dialect::Skep => {
                let member = target.to_string();
                let path = "/skep.v1.Members/TransferLeader";
                let _: ListMembersResponse = self.call(path, MemberRequest { member }).await?;
            }
            Dialect::Etcd => {
                let path = "/etcdserverpb.Maintenance/MoveLeader";
                let _: Empty = self.call(path, MoveLeader { target }).await?;
            }
        }
        Ok(())
    }
}

impl Events {
    /// Waits for the next event.
    pub(crate) async fn next(&mut self) -> Result<(), Status> {
        let there = match self {
            Self::Skep(events) => events
                .message()
                .await?
                .is_some_and(|event| !event.object.is_empty()),
            Self::Etcd(events) => events
                .message()
                .await?
                .is_some_and(|response| response.events.iter().any(|event| event.kv.is_some())),
        };
        there
            .then_some(())
            .ok_or_else(|| Status::unavailable("the watch has ended"))
    }
}

fn name(key: u32) -> String {
    format!("bench-{key:08}")
}

/// A value that begins with its version.
fn value(version: u32) -> String {
    format!("{version:0>VALUE_BYTES$}")
}

/// An encoded ConfigMap with the offsets of its name and value.
struct Document {
    bytes: Vec<u8>,
    name_at: usize,
    value_at: usize,
}

impl Document {
    fn shared() -> &'static Self {
        static SHARED: std::sync::OnceLock<Document> = std::sync::OnceLock::new();
        SHARED.get_or_init(Self::new)
    }

    fn new() -> Self {
        let name = name(0);
        let value = value(0);
        let object = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "namespace": NAMESPACE, "name": name },
            "data": { "value": value },
        });
        let object = convert::struct_from_value(object).expect("a mapping");
        let bytes = prost::Message::encode_to_vec(&object);
        let find = |text: &str| {
            let found = bytes
                .windows(text.len())
                .position(|window| window == text.as_bytes());
            found.expect("the text is in the document")
        };
        let name_at = find(&name);
        let value_at = find(&value);
        Self {
            bytes,
            name_at,
            value_at,
        }
    }

    fn encoded(&self, key: u32, version: u32) -> Bytes {
        let mut bytes = self.bytes.clone();
        let name = name(key);
        let value = value(version);
        bytes[self.name_at..self.name_at + name.len()].copy_from_slice(name.as_bytes());
        bytes[self.value_at..self.value_at + value.len()].copy_from_slice(value.as_bytes());
        bytes.into()
    }
}
