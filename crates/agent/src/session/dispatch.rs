//! Opens the tunnels that the server requests, and dispatches each by its purpose.

use std::sync::Arc;

use skep_proto::{
    OpenTunnel, RunOptions, TunnelError, TunnelUp, error_messages::UNKNOWN_PURPOSE, open_tunnel::Purpose,
    tunnel_up::Message as Up,
};
use tokio::{sync::mpsc, task::JoinSet};
use tokio_stream::wrappers::ReceiverStream;

use super::{
    attach, blob,
    connect::Client,
    copy, exec, image, logs, ping, port_forward, process,
    tunnel::{Tunnel, TunnelHandles},
    volume,
};
use crate::streams::Refusal;

/// Streams at the same time.
const TUNNELS_MAX: usize = 256;

/// The streams that are open.
pub(super) struct Tunnels {
    handles: Arc<TunnelHandles>,
    client: Client,
    tasks: JoinSet<()>,
}

impl Tunnels {
    pub(super) fn new(handles: Arc<TunnelHandles>, client: Client) -> Self {
        Self {
            handles,
            client,
            tasks: JoinSet::new(),
        }
    }

    /// Opens a stream that the server requests.
    pub(super) fn open(&mut self, open: OpenTunnel) {
        let handles = Arc::clone(&self.handles);
        let client = self.client.clone();
        let full = self.tasks.len() >= TUNNELS_MAX;
        self.tasks.spawn(async move {
            if let Err(error) = serve(handles, client, open, full).await {
                tracing::debug!(%error, "a tunnel broke");
            }
        });
    }

    /// Waits for a stream to end; for ever where there is none.
    pub(super) async fn reap(&mut self) {
        if self.tasks.join_next().await.is_none() {
            std::future::pending::<()>().await;
        }
    }
}

async fn serve(
    handles: Arc<TunnelHandles>,
    mut client: Client,
    open: OpenTunnel,
    full: bool,
) -> Result<(), tonic::Status> {
    let (up, messages) = mpsc::channel(16);
    let accept = TunnelUp {
        message: Some(Up::Accept(open.tunnel_id)),
    };
    let _ = up.send(accept).await;
    let down = client.tunnel(ReceiverStream::new(messages)).await?.into_inner();
    let mut tunnel = Tunnel {
        handles,
        pod_uid: open.pod_uid,
        up,
        down,
    };
    let served = match open.purpose {
        _ if full => Err(Refusal::new(
            "Internal",
            "the node has too many streams open; try again later",
        )),
        Some(Purpose::Logs(request)) => logs::serve(&mut tunnel, &request).await,
        Some(Purpose::Exec(start)) => exec::serve(&mut tunnel, start, RunOptions::default()).await,
        Some(Purpose::Process(start)) => process::serve(&mut tunnel, start).await,
        Some(Purpose::Image(query)) => Box::pin(image::serve(&mut tunnel, &query)).await,
        Some(Purpose::Attach(start)) => attach::serve(&mut tunnel, &start).await,
        Some(Purpose::PortForward(start)) => port_forward::serve(&mut tunnel, &start).await,
        Some(Purpose::Copy(start)) => copy::serve(&mut tunnel, start).await,
        Some(Purpose::Volume(task) | Purpose::VolumeChanges(task) | Purpose::NodeData(task)) => {
            volume::serve(&mut tunnel, task).await
        }
        Some(Purpose::Ping(task)) => ping::serve(&mut tunnel, task).await,
        Some(Purpose::Blob(_)) => blob::serve(&mut tunnel).await,
        None => Err(Refusal::new("BadRequest", UNKNOWN_PURPOSE)),
    };
    if let Err(Refusal { reason, message }) = served {
        tunnel
            .send(Up::Error(TunnelError {
                reason: reason.to_owned(),
                message,
            }))
            .await;
    }
    tunnel.close().await;
    Ok(())
}
