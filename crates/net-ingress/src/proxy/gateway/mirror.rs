//! The filter `RequestMirror`: copies of a request whose answers and failures count for nothing.

use std::{sync::Arc, time::Duration};

use http::{HeaderName, HeaderValue, Request, header::CONTENT_LENGTH};
use hyper::body::Body;
use tokio::{sync::Semaphore, time::timeout};

use crate::{
    proxy::{attempts::Attempts, context::RequestContext, direct::Direct, edits, send::address},
    routes::Route,
    upstream::{EndpointChoice, Upload},
};

/// Copies in progress; beyond these, a slow mirror gets no more.
static PERMITS: Semaphore = Semaphore::const_new(1024);

const COPY_TIMEOUT: Duration = Duration::from_secs(30);

impl RequestContext<'_> {
    /// Reads the body ahead, and sends the copies. A body that the spool has no room for is not mirrored.
    pub(super) async fn mirror(
        self,
        routes: &[&Arc<Route>],
        request: &mut Request<Upload>,
        changes: &[(HeaderName, HeaderValue)],
    ) -> Result<(), Direct> {
        if !request.body().is_end_stream() {
            let length = request
                .body_mut()
                .buffer(&self.worker.proxy.spool, self.route.options.send_timeout)
                .await?;
            if let Some(length) = length {
                request.headers_mut().insert(CONTENT_LENGTH, length.into());
            }
        }
        for route in routes {
            let (Some(mut copy), Ok(permit)) = (Upload::copy(request), PERMITS.try_acquire()) else {
                break;
            };
            let protocol = self.protocol(&route.options, &route.upstream.endpoints(), request.version());
            self.introduce(copy.headers_mut());
            edits::replace(copy.headers_mut(), changes.iter().cloned());
            if address(&mut copy, None, protocol).is_none() {
                continue;
            }
            let worker = Arc::clone(self.worker);
            let route = Arc::clone(route);
            tokio::spawn(async move {
                let attempts = Attempts {
                    worker: &worker,
                    options: &route.options,
                    upstream: &route.upstream,
                    protocol,
                    choice: EndpointChoice::Any,
                    upgrade: None,
                };
                if let Ok((_, Ok(passed))) = timeout(COPY_TIMEOUT, attempts.send(copy)).await {
                    passed.into_head(&worker);
                }
                drop(permit);
            });
        }
        Ok(())
    }
}
