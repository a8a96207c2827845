//! Sends a request to an endpoint, and after a failure to another one.

use std::{
    io::ErrorKind,
    sync::Arc,
    time::{Duration, Instant},
};

use http::{
    HeaderMap, HeaderValue, Request, Response, StatusCode, Version,
    header::{CONNECTION, UPGRADE},
};
use hyper::{
    body::{Body, Incoming},
    upgrade::OnUpgrade,
};

use super::{Reply, Worker, direct::Direct, entry::Entry, hop, upgrade};
use crate::{
    annotations::{Options, Protocol},
    upstream::{Cause, Endpoint, EndpointChoice, Failure, Limits, Source, Target, Upload, Upstream},
};

/// The connect timeout while there are other endpoints to try, as a node may be lost.
const CONNECT_FIRST: Duration = Duration::from_secs(1);

/// Where and how a request is sent.
pub(super) struct Attempts<'a> {
    pub(super) worker: &'a Arc<Worker>,
    pub(super) options: &'a Options,
    pub(super) upstream: &'a Upstream,
    pub(super) protocol: Protocol,
    pub(super) choice: EndpointChoice,
    pub(super) upgrade: Option<Upgrade>,
}

/// A requested protocol upgrade.
pub(super) struct Upgrade {
    pub(super) protocol: HeaderValue,
    pub(super) client: OnUpgrade,
}

/// An endpoint's response.
pub(super) struct Proxied {
    response: Response<Incoming>,
    /// `None` for a connection with a task of its own.
    source: Option<Source>,
}

impl Attempts<'_> {
    /// The last endpoint that was tried, and its response.
    pub(super) async fn send(
        &self,
        mut request: Request<Upload>,
    ) -> (Option<Arc<Endpoint>>, Result<Proxied, Direct>) {
        let endpoints = self.upstream.current().await;
        let retries = &self.options.retries;
        let mut tried = Vec::new();
        let Some(mut endpoint) = self.upstream.choose(self.choice, &tried) else {
            let status = StatusCode::SERVICE_UNAVAILABLE;
            let why = "The service has no endpoint that is ready.";
            let problem = endpoints.problem.clone();
            return (
                None,
                Err(problem.map_or(Direct::refuse(status, why), |problem| {
                    Direct::Failed(status, why, problem)
                })),
            );
        };
        let until = retries.within.map(|within| Instant::now() + within);
        let mut tries_left = retries.tries;
        loop {
            tries_left -= 1;
            let mut limits = Limits::of(self.options);
            if endpoints.list.len() > tried.len() + 1 && tries_left > 0 && retries.after_timeout {
                limits.connect = limits.connect.min(CONNECT_FIRST);
            }
            let may_repeat = tries_left > 0 && self.upgrade.is_none() && retries.repeats(request.method());
            let copy = may_repeat.then(|| Upload::copy(&request)).flatten();
            let (result, again) = match self.send_to(&endpoint, request, limits).await {
                Ok(passed) if !retries.after_statuses.contains(&passed.status()) => {
                    return (Some(endpoint), Ok(passed));
                }
                Ok(passed) => (Ok(passed), copy),
                Err(Failure::Sent(cause)) => {
                    let copy = copy.filter(|_| self.retries_after(&cause));
                    (Err(cause), copy)
                }
                Err(Failure::Unsent(unsent, cause)) => {
                    endpoint.avoid();
                    let unsent = self.retries_after(&cause).then_some(*unsent);
                    (Err(cause), unsent)
                }
            };
            tried.push(Arc::clone(&endpoint));
            // A connection that was kept alive may break although its endpoint is well.
            let may_be_same = retries.backoff.is_some() || matches!(result, Err(Cause::Broken(_)));
            let same = may_be_same.then(|| Arc::clone(&endpoint));
            let again = again.filter(|_| tries_left > 0 && until.is_none_or(|until| Instant::now() < until));
            match again.and_then(|again| Some((again, self.upstream.choose(self.choice, &tried).or(same)?))) {
                Some(next) => {
                    (request, endpoint) = next;
                    drop(result);
                    if let Some(backoff) = retries.backoff {
                        Box::pin(tokio::time::sleep(backoff)).await;
                    }
                }
                None => {
                    let location = format!(
                        "endpoint {}, asked with backend-protocol {}",
                        endpoint.address,
                        self.protocol.name()
                    );
                    return (
                        Some(endpoint),
                        result.map_err(|cause| Direct::from(cause).at(location)),
                    );
                }
            }
        }
    }

    fn retries_after(&self, cause: &Cause) -> bool {
        let retries = &self.options.retries;
        match cause {
            Cause::Connect(error) if error.kind() == ErrorKind::TimedOut => retries.after_timeout,
            Cause::Silent => retries.after_timeout,
            Cause::Connect(_) | Cause::Broken(_) => retries.after_error,
            Cause::ClientSilent | Cause::ClientBroken | Cause::TooLong => false,
        }
    }

    async fn send_to(
        &self,
        endpoint: &Endpoint,
        mut request: Request<Upload>,
        limits: Limits,
    ) -> Result<Proxied, Failure> {
        let target = &mut Target::new(endpoint, self.protocol, self.options.backend_tls.as_ref());
        target.dialer = self.worker.mesh.as_ref().map(|mesh| mesh.dialer.clone());
        let Some(wanted) = &self.upgrade else {
            let answer = self
                .worker
                .pool
                .send(target, self.protocol, request, limits)
                .await?;
            return Ok(Proxied {
                response: answer.response,
                source: Some(answer.source),
            });
        };
        let headers = request.headers_mut();
        headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
        headers.insert(UPGRADE, wanted.protocol.clone());
        let sending = upgrade::send(self.worker, wanted.client.clone(), target, request, limits);
        Ok(Proxied {
            response: Box::pin(sending).await?,
            source: None,
        })
    }
}

impl Proxied {
    pub(super) fn status(&self) -> StatusCode {
        self.response.status()
    }

    /// Status and headers. The connection is kept if there is no body.
    pub(super) fn into_head(self, worker: &Worker) -> (StatusCode, HeaderMap) {
        let (head, body) = self.response.into_parts();
        if let Some(Source::Http1(pooled)) = self.source.filter(|_| body.is_end_stream()) {
            worker.pool.idle.keep(pooled);
        }
        (head.status, head.headers)
    }

    /// The response for the client; `limit` is the timeout between two reads of its body.
    pub(super) fn into_response(
        self,
        worker: &Arc<Worker>,
        limit: Duration,
        mut entry: Entry,
    ) -> Response<Reply> {
        let Self { mut response, source } = self;
        entry.status = response.status();
        if source.is_some() || response.status() != StatusCode::SWITCHING_PROTOCOLS {
            hop::strip_answer(response.headers_mut());
        }
        *response.version_mut() = Version::HTTP_11;
        response.map(|body| match source {
            Some(source) => Reply::endpoint(body, source, limit, worker, entry),
            None => Reply::other(body, entry),
        })
    }
}
