//! Connects the Kubernetes API of `skep_server_rest` to this server's reads, writes and streams.

use std::{sync::Arc, time::Instant};

use async_trait::async_trait;
use bytes::Bytes;
use futures::{FutureExt, StreamExt, TryStreamExt, stream::BoxStream};
use hyper::body::Incoming;
use serde_json::Value;
use skep_access::{Attributes, Caller, Reach, allows, jwt};
use skep_api::{APIService, Kind, Object, ObjectKey, OperationType, Time};
use skep_http::Connection;
use skep_observe_metrics::prometheus::Requests;
use skep_observe_render::Layout;
use skep_proto::{
    LogsRequest, UsageQuery,
    request::{Bind, Create, Delete, DeleteCollection, Deleted, Evict, Patch, Update, Written},
};
use skep_server_rest::{
    ApiError, Backend, Destination, FrameCache, Meter, Page, Paging, Response, Selection, Table, WatchStream,
    extension,
    streams::{Connect, Inputs, Outputs},
};
use skep_state::State;
use tonic::body::Body;

use crate::{
    authorize::{self, Authorizer, audit_reads},
    clock::now,
    dynamic_admission,
    failure::Failure,
    metrics,
    outbound::{self, conversion},
    read::{self, Filter, Reader, Watcher},
    replica::Replica,
    streams::{self, Streams},
    usage::{self, Usage},
    write::{self, Writer},
};

type Result<T> = std::result::Result<T, ApiError>;

/// The Kubernetes API's handles, caches and request metrics.
pub(crate) struct Rest {
    pub replica: Arc<Replica>,
    pub authorizer: Arc<Authorizer>,
    pub reader: Arc<Reader>,
    pub writer: Arc<Writer>,
    pub streams: Arc<Streams>,
    pub usage: Arc<Usage>,
    pub frames: Arc<FrameCache>,
    pub extensions: extension::Cache,
    pub requests: Arc<Requests>,
}

/// Answers an authenticated request.
pub(crate) async fn serve(rest: Arc<Rest>, request: http::Request<Incoming>) -> Response {
    let began = Instant::now();
    let backend = ServerBackend {
        rest: rest.clone(),
        caller: authorize::caller(request.extensions()),
    };
    let (operation, response) = skep_server_rest::serve(Arc::new(backend), request.map(Body::new)).await;
    let code = response.status().as_u16();
    rest.requests
        .observe(operation.verb, operation.resource, code, began.elapsed());
    response
}

struct ServerBackend {
    rest: Arc<Rest>,
    caller: Caller,
}

#[async_trait]
impl Backend for ServerBackend {
    fn caller(&self) -> &Caller {
        &self.caller
    }

    fn authorize(&self, attributes: &Attributes) -> Result<()> {
        Ok(self.rest.authorizer.authorize(&self.caller, attributes)?)
    }

    fn screen(&self, attributes: &Attributes) -> Result<()> {
        if allows(&self.view(), &self.caller.user, attributes) {
            return Ok(());
        }
        self.authorize(attributes)
    }

    fn meter(&self) -> Box<dyn Meter> {
        Box::new(self.rest.authorizer.meter(&self.caller.user, Reach::Writes))
    }

    fn now(&self) -> Time {
        now()
    }

    fn view(&self) -> Arc<State> {
        self.rest.replica.view()
    }

    async fn read(&self) -> Result<Arc<State>> {
        Ok(Arc::new(self.rest.replica.read(false).await?))
    }

    fn current(&self, object: Arc<Object>) -> Arc<Object> {
        skep_controllers::with_kubelet_term(object, now())
    }

    fn list(&self, state: &State, selection: Selection<'_>, paging: Paging<'_>) -> Result<Page> {
        let filter = Filter::new(selection)?.seen_by(&self.caller);
        let page = read::page(&self.rest.reader.pages, state, &filter, paging)?;
        audit_reads(&self.rest.authorizer, &self.caller, "list", &page.objects);
        Ok(page)
    }

    fn watch(
        &self,
        state: &State,
        selection: Selection<'_>,
        after: Option<u64>,
        bookmarks: bool,
    ) -> Result<WatchStream> {
        let filter = Filter::new(selection)?.seen_by(&self.caller);
        let watcher = Watcher::new(
            self.rest.authorizer.clone(),
            &self.caller,
            state,
            filter,
            after,
            bookmarks,
        )?;
        Ok(watcher.into_stream().err_into().boxed())
    }

    async fn convert(&self, version: &str, objects: Vec<&mut Arc<Object>>) -> Result<()> {
        Ok(conversion::convert(&self.rest.streams, version, objects).await?)
    }

    fn frames(&self) -> &FrameCache {
        &self.rest.frames
    }

    fn table(&self, kind: Kind, version: &str) -> Table {
        let layout = Layout::of(&self.rest.replica.view(), kind, version);
        Table {
            columns: layout.columns(),
            cells: Box::new(move |object| layout.row(object, now())),
        }
    }

    fn scale(&self, object: &Object) -> Result<Value> {
        Ok(crate::scale::scale_of(&self.rest.replica.view(), object)?)
    }

    fn usage(&self, kind: Kind, query: &UsageQuery) -> Result<Value> {
        Ok(usage::resource_metrics(&self.rest.usage, kind, query)?)
    }

    async fn create(&self, request: Create) -> Result<Written> {
        Ok(write::create(&self.rest.writer, &self.caller, request).await?)
    }

    async fn update(&self, request: Update) -> Result<Written> {
        Ok(write::update(&self.rest.writer, &self.caller, request).await?)
    }

    async fn patch(&self, request: Patch) -> Result<Written> {
        Ok(write::patch(&self.rest.writer, &self.caller, request).await?)
    }

    async fn delete(&self, request: Delete) -> Result<Deleted> {
        Ok(write::delete(&self.rest.writer, &self.caller, request).await?)
    }

    async fn delete_collection(&self, request: DeleteCollection) -> Result<Vec<Deleted>> {
        Ok(write::delete_collection(&self.rest.writer, &self.caller, request).await?)
    }

    async fn evict(&self, request: Evict) -> Result<Deleted> {
        Ok(write::evict(&self.rest.writer, &self.caller, request).await?)
    }

    async fn bind(&self, request: Bind) -> Result<Written> {
        Ok(write::bind(&self.rest.writer, &self.caller, request).await?)
    }

    async fn review(&self, document: Value) -> Result<Value> {
        Ok(authorize::review(&self.rest.authorizer, &self.caller, document).await?)
    }

    async fn token(&self, account: &ObjectKey, document: Value) -> Result<Value> {
        Ok(authorize::token_request(&self.rest.authorizer, &self.caller, account, document).await?)
    }

    fn token_keys(&self) -> Result<Vec<Value>> {
        let keys = authorize::trusted_keys(&self.rest.replica.view())?;
        Ok(keys.iter().map(|key| jwt::to_jwk(key)).collect())
    }

    async fn logs(&self, request: LogsRequest) -> Result<BoxStream<'static, Result<Bytes>>> {
        let chunks = streams::logs(&self.rest.streams, request).await?;
        Ok(chunks.map_ok(|chunk| Bytes::from(chunk.data)).err_into().boxed())
    }

    fn connector(&self) -> Connect {
        let rest = self.rest.clone();
        let caller = self.caller.clone();
        Arc::new(move |inputs| connect(rest.streams.clone(), caller.clone(), inputs).boxed())
    }

    async fn admit_proxy(&self, kind: Kind, key: &ObjectKey, options: Value) -> Result<()> {
        let request = dynamic_admission::Request {
            subresource: "proxy",
            ..dynamic_admission::Request::new(OperationType::Connect, kind, key, &self.caller.user)
        };
        dynamic_admission::review(&self.rest.streams, &self.view(), request, options, Value::default).await?;
        Ok(())
    }

    async fn dial(&self, destination: Destination) -> Result<Connection> {
        Ok(outbound::for_proxy(&self.rest.streams, destination)
            .await
            .map_err(Failure::Unavailable)?)
    }

    fn kubelet(&self, node: &str, path: &str) -> Result<Response> {
        metrics::node::serve(&self.rest.usage, node, path)
    }

    async fn extension(&self, service: &APIService) -> Result<Connection> {
        Ok(outbound::extension::connect(&self.rest.streams, service)
            .await
            .map_err(Failure::Unavailable)?)
    }

    fn extensions(&self) -> &extension::Cache {
        &self.rest.extensions
    }
}

/// Opens a stream once the admission webhooks have allowed its first message.
async fn connect(streams: Arc<Streams>, caller: Caller, mut inputs: Inputs) -> tonic::Result<Outputs> {
    let first = inputs.next().await.transpose()?.unwrap_or_default();
    if let Some(start) = &first.input {
        dynamic_admission::connect(&streams, &caller, start).await?;
    }
    let inputs = tokio_stream::once(Ok(first)).chain(inputs).boxed();
    Ok(streams::exec(&streams, inputs).await?.boxed())
}
