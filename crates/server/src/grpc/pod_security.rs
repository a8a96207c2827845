//! The service `skep.v1.PodSecurity`.

use std::sync::Arc;

use skep_access::Attributes;
use skep_admission_pod_security::audit::Report;
use skep_api::{Kind, ObjectKey, convert};
use skep_grpc::pod_security_server::PodSecurity;
use skep_proto::{ImageSearchRequest, ImageSearchResponse, PodAuditRequest, PodAuditResponse};
use skep_state::State;
use tonic::{Request, Response, Status};

use crate::{
    authorize::{self, Authorizer},
    blocking::long,
    failure::Failure,
    image_policy,
};

const TERM_BYTES_MAX: usize = 512;

pub(crate) struct PodSecurityService(pub Arc<Authorizer>);

#[tonic::async_trait]
impl PodSecurity for PodSecurityService {
    async fn audit(&self, request: Request<PodAuditRequest>) -> Result<Response<PodAuditResponse>, Status> {
        let caller = authorize::caller(request.extensions());
        let PodAuditRequest { namespace, standard } = request.into_inner();
        self.0
            .authorize(&caller, &Attributes::collection("list", Kind::Pod, &namespace))?;
        let standard = standard.parse().map_err(Failure::BadRequest)?;
        let state = self.0.replica.read(false).await?;
        let namespace = scope(&state, &namespace)?;
        let report = long(|| Report::of(&state, namespace, standard));
        Ok(Response::new(PodAuditResponse {
            text: report.to_string(),
            passed: report.failing_pods == 0,
            report: convert::struct_from_value(serde_json::json!(report)),
        }))
    }

    async fn search_images(
        &self,
        request: Request<ImageSearchRequest>,
    ) -> Result<Response<ImageSearchResponse>, Status> {
        let caller = authorize::caller(request.extensions());
        let ImageSearchRequest { namespace, term } = request.into_inner();
        self.0
            .authorize(&caller, &Attributes::collection("list", Kind::Pod, &namespace))?;
        if !(1..=TERM_BYTES_MAX).contains(&term.len()) {
            let message = format!("name a vulnerability or a package, in at most {TERM_BYTES_MAX} bytes");
            return Err(Failure::BadRequest(message).into());
        }
        let state = self.0.replica.read(false).await?;
        let namespace = scope(&state, &namespace)?;
        let images = long(|| image_policy::search(&state, namespace, &term));
        Ok(Response::new(ImageSearchResponse { images }))
    }
}

/// `None` for all namespaces. A misspelled one must not look like one without findings.
fn scope<'a>(state: &State, namespace: &'a str) -> Result<Option<&'a str>, Failure> {
    let key = ObjectKey::cluster(namespace);
    match namespace {
        "" => Ok(None),
        _ if state.object(Kind::Namespace, &key).is_some() => Ok(Some(namespace)),
        _ => Err(Failure::NotFound(Kind::Namespace, key)),
    }
}
