//! The service `skep.v1.Nodes`.

use std::sync::Arc;

use skep_grpc::nodes_server::Nodes;
use skep_proto::{RemoveNodeRequest, RemoveNodeResponse};
use tonic::{Request, Response, Status};

use crate::agent_registry::{Agents, remove_node};

/// `skep.v1.Nodes`.
#[derive(Clone)]
pub(crate) struct NodesService(pub Arc<Agents>);

#[tonic::async_trait]
impl Nodes for NodesService {
    async fn remove(
        &self,
        request: Request<RemoveNodeRequest>,
    ) -> Result<Response<RemoveNodeResponse>, Status> {
        Ok(Response::new(remove_node(&self.0, request.get_ref()).await?))
    }
}
