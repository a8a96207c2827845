//! Reads custom metrics: from pods through their agents, from extension servers, or from the addresses that the operator has configured.

use std::{path::Path, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::join_all;
use http::{Request, header::AUTHORIZATION, request::Builder};
use skep_api::{
    APIService, HorizontalPodAutoscaler, MetricSpec, ObjectKey,
    autoscaling::{Extensions, METRICS, Metric, Origin, Source},
};
use skep_controllers::autoscaler::{Series, query};
use skep_http::{Options, Trust};
use tokio::{sync::Semaphore, time::timeout};

use super::adapter::{self, MetricResult};
use crate::{
    outbound::{self, Route},
    tasks::autoscaling::Autoscaling,
};

/// Of a request, with its wait for a permit.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The most requests in flight for one autoscaler.
const REQUESTS_MAX: usize = 16;

const BODY_BYTES_MAX: usize = 4 << 20;

/// The way to a source of metrics, and the certificates that it may present.
type Peer = (Route, Trust);

struct Fetch<'a> {
    autoscaling: &'a Arc<Autoscaling>,
    autoscaler: &'a HorizontalPodAutoscaler,
    metric: Metric<'a>,
    source: Source,
    /// Queried instead of the default source.
    adapter: Option<APIService>,
    permits: &'a Semaphore,
}

/// One answer for each of the autoscaler's metrics; an empty one for resources.
pub(super) async fn all(
    autoscaling: &Arc<Autoscaling>,
    autoscaler: &HorizontalPodAutoscaler,
) -> Vec<MetricResult> {
    let sources = Extensions::of(autoscaler).sources;
    let permits = &Semaphore::new(REQUESTS_MAX);
    let mut answers = Vec::new();
    for metric in autoscaler.spec.metrics.iter().filter_map(MetricSpec::metric) {
        let source = sources.get(metric.name).cloned();
        let adapter = adapter::of(&autoscaling.replica.view(), &metric).filter(|_| source.is_none());
        answers.push(
            Fetch {
                autoscaling,
                autoscaler,
                metric,
                source: source.unwrap_or_default(),
                adapter,
                permits,
            }
            .answer(),
        );
    }
    join_all(answers).await
}

impl Fetch<'_> {
    async fn answer(self) -> MetricResult {
        if self.metric.custom.is_none() {
            return Ok(Vec::new());
        }
        if let Some(service) = &self.adapter {
            let pending =
                adapter::query_metric(&self.autoscaling.streams, service, self.autoscaler, &self.metric);
            return self.within_limits(pending).await;
        }
        if let Origin::Configured(name) = &self.source.origin {
            return self.query_configured(name).await;
        }
        let pods = query::pods_to_query(
            &self.autoscaling.replica.view(),
            self.autoscaler,
            &self.source.origin,
        )?;
        let answers = join_all(pods.into_iter().map(|(pod, port)| self.scrape_pod(pod, port))).await;
        // Single pods that do not answer count as pods without a sample.
        match answers.first() {
            Some(first) if answers.iter().all(Result::is_err) => first.clone(),
            _ => Ok(answers.into_iter().flatten().flatten().collect()),
        }
    }

    async fn scrape_pod(&self, pod: ObjectKey, port: u16) -> MetricResult {
        let base = format!("http://localhost:{port}");
        let name = pod.name.clone();
        let peer = (Route::Pod(pod, port), Trust::Machine);
        match &self.source.path {
            Some(path) => self.number(Request::get(base + path), peer, Some(name)).await,
            None => self.query(Request::builder(), &base, peer).await,
        }
    }

    async fn query_configured(&self, name: &str) -> MetricResult {
        let namespace = &self.autoscaler.metadata.namespace;
        let configured = self
            .autoscaling
            .config
            .metric_source(name, namespace)
            .ok_or_else(|| {
                format!(
                    "the leader's --autoscaling-config has no metric source {name} for namespace \
                {namespace}; the annotation {METRICS} can name a Service instead"
                )
            })?;
        let mut request = Request::builder();
        let mut trust = Trust::Machine;
        if let Some(file) = &configured.ca_file {
            trust = Trust::of_bundle(read(file).await?);
        }
        if let Some(file) = &configured.authorization_file {
            request = request.header(AUTHORIZATION, read(file).await?.trim().as_bytes());
        }
        let peer = (Route::Direct, trust);
        match (&configured.prometheus, &configured.url) {
            (Some(base), _) if self.source.field.is_none() => self.query(request, base, peer).await,
            (_, Some(url)) if self.source.query.is_none() => self.number(request.uri(url), peer, None).await,
            (Some(_), _) => Err(format!(
                "source {name} is a Prometheus: write query in place of field"
            )),
            (None, _) => Err(format!("source {name} is no Prometheus: leave out query")),
        }
    }

    async fn query(&self, request: Builder, base: &str, peer: Peer) -> MetricResult {
        let promql = query::promql(&self.metric, &self.source, &self.autoscaler.metadata.namespace)?;
        let mut url = format!("{}/api/v1/query?query=", base.trim_end_matches('/'));
        url.extend(form_urlencoded::byte_serialize(promql.as_bytes()));
        let (status, body) = self.send(request.uri(url), peer).await?;
        query::series(status, &body)
    }

    async fn number(&self, request: Builder, peer: Peer, pod: Option<String>) -> MetricResult {
        let (status, body) = self.send(request, peer).await?;
        Ok(vec![Series {
            pod,
            value: query::number(status, &body, self.source.field.as_deref())?,
        }])
    }

    async fn send(&self, request: Builder, (route, trust): Peer) -> Result<(u16, Bytes), String> {
        let request = request.body(Bytes::new()).map_err(|error| error.to_string())?;
        let options = Options {
            timeout: TIMEOUT,
            body_bytes_max: BODY_BYTES_MAX,
            trust,
        };
        let exchange = async {
            outbound::send(&self.autoscaling.streams, &route, request, &options)
                .await
                .map_err(|error| error.to_string())
        };
        let response = self.within_limits(exchange).await?;
        Ok((response.status().as_u16(), response.into_body()))
    }

    async fn within_limits<T>(&self, request: impl Future<Output = Result<T, String>>) -> Result<T, String> {
        let permitted = async {
            let _permit = self.permits.acquire().await;
            request.await
        };
        let answer = timeout(TIMEOUT, permitted).await;
        answer.map_err(|_| format!("no answer within {} s", TIMEOUT.as_secs()))?
    }
}

async fn read(file: &Path) -> Result<String, String> {
    let text = tokio::fs::read_to_string(file)
        .await
        .map_err(|error| format!("the leader cannot read {}: {error}", file.display()))?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}
