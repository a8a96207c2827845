//! The service `skep.v1.Mesh`.

use std::{sync::Arc, time::Duration};

use skep_admission::plugins::mutual_tls::is_meshed;
use skep_api::{Kind, ObjectKey, Pod, mtls::SpiffeId};
use skep_grpc::mesh_server::Mesh;
use skep_observe_metrics::flows;
use skep_pki::{Certificate, Identity, Validity};
use skep_proto::{ConnectionsQuery, ConnectionsResponse, MeshCertificate, MeshCertificateRequest};
use skep_state::State;
use tonic::{Request, Response, Status};

use crate::{
    authorize::{Authorizer, caller, check_own_node},
    blocking::long,
    clock::now,
    failure::Failure,
    grpc::read_usage,
    join::{self, Authorities},
    usage::Usage,
};

/// Agents renew daily; the rest is for nodes that are cut off.
const LIFETIME: Duration = Duration::from_secs(30 * 24 * 3600);

/// `skep.v1.Mesh`.
#[derive(Clone)]
pub(crate) struct MeshService {
    pub authorizer: Arc<Authorizer>,
    pub usage: Arc<Usage>,
}

#[tonic::async_trait]
impl Mesh for MeshService {
    async fn issue_certificate(
        &self,
        request: Request<MeshCertificateRequest>,
    ) -> Result<Response<MeshCertificate>, Status> {
        let (_, extensions, request) = request.into_parts();
        let state = self.authorizer.replica.view();
        check_own_node(extensions.get::<Identity>(), &request.node)?;
        if let Some(certificate) = extensions.get::<Arc<Certificate>>() {
            join::check_own(&state, &request.node, certificate)?;
        }
        Ok(Response::new(issue(&state, &request)?))
    }

    async fn top_connections(
        &self,
        request: Request<ConnectionsQuery>,
    ) -> Result<Response<ConnectionsResponse>, Status> {
        let namespace = request.get_ref().namespace.as_str();
        let attributes = read_usage(Kind::Pod, &ObjectKey::new(namespace, ""));
        self.authorizer
            .authorize(&caller(request.extensions()), &attributes)?;
        let flows = long(|| {
            let state = self.authorizer.replica.view();
            let window = self.usage.window();
            let now = now();
            let pods = state.list::<Pod>(Some(namespace).filter(|name| !name.is_empty()));
            flows::by_workload(
                pods.filter_map(|pod| window.pod_usage(pod, now))
                    .flat_map(|usage| &usage.flows),
            )
        });
        Ok(Response::new(ConnectionsResponse { flows }))
    }
}

fn issue(state: &State, request: &MeshCertificateRequest) -> Result<MeshCertificate, Failure> {
    let id = SpiffeId::parse(&request.spiffe_id).ok_or_else(|| {
        Failure::BadRequest("spiffe_id must be spiffe://cluster.local/ns/NAMESPACE/sa/NAME or spiffe://cluster.local/node/NAME".to_owned())
    })?;
    if !runs_on(state, &id, &request.node) {
        return Err(Failure::Denied(format!(
            "node {} runs nothing with mutual TLS as {id}",
            request.node
        )));
    }
    let authorities = Authorities::load(state)?;
    let issued = authorities
        .active
        .issue_workload(&request.csr_pem, &id, Validity::from(now(), LIFETIME));
    Ok(MeshCertificate {
        chain_pem: issued.map_err(|error| Failure::BadRequest(error.to_string()))?,
        ca_bundle_pem: authorities.trusted(now())?.to_pem(),
    })
}

fn runs_on(state: &State, id: &SpiffeId, node: &str) -> bool {
    match id {
        SpiffeId::Node(name) => name == node,
        SpiffeId::Account(_) => state
            .pods_on(node)
            .any(|pod| SpiffeId::of(pod) == *id && is_meshed(state, pod)),
    }
}
