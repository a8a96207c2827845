//! The service `skep.v1.Metrics`. Each call authorizes itself.

use std::sync::Arc;

use skep_access::{Attributes, allows};
use skep_api::{Kind, ObjectKey, Struct};
use skep_grpc::metrics_server::Metrics;
use skep_observe_metrics::advice;
use skep_observe_verdict::Finding;
use skep_proto::{
    AdviseRequest, AdviseResponse, PingRequest, PingResponse, SummaryRequest, SummaryResponse, TopResponse,
    UsageQuery,
};
use tonic::{Request, Response, Status};

use crate::{
    authorize::caller,
    failure::Failure,
    metrics::Monitor,
    read::{Budget, kind_named},
    streams::{self, Streams},
    usage::queries,
    verdict::{SUMMARIZED, Verdict},
};

const FINDINGS_BYTES_MAX: usize = 2 << 20;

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
        let (rows, r#continue) = queries::top_rows(&self.monitor.usage, kind, query)?;
        Ok(Response::new(TopResponse { rows, r#continue }))
    }

    /// The findings about the objects of a namespace that the caller may list.
    async fn findings_in(&self, request: &Request<SummaryRequest>) -> Result<Vec<Finding>, Failure> {
        let namespace = &request.get_ref().namespace;
        let list = |kind| Attributes::collection("list", kind, namespace);
        self.authorize(request, &list(Kind::Pod))?;
        // The findings of a site's copy do not know their objects.
        self.monitor.replica.check_is_live()?;
        let key = ObjectKey::cluster(namespace);
        if self
            .monitor
            .replica
            .view()
            .object(Kind::Namespace, &key)
            .is_none()
        {
            return Err(Failure::NotFound(Kind::Namespace, key));
        }
        let user = caller(request.extensions()).user;
        let Verdict {
            state, mut findings, ..
        } = self.monitor.judge.verdict().await;
        findings.retain(|finding| {
            let subject = finding.object.as_ref();
            subject
                .is_some_and(|(kind, key)| key.namespace == *namespace && allows(&state, &user, &list(*kind)))
        });
        // It names a machine's fault.
        findings.iter_mut().for_each(|finding| finding.caused_by.clear());
        Ok(findings)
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
            limit,
            r#continue,
        } = request.get_ref().clone();
        self.authorize(&request, &read_usage(Kind::Pod, &ObjectKey::new(&namespace, "")))?;
        let query = UsageQuery {
            namespace,
            name,
            limit,
            r#continue,
            ..UsageQuery::default()
        };
        let kinds = self.advised_kinds(&kind)?;
        for kind in &kinds {
            self.authorize(&request, &read(*kind, &queries::key(*kind, &query)))?;
        }
        let (advice, r#continue) = queries::advice(&self.monitor.usage, &kinds, &query)?;
        Ok(Response::new(AdviseResponse { advice, r#continue }))
    }

    async fn summary(&self, request: Request<SummaryRequest>) -> Result<Response<SummaryResponse>, Status> {
        let (summary, findings) = if request.get_ref().namespace.is_empty() {
            for kind in SUMMARIZED {
                self.authorize(&request, &Attributes::collection("list", kind, ""))?;
            }
            let verdict = self.monitor.judge.verdict().await;
            (
                Struct::of(&self.monitor.judge.status(&verdict)).ok(),
                verdict.findings,
            )
        } else {
            (None, self.findings_in(&request).await?)
        };
        let mut findings = findings.iter().map(Finding::to_message).collect();
        let findings_omitted = Budget::new(FINDINGS_BYTES_MAX).keep(&mut findings);
        Ok(Response::new(SummaryResponse {
            summary,
            findings,
            findings_omitted,
        }))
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
