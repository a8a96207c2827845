//! Connects a tunnel to the main process of a container.

use skep_agent_runtime::AttachSpec;
use skep_proto::{AttachStart, Opened, tunnel_up::Message as Up};

use super::{exec, tunnel::Tunnel};
use crate::streams::{self, Refusal};

pub(super) async fn serve(tunnel: &mut Tunnel, start: &AttachStart) -> Result<(), Refusal> {
    let runs = streams::runs(&tunnel.handles.streams, &tunnel.pod_uid, &start.container).await?;
    let run = runs
        .first()
        .ok_or_else(|| Refusal::new("BadRequest", "the container has not started"))?;
    let spec = AttachSpec {
        stdin: start.stdin,
        replay: start.replay,
    };
    let attached = tunnel.handles.runtime.attach(&run.id, spec).await;
    let attached = attached.map_err(|error| Refusal::engine(&error))?;
    tunnel.send(Up::Opened(Opened::default())).await;
    exec::transfer(tunnel, attached).await
}
