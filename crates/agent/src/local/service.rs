//! Implementation of the service `skep.v1.Local`.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt, stream::BoxStream};
use skep_agent_node::{clock, link::LinkState};
use skep_api::{Object, ObjectKey, Pod, convert};
use skep_grpc::local_server::Local;
use skep_proto::{
    FalcoRequest, FalcoResponse, LocalPodsRequest, LocalPodsResponse, LogChunk, LogsRequest, ShutdownRequest,
    ShutdownResponse,
};
use tonic::{Request, Response, Status};

use super::Handles;
use crate::{
    alerts,
    streams::{self, Refusal},
};

/// Implements `skep.v1.Local`.
pub(super) struct LocalService {
    handles: Arc<Handles>,
}

impl LocalService {
    pub(super) fn new(handles: Arc<Handles>) -> Self {
        Self { handles }
    }

    /// A pod with its last reported status.
    fn pod(&self, pod: &Pod) -> Object {
        let mut pod = pod.clone();
        if let Some(status) = self.handles.outbox.status(&pod.metadata.uid) {
            pod.status = status;
        }
        pod.into()
    }
}

#[tonic::async_trait]
impl Local for LocalService {
    type LogsStream = BoxStream<'static, Result<LogChunk, Status>>;

    async fn pods(&self, _: Request<LocalPodsRequest>) -> Result<Response<LocalPodsResponse>, Status> {
        let handles = &self.handles;
        let (server, since, why) = match handles.link.state() {
            LinkState::Up(server) => (server, 0, String::new()),
            LinkState::CutOff { since, why, .. } => (String::new(), since.as_millis(), why),
        };
        let pods = handles.roster.all();
        Ok(Response::new(LocalPodsResponse {
            node_name: handles.config.node_name.clone(),
            cluster_id: handles.identity.cluster().to_owned(),
            server,
            cut_off_since_millis: since,
            pods: pods
                .iter()
                .map(|pod| convert::to_struct(&self.pod(pod)))
                .collect(),
            from_checkpoint: handles.roster.is_from_checkpoint(),
            cut_off_why: why,
            evidence: Some(handles.health.evidence.evidence(clock::now())),
        }))
    }

    async fn falco(&self, request: Request<FalcoRequest>) -> Result<Response<FalcoResponse>, Status> {
        alerts::take_falco(&self.handles.alert_monitor, &request.get_ref().line).await?;
        Ok(Response::new(FalcoResponse {}))
    }

    async fn shutdown(
        &self,
        request: Request<ShutdownRequest>,
    ) -> Result<Response<ShutdownResponse>, Status> {
        let request = request.into_inner();
        let grace_period = match request.grace_period_millis {
            0 => self.handles.config.shutdown_grace_period,
            millis => Duration::from_millis(millis),
        };
        if request.cancel {
            self.handles.shutdown.cancel().await;
        } else if grace_period.is_zero() {
            return Err(Status::failed_precondition(
                "the agent runs with --shutdown-grace-period 0: give the time with --grace-period",
            ));
        } else {
            let outcome = self.handles.shutdown.request(grace_period).await;
            outcome.map_err(Status::failed_precondition)?;
        }
        Ok(Response::new(ShutdownResponse {}))
    }

    async fn logs(&self, request: Request<LogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        let request = request.into_inner();
        let namespace = Some(request.namespace.as_str()).filter(|name| !name.is_empty());
        let key = ObjectKey::new(namespace.unwrap_or("default"), &request.pod);
        let Some(uid) = self.handles.roster.uid(&key) else {
            return Err(Status::not_found(format!("pod {key} is not on this node")));
        };
        let log = streams::log(&self.handles.streams, &uid, &request)
            .await
            .map_err(status)?;
        let chunks = log.map(|chunk| match chunk {
            Ok(data) => Ok(LogChunk { data: data.to_vec() }),
            Err(refusal) => Err(status(refusal)),
        });
        Ok(Response::new(chunks.boxed()))
    }
}

fn status(Refusal { reason, message }: Refusal) -> Status {
    match reason {
        "NotFound" => Status::not_found(message),
        "BadRequest" => Status::invalid_argument(message),
        _ => Status::internal(message),
    }
}
