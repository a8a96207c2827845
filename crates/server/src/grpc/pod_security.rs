//! The service `skep.v1.PodSecurity`.

use std::sync::Arc;

use skep_access::Attributes;
use skep_admission_pod_security::audit::Report;
use skep_api::{Kind, ObjectKey, convert};
use skep_grpc::pod_security_server::PodSecurity;
use skep_proto::{PodAuditRequest, PodAuditResponse};
use tonic::{Request, Response, Status};

use crate::{
    authorize::{self, Authorizer},
    blocking::long,
    failure::Failure,
};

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
        let namespace = Some(namespace.as_str()).filter(|name| !name.is_empty());
        if let Some(key) = namespace.map(ObjectKey::cluster)
            && state.object(Kind::Namespace, &key).is_none()
        {
            return Err(Failure::NotFound(Kind::Namespace, key).into());
        }
        let report = long(|| Report::of(&state, namespace, standard));
        Ok(Response::new(PodAuditResponse {
            text: report.to_string(),
            passed: report.failing_pods == 0,
            report: convert::struct_from_value(serde_json::json!(report)),
        }))
    }
}
