//! The service `skep.v1.Metrics`. Each call authorizes itself.

use std::sync::Arc;

use skep_access::Attributes;
use skep_api::{Kind, ObjectKey, Struct};
use skep_grpc::metrics_server::Metrics;
use skep_observe_metrics::advice;
use skep_proto::{
    AdviseRequest, AdviseResponse, PingRequest, PingResponse, SummaryRequest, SummaryResponse, TopResponse,
    UsageQuery,
};
use tonic::{Request, Response, Status};

use crate::{
    authorize::caller,
    failure::Failure,
    metrics::Monitor,
    read::kind_named,
    streams::{self, Streams},
    usage::queries,
    verdict::SUMMARIZED,
};

/// `skep.v1.Metrics`.
#[derive(Clone)]
pub(crate) struct MetricsService {
    pub monitor: Arc<Monitor>,
    pub streams: Arc<Streams>,
}

impl MetricsService {
    fn authorize<T>(&self, request: &Request<T>, attributes: &Attributes) -> Result<(), Failure> {
        self.monitor
            .authorizer
            .authorize(&caller(request.extensions()), attributes)
    }

    fn top(&self, kind: Kind, request: &Request<UsageQuery>) -> Result<Response<TopResponse>, Status> {
        let query = request.get_ref();
        self.authorize(request, &read_usage(kind, &queries::key(kind, query)))?;
        let rows = queries::top_rows(&self.monitor.usage, kind, query)?;
        Ok(Response::new(TopResponse { rows }))
    }

    fn advised_kinds(&self, name: &str) -> Result<Vec<Kind>, Failure> {
        if name.is_empty() {
            return Ok(advice::KINDS.to_vec());
        }
        match kind_named(&self.monitor.replica.view(), name)? {
            kind if advice::KINDS.contains(&kind) => Ok(vec![kind]),
            kind => Err(Failure::BadRequest(format!(
                "there is no advice for a {kind}: name a Deployment, StatefulSet, DaemonSet or CronJob"
            ))),
        }
    }
}

#[tonic::async_trait]
impl Metrics for MetricsService {
    async fn top_nodes(&self, request: Request<UsageQuery>) -> Result<Response<TopResponse>, Status> {
        self.top(Kind::Node, &request)
    }

    async fn top_pods(&self, request: Request<UsageQuery>) -> Result<Response<TopResponse>, Status> {
        self.top(Kind::Pod, &request)
    }

    async fn advise(&self, request: Request<AdviseRequest>) -> Result<Response<AdviseResponse>, Status> {
        let AdviseRequest {
            namespace,
            kind,
            name,
        } = request.get_ref().clone();
        self.authorize(&request, &read_usage(Kind::Pod, &ObjectKey::new(&namespace, "")))?;
        let query = UsageQuery {
            namespace,
            name,
            ..UsageQuery::default()
        };
        let mut advice = Vec::new();
        for kind in self.advised_kinds(&kind)? {
            self.authorize(&request, &read(kind, &queries::key(kind, &query)))?;
            advice.extend(queries::advice(&self.monitor.usage, kind, &query)?);
        }
        Ok(Response::new(AdviseResponse { advice }))
    }

    async fn summary(&self, request: Request<SummaryRequest>) -> Result<Response<SummaryResponse>, Status> {
        for kind in SUMMARIZED {
            self.authorize(&request, &Attributes::collection("list", kind, ""))?;
        }
        let summary = Struct::of(&self.monitor.judge.status().await).ok();
        Ok(Response::new(SummaryResponse { summary }))
    }

    async fn ping(&self, request: Request<PingRequest>) -> Result<Response<PingResponse>, Status> {
        let ping = request.get_ref();
        let (source, (kind, target)) = streams::ping_ends(ping)?;
        // A ping sends packets in the pod's name, as a command in it could.
        self.authorize(
            &request,
            &Attributes::object("create", Kind::Pod, &source).subresource("exec"),
        )?;
        self.authorize(&request, &read(kind, &target))?;
        streams::ping(&self.streams, request.into_inner())
            .await
            .map(Response::new)
    }
}

fn read(kind: Kind, key: &ObjectKey) -> Attributes {
    Attributes::object(if key.name.is_empty() { "list" } else { "get" }, kind, key)
}

pub(crate) fn read_usage(kind: Kind, key: &ObjectKey) -> Attributes {
    Attributes {
        group: "metrics.k8s.io".to_owned(),
        ..read(kind, key)
    }
}
