//! The phases of a request on an Ingress route, in order: access checks, login, forwarding, response headers.

use http::{
    Request, Response,
    header::{AUTHORIZATION, ORIGIN},
};
use hyper::body::Body;

use super::{
    Reply, attempts::Proxied, context::RequestContext, direct::Direct, edits::Edits, entry::Entry, gate,
};
use crate::upstream::{Cause, Upload};

impl RequestContext<'_> {
    pub(super) async fn answer(self, request: Request<Upload>, mut entry: Entry) -> Response<Reply> {
        let options = &*self.route.options;
        let cors_origin = request
            .headers()
            .get(ORIGIN)
            .filter(|_| options.cors.enabled)
            .cloned();
        let mut edits = Edits::default();
        for (effect, name, value) in self.expand_rules(&options.headers, request.headers()) {
            edits.push(effect, name, value);
        }
        let head = (!options.error_pages.is_empty()).then(|| request.headers().clone());
        let mut outcome = self.outcome(request, &mut edits, &mut entry).await;
        if let Some(head) = head {
            outcome = Box::pin(self.with_error_page(outcome, head, &mut entry)).await;
        }
        let is_preflight = matches!(outcome, Err(Direct::Preflight));
        let mut response = match outcome {
            Ok(passed) => passed.into_response(self.worker, options.read_timeout, entry),
            Err(answer) => answer.into_response(entry),
        };
        edits.apply(response.status(), response.headers_mut());
        options
            .cors
            .apply(cors_origin.as_ref(), is_preflight, response.headers_mut());
        response
    }

    async fn outcome(
        self,
        mut request: Request<Upload>,
        edits: &mut Edits,
        entry: &mut Entry,
    ) -> Result<Proxied, Direct> {
        let options = &*self.route.options;
        if let Some(answer) = gate::check(self, request.headers()) {
            return Err(answer);
        }
        let admitted = if options
            .body_max
            .is_some_and(|max| request.body().size_hint().lower() > max)
        {
            Err(Direct::from(Cause::TooLong))
        } else if options.auth.is_required() {
            Box::pin(self.log_in(request.headers(), edits)).await
        } else {
            Ok(Vec::new())
        };
        let identity = match admitted {
            Ok(identity) => identity,
            Err(answer) => {
                Box::pin(Upload::discard(request)).await;
                return Err(answer);
            }
        };
        let mut changes = self.request_changes(&options.headers, request.headers());
        changes.extend(self.certificate_headers().into_iter().chain(identity));
        if options.auth.basic.is_some() {
            request.headers_mut().remove(AUTHORIZATION);
        }
        self.forward(request, changes, edits, entry.access.as_deref_mut())
            .await
    }
}
