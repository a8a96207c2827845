//! [`Backend`]: the server as the REST API sees it.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use futures::stream::BoxStream;
use serde_json::Value;
use skep_access::{Attributes, Caller};
use skep_api::{APIService, Kind, Object, ObjectKey, Time};
use skep_http::Connection;
use skep_proto::{
    LogsRequest, TableColumn, UsageQuery,
    request::{Bind, Create, Delete, DeleteCollection, Deleted, Evict, Patch, Update, Written},
};
use skep_state::State;

use crate::{FrameCache, Response, Result, change::Change, extension, streams};

/// The server, on behalf of the caller of one request. Methods do not authorize the request unless they say so.
#[async_trait]
pub trait Backend: Send + Sync + 'static {
    /// The author of the request.
    fn caller(&self) -> &Caller;
    /// Authorizes and audits a request.
    fn authorize(&self, attributes: &Attributes) -> Result<()>;
    /// As [`Backend::authorize`], but audits only a refusal: for a request that is authorized again by its content.
    fn screen(&self, attributes: &Attributes) -> Result<()>;
    /// A meter for the body of this request.
    fn meter(&self) -> Box<dyn Meter>;
    /// The server's wall clock.
    fn now(&self) -> Time;

    /// This server's own state, which may lag behind the leader's.
    fn view(&self) -> Arc<State>;
    /// A linearizable read.
    async fn read(&self) -> Result<Arc<State>>;
    /// A stored object as a get shows it, with the fields that change without a write.
    fn current(&self, object: Arc<Object>) -> Arc<Object>;
    /// A page of the objects that the caller sees.
    fn list(&self, state: &State, selection: Selection<'_>, paging: Paging<'_>) -> Result<Page>;
    /// Watches after a revision, or else from the objects of `state` on.
    fn watch(
        &self,
        state: &State,
        selection: Selection<'_>,
        after: Option<u64>,
        bookmarks: bool,
    ) -> Result<WatchStream>;
    /// Converts stored objects of one kind to a version, where that needs the kind's conversion webhook.
    async fn convert(&self, version: &str, objects: Vec<&mut Arc<Object>>) -> Result<()>;
    /// The cache that all watches of this server share.
    fn frames(&self) -> &FrameCache;
    /// The table of a kind in one of its versions.
    fn table(&self, kind: Kind, version: &str) -> Table;
    /// The `Scale` of an object.
    fn scale(&self, object: &Object) -> Result<Value>;
    /// A document of `metrics.k8s.io`, for nodes or pods.
    fn usage(&self, kind: Kind, query: &UsageQuery) -> Result<Value>;

    /// Creates an object.
    async fn create(&self, request: Create) -> Result<Written>;
    /// Replaces an object or a subresource.
    async fn update(&self, request: Update) -> Result<Written>;
    /// Patches an object or a subresource.
    async fn patch(&self, request: Patch) -> Result<Written>;
    /// Deletes an object.
    async fn delete(&self, request: Delete) -> Result<Deleted>;
    /// Deletes the selected objects.
    async fn delete_collection(&self, request: DeleteCollection) -> Result<Vec<Deleted>>;
    /// Deletes a pod within its disruption budgets.
    async fn evict(&self, request: Evict) -> Result<Deleted>;
    /// Binds a pod to a node.
    async fn bind(&self, request: Bind) -> Result<Written>;

    /// Authorizes and answers a review of access or identity.
    async fn review(&self, document: Value) -> Result<Value>;
    /// Authorizes and answers a `TokenRequest`.
    async fn token(&self, account: &ObjectKey, document: Value) -> Result<Value>;
    /// The keys that verify the cluster's tokens, as JSON Web Keys.
    fn token_keys(&self) -> Result<Vec<Value>>;

    /// Streams the log of a container.
    async fn logs(&self, request: LogsRequest) -> Result<BoxStream<'static, Result<Bytes>>>;
    /// Opens streams to pods, for exec, attach and port-forward.
    fn connector(&self) -> streams::Connect;

    /// Asks the admission webhooks about a request to the subresource `proxy`, with its `…ProxyOptions`.
    async fn admit_proxy(&self, kind: Kind, key: &ObjectKey, options: Value) -> Result<()>;
    /// Connects to a pod's own address, never to a loopback address.
    async fn dial(&self, destination: Destination) -> Result<Connection>;
    /// Answers a GET of a path as the node's kubelet would.
    fn kubelet(&self, node: &str, path: &str) -> Result<Response>;

    /// Connects to the server of an APIService, with TLS and the certificate of the front proxy.
    async fn extension(&self, service: &APIService) -> Result<Connection>;
    /// The cache of what those servers serve.
    fn extensions(&self) -> &extension::Cache;
}

/// Charges the body of one request to its author's share of the server's memory, until it is dropped.
#[async_trait]
pub trait Meter: Send {
    /// Refuses to hold this many bytes of the body, counted from its start, if the share does not allow it.
    fn buffer(&mut self, bytes: usize) -> Result<()>;
    /// Waits until a body of this size may be decoded. It must have arrived: unread data would stall the whole connection.
    async fn decode(&mut self, bytes: usize);
}

/// The other end of a proxied request.
#[derive(Clone, Debug)]
pub enum Destination {
    /// A port of a pod.
    Pod(ObjectKey, u16),
    /// A ready pod behind a port of a Service.
    Service(ObjectKey, u16),
}

/// The layout of a kind's table.
pub struct Table {
    /// All columns, also the wide ones.
    pub columns: Vec<TableColumn>,
    /// Renders an object's cells, one for each column.
    pub cells: Box<Cells>,
}

type Cells = dyn Fn(&Object) -> Vec<String> + Send + Sync;

/// The objects of a list or watch.
#[derive(Clone, Copy, Debug)]
pub struct Selection<'a> {
    /// Their kind.
    pub kind: Kind,
    /// Empty for all.
    pub namespace: &'a str,
    /// A label selector.
    pub labels: &'a str,
    /// A field selector.
    pub fields: &'a str,
}

/// The requested part of a list.
#[derive(Clone, Copy, Debug, Default)]
pub struct Paging<'a> {
    /// The most objects; 0 for all.
    pub limit: usize,
    /// The continue token of the previous page; empty for the first.
    pub token: &'a str,
    /// Lists exactly this revision instead of the current one.
    pub revision: Option<u64>,
}

/// A page of a list.
#[derive(Clone, Debug, Default)]
pub struct Page {
    /// In the order of their keys.
    pub objects: Vec<Arc<Object>>,
    /// The same for all pages of a list.
    pub revision: u64,
    /// The continue token; empty on the last page.
    pub next: String,
    /// The number of objects on later pages.
    pub remaining: u64,
}

/// Batches of a watch; an error is the last item.
pub type WatchStream = BoxStream<'static, Result<Vec<WatchItem>>>;

/// An item of a watch.
#[derive(Clone, Debug)]
pub enum WatchItem {
    /// An object that existed when the watch began.
    Existing(Arc<Object>),
    /// Follows the existing objects, which were read at this revision.
    Synced(u64),
    /// A later change.
    Change(Change),
    /// All changes up to this revision have been returned.
    Bookmark(u64),
}

impl WatchItem {
    /// The object that the item shows.
    pub fn object_mut(&mut self) -> Option<&mut Arc<Object>> {
        match self {
            Self::Existing(object) | Self::Change(Change { stored: object, .. }) => Some(object),
            Self::Synced(_) | Self::Bookmark(_) => None,
        }
    }
}
