//! The service `skep.v1.Cluster`: authorizes each call and delegates it. Writes authorize themselves.

use std::sync::Arc;

use futures::stream::BoxStream;
use skep_access::{Attributes, Caller};
use skep_api::{Kind, Object, explain};
use skep_grpc::{cluster_server::Cluster, status::shorten};
use skep_pki::Identity;
use skep_proto::{
    ApiResourcesRequest, ApiResourcesResponse, ApplyPlanRequest, ApplyPlanResponse, ApplyRequest,
    CanReachRequest, CanReachResponse, CreateRequest, DeleteRequest, DeleteResponse, DescribeResponse,
    EvictRequest, EvictResponse, ExecInput, ExecOutput, ExplainRequest, ExplainResponse, GetRequest,
    GetResponse, InfoRequest, InfoResponse, ListRequest, ListResponse, LogChunk, LogsRequest, PatchRequest,
    PlanRebalanceRequest, PlanRebalanceResponse, PlanRequest, PlanResponse, ResolveRequest, ResolveResponse,
    Rollout, TableResponse, UpdateRequest, WatchEvent, WatchRequest, WriteResponse,
};
use skep_state::State;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::{RpcResult, answer, exec, plans, writes};
use crate::{
    authorize::{Authorizer, caller, of_list, of_pod, of_stream, of_table, restricted_description},
    clock::now,
    dynamic_admission,
    failure::Failure,
    membership::Membership,
    network::{Network, requests_for},
    outbound::conversion,
    read::{self, ANSWER_BYTES_MAX, Budget, Document, Reader},
    replica::Replica,
    streams::{self, Streams},
    usage::Usage,
    write::{self, Writer},
};

const WAITS_MAX: usize = 100;
const WAIT_BYTES_MAX: usize = 4096;

/// `skep.v1.Cluster`.
#[derive(Clone)]
pub(crate) struct ClusterService {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub authorizer: Arc<Authorizer>,
    pub reader: Arc<Reader>,
    pub writer: Arc<Writer>,
    pub streams: Arc<Streams>,
    pub usage: Arc<Usage>,
    pub network: Arc<Network>,
}

impl ClusterService {
    /// Authorizes a `get`, and reads the object.
    async fn find(&self, caller: &Caller, request: &GetRequest) -> Result<(State, Arc<Object>), Failure> {
        let state = self.replica.read(request.stale_ok).await?;
        let (kind, key) = read::resolve(&state, request.r#ref.as_ref())?;
        self.authorizer
            .authorize(caller, &Attributes::object("get", kind, &key))?;
        let object = state
            .object(kind, &key)
            .filter(|object| caller.sees(object))
            .map(|object| skep_controllers::with_kubelet_term(object.clone(), now()));
        let mut object = object.ok_or(Failure::NotFound(kind, key))?;
        conversion::convert(&self.streams, kind.version(), vec![&mut object]).await?;
        Ok((state, object))
    }

    /// Resolves a kind, and replaces its name by one that no new definition can claim before the request is served.
    async fn pin_kind(&self, name: &mut String) -> Result<Kind, Failure> {
        let known = read::kind_named(&self.replica.view(), name);
        let kind = match known {
            Ok(kind) => kind,
            // This server may not have applied a new definition yet.
            Err(_) => read::kind_named(&self.replica.read(false).await?, name)?,
        };
        *name = kind.alias();
        Ok(kind)
    }

    /// For answers that may name objects of these kinds in any namespace.
    fn authorize_everywhere<T>(&self, request: &Request<T>, kinds: &[Kind]) -> Result<(), Failure> {
        let caller = caller(request.extensions());
        kinds.iter().try_for_each(|kind| {
            self.authorizer
                .authorize(&caller, &Attributes::collection("list", *kind, ""))
        })
    }
}

#[tonic::async_trait]
impl Cluster for ClusterService {
    type WatchStream = ReceiverStream<Result<WatchEvent, Status>>;
    type LogsStream = ReceiverStream<Result<LogChunk, Status>>;
    type ExecStream = BoxStream<'static, Result<ExecOutput, Status>>;

    async fn apply(&self, request: Request<ApplyRequest>) -> RpcResult<WriteResponse> {
        answer(writes::apply(&self.writer, &caller(request.extensions()), request.into_inner()).await)
    }

    async fn create(&self, request: Request<CreateRequest>) -> RpcResult<WriteResponse> {
        answer(writes::create(&self.writer, &caller(request.extensions()), request.into_inner()).await)
    }

    async fn update(&self, request: Request<UpdateRequest>) -> RpcResult<WriteResponse> {
        answer(writes::update(&self.writer, &caller(request.extensions()), request.into_inner()).await)
    }

    async fn patch(&self, request: Request<PatchRequest>) -> RpcResult<WriteResponse> {
        answer(writes::patch(&self.writer, &caller(request.extensions()), request.into_inner()).await)
    }

    async fn delete(&self, request: Request<DeleteRequest>) -> RpcResult<DeleteResponse> {
        answer(writes::delete(&self.writer, &caller(request.extensions()), request.into_inner()).await)
    }

    async fn evict(&self, request: Request<EvictRequest>) -> RpcResult<EvictResponse> {
        answer(writes::evict(&self.writer, &caller(request.extensions()), request.into_inner()).await)
    }

    async fn plan(&self, request: Request<PlanRequest>) -> RpcResult<PlanResponse> {
        answer(plans::plan(&self.writer, &caller(request.extensions()), request.into_inner()).await)
    }

    async fn apply_plan(&self, request: Request<ApplyPlanRequest>) -> RpcResult<ApplyPlanResponse> {
        answer(plans::apply(&self.writer, &caller(request.extensions()), request.into_inner()).await)
    }

    async fn plan_rebalance(
        &self,
        request: Request<PlanRebalanceRequest>,
    ) -> RpcResult<PlanRebalanceResponse> {
        self.authorize_everywhere(&request, &[Kind::Pod, Kind::Node])?;
        let mut plan = write::plan_rebalance(&self.replica).await?;
        let mut budget = Budget::new(ANSWER_BYTES_MAX);
        plan.omitted = budget.keep(&mut plan.moves) + budget.keep(&mut plan.held);
        Ok(Response::new(plan))
    }

    async fn get(&self, request: Request<GetRequest>) -> RpcResult<GetResponse> {
        let (_, object) = self
            .find(&caller(request.extensions()), request.get_ref())
            .await?;
        let encoding = request.get_ref().encoding();
        let Document { object, json } = if request.get_ref().managed_fields {
            Document::with_managers(&object, encoding)
        } else {
            Document::of(&object, encoding)
        };
        Ok(Response::new(GetResponse {
            object,
            object_json: json,
        }))
    }

    async fn list(&self, request: Request<ListRequest>) -> RpcResult<ListResponse> {
        let caller = caller(request.extensions());
        let mut request = request.into_inner();
        let kind = self.pin_kind(&mut request.kind).await?;
        let needed = of_list("list", kind, &request.namespace, &request.field_selector);
        self.authorizer.authorize(&caller, &needed)?;
        answer(read::list(&self.reader, &caller, request).await)
    }

    async fn table(&self, request: Request<ListRequest>) -> RpcResult<TableResponse> {
        let caller = caller(request.extensions());
        let mut request = request.into_inner();
        let kind = self.pin_kind(&mut request.kind).await?;
        let needed = of_table(kind, &request.namespace, &request.field_selector);
        self.authorizer.authorize(&caller, &needed)?;
        answer(read::table(&self.reader, &caller, request).await)
    }

    async fn watch(&self, request: Request<WatchRequest>) -> RpcResult<Self::WatchStream> {
        let caller = caller(request.extensions());
        let mut request = request.into_inner();
        let kind = self.pin_kind(&mut request.kind).await?;
        self.authorizer.authorize(
            &caller,
            &of_list("watch", kind, &request.namespace, &request.field_selector),
        )?;
        answer(read::watch(self.reader.clone(), &caller, request).await)
    }

    async fn describe(&self, request: Request<GetRequest>) -> RpcResult<DescribeResponse> {
        let caller = caller(request.extensions());
        let (state, object) = self.find(&caller, request.get_ref()).await?;
        let requests = match object.kind() {
            Kind::Ingress => requests_for(&self.network, &object.key()).await,
            _ => Vec::new(),
        };
        let usage = crate::usage::usage_of(&self.usage, &object);
        let restricted = restricted_description(&state, &caller, &object);
        let is_restricted = restricted.is_some();
        let mut waits = if is_restricted {
            Vec::new()
        } else {
            skep_observe_render::waits(&state, &object, now())
        };
        waits.truncate(WAITS_MAX);
        waits
            .iter_mut()
            .for_each(|wait| shorten(&mut wait.message, WAIT_BYTES_MAX));
        let mut text = restricted.unwrap_or_else(|| {
            skep_observe_render::describe_with_usage(
                &self.replica.settings,
                &state,
                &object,
                &requests,
                usage.as_ref(),
                now(),
            )
        });
        shorten(&mut text, ANSWER_BYTES_MAX);
        Ok(Response::new(DescribeResponse {
            text,
            rollout: Rollout::of(&object),
            waits,
            is_restricted,
        }))
    }

    async fn logs(&self, request: Request<LogsRequest>) -> RpcResult<Self::LogsStream> {
        let caller = caller(request.extensions());
        let request = request.into_inner();
        self.authorizer
            .authorize(&caller, &of_pod("get", "log", &request.namespace, &request.pod))?;
        streams::logs(&self.streams, request).await.map(Response::new)
    }

    async fn exec(&self, request: Request<Streaming<ExecInput>>) -> RpcResult<Self::ExecStream> {
        let caller = caller(request.extensions());
        let mut rest = request.into_inner();
        let first = rest.message().await?.unwrap_or_default();
        // `streams::exec` refuses a first message that opens nothing.
        if let Some(input) = &first.input
            && let Some(needed) = of_stream(input)
        {
            needed
                .iter()
                .try_for_each(|permission| self.authorizer.authorize(&caller, permission))?;
            dynamic_admission::connect(&self.streams, &caller, input).await?;
        }
        exec::open(&self.streams, first, rest).await.map(Response::new)
    }

    async fn api_resources(&self, _: Request<ApiResourcesRequest>) -> RpcResult<ApiResourcesResponse> {
        Ok(Response::new(read::api_resources(&self.replica.view())))
    }

    async fn explain(&self, request: Request<ExplainRequest>) -> RpcResult<ExplainResponse> {
        let request = request.into_inner();
        let text = explain::explain_in(self.replica.view().catalog(), &request.path, request.recursive);
        let mut text = text.map_err(|error| Failure::BadRequest(error.to_string()))?;
        shorten(&mut text, ANSWER_BYTES_MAX);
        Ok(Response::new(ExplainResponse { text }))
    }

    async fn resolve(&self, request: Request<ResolveRequest>) -> RpcResult<ResolveResponse> {
        self.authorize_everywhere(&request, &[Kind::Service, Kind::EndpointSlice, Kind::Pod])?;
        answer(read::resolve_name(&self.replica, &request.into_inner()))
    }

    async fn can_reach(&self, request: Request<CanReachRequest>) -> RpcResult<CanReachResponse> {
        self.authorize_everywhere(
            &request,
            &[Kind::Pod, Kind::Service, Kind::NetworkPolicy, Kind::EgressPolicy],
        )?;
        answer(read::can_reach(&self.replica, &request.into_inner()))
    }

    async fn info(&self, request: Request<InfoRequest>) -> RpcResult<InfoResponse> {
        let mut info = self.membership.info();
        if let Some(Identity::Server { .. }) = request.extensions().get() {
            // Other servers know this one's address; its socket is only reachable on its own machine.
            info.addresses.clear();
        }
        Ok(Response::new(info))
    }
}
