//! The protocols between a node and a CSI driver: Kubernetes' plugin registration, and the node service of CSI 1.x.
//! Each call dials anew, so a driver may restart at any time.

pub mod messages;

use std::{error::Error as _, iter, path::PathBuf, time::Duration};

use hyper_util::rt::TokioIo;
use prost::Message;
use tokio::{net::UnixStream, time::timeout};
use tonic::{
    Code, Request, Status,
    client::Grpc,
    transport::{Endpoint, Uri},
};
use tonic_prost::ProstCodec;

use self::messages::{
    Expand, NodeCapabilities, NodeInfo, PluginInfo, Publish, Registration, Stage, Stats, StatsRequest,
    Teardown,
};

/// For calls that change a volume; the kubelet's.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(120);

const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

const MESSAGE_BYTES_MAX: usize = 1024;

const REGISTRATION: &str = "pluginregistration.Registration";
const NODE: &str = "csi.v1.Node";

/// The Unix socket of a driver, or of its registrar.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Socket(pub PathBuf);

/// A failed call.
#[derive(Debug, thiserror::Error)]
#[error("{method}: {message}")]
pub struct CallError {
    method: &'static str,
    code: Code,
    message: String,
}

type Result<T> = std::result::Result<T, CallError>;

impl CallError {
    /// False if the driver may have done the work, or may still do it: the call then has to be undone like a successful one.
    pub const fn is_final(&self) -> bool {
        !matches!(
            self.code,
            Code::Cancelled
                | Code::DeadlineExceeded
                | Code::Unavailable
                | Code::ResourceExhausted
                | Code::Aborted
        )
    }

    /// True if the driver does not know the volume.
    pub const fn is_not_found(&self) -> bool {
        matches!(self.code, Code::NotFound)
    }
}

#[expect(
    clippy::missing_errors_doc,
    reason = "each is one call, which fails with a CallError"
)]
impl Socket {
    /// Asks a registrar for its driver.
    pub async fn plugin_info(&self) -> Result<PluginInfo> {
        self.call(REGISTRATION, "GetInfo", (), QUERY_TIMEOUT).await
    }

    /// Tells a registrar the result.
    pub async fn notify(&self, result: Registration) -> Result<()> {
        self.call(REGISTRATION, "NotifyRegistrationStatus", result, QUERY_TIMEOUT)
            .await
    }

    /// A cloud's driver may take long, as it asks the cloud.
    pub async fn node_info(&self) -> Result<NodeInfo> {
        self.call(NODE, "NodeGetInfo", (), CHANGE_TIMEOUT).await
    }

    /// The optional calls that the driver has.
    pub async fn capabilities(&self) -> Result<NodeCapabilities> {
        self.call(NODE, "NodeGetCapabilities", (), QUERY_TIMEOUT).await
    }

    /// Prepares a volume for the node's pods; idempotent.
    pub async fn stage(&self, request: Stage) -> Result<()> {
        self.call(NODE, "NodeStageVolume", request, CHANGE_TIMEOUT).await
    }

    /// Places a volume for one pod; idempotent.
    pub async fn publish(&self, request: Publish) -> Result<()> {
        self.call(NODE, "NodePublishVolume", request, CHANGE_TIMEOUT)
            .await
    }

    /// Undoes [`Self::publish`].
    pub async fn unpublish(&self, request: Teardown) -> Result<()> {
        self.call(NODE, "NodeUnpublishVolume", request, CHANGE_TIMEOUT)
            .await
    }

    /// Undoes [`Self::stage`].
    pub async fn unstage(&self, request: Teardown) -> Result<()> {
        self.call(NODE, "NodeUnstageVolume", request, CHANGE_TIMEOUT)
            .await
    }

    /// Grows the file system of a published volume.
    pub async fn expand(&self, request: Expand) -> Result<()> {
        self.call(NODE, "NodeExpandVolume", request, CHANGE_TIMEOUT).await
    }

    /// The usage of a published volume.
    pub async fn stats(&self, request: StatsRequest) -> Result<Stats> {
        self.call(NODE, "NodeGetVolumeStats", request, QUERY_TIMEOUT)
            .await
    }

    /// Any unary call; device plug-ins are reached in the same way.
    pub async fn call<A: Message + Default + 'static>(
        &self,
        service: &str,
        method: &'static str,
        request: impl Message + 'static,
        limit: Duration,
    ) -> Result<A> {
        let mut request = Request::new(request);
        request.set_timeout(limit);
        let call = async {
            let path = format!("/{service}/{method}")
                .parse()
                .expect("names are parts of a path");
            let mut grpc = Grpc::new(self.channel());
            grpc.ready()
                .await
                .map_err(|error| Status::from_error(error.into()))?;
            grpc.unary(request, path, ProstCodec::default()).await
        };
        let started = tokio::time::Instant::now();
        let (code, mut message) = match timeout(limit, call).await {
            Ok(Ok(answer)) => return Ok(answer.into_inner()),
            // Only errors of the transport have a source.
            Ok(Err(status)) if started.elapsed() < limit => {
                match iter::successors(status.source(), |error| (*error).source()).last() {
                    Some(cause) => (Code::Unavailable, format!("{}: {cause}", self.0.display())),
                    None => (
                        status.code(),
                        format!("{:?}: {}", status.code(), status.message()),
                    ),
                }
            }
            _ => (
                Code::DeadlineExceeded,
                format!("no answer within {} s", limit.as_secs()),
            ),
        };
        message.truncate(message.floor_char_boundary(MESSAGE_BYTES_MAX));
        Err(CallError {
            method,
            code,
            message,
        })
    }

    /// A connection that is dialled at its first use.
    pub fn channel(&self) -> tonic::transport::Channel {
        let path = self.0.clone();
        let connector = tower::service_fn(move |_: Uri| {
            let path = path.clone();
            async move { UnixStream::connect(path).await.map(TokioIo::new) }
        });
        Endpoint::from_static("http://localhost").connect_with_connector_lazy(connector)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_silent_driver_times_out_and_may_have_done_the_work() {
        let directory = tempfile::tempdir().unwrap();
        let socket = Socket(directory.path().join("csi.sock"));
        let _listener = tokio::net::UnixListener::bind(&socket.0).unwrap();
        let error = socket.stage(Stage::default()).await.unwrap_err();
        assert_eq!(error.to_string(), "NodeStageVolume: no answer within 120 s");
        assert!(!error.is_final());
    }

    #[tokio::test]
    async fn a_missing_socket_is_named() {
        let error = Socket("/nonexistent/csi.sock".into())
            .capabilities()
            .await
            .unwrap_err();
        assert_eq!(
            error.to_string(),
            "NodeGetCapabilities: /nonexistent/csi.sock: No such file or directory (os error 2)"
        );
    }
}
