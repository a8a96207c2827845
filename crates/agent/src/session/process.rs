//! Serves commands with Docker's options, signals and lists of processes.

use skep_proto::{
    ProcessStart, error_messages::UNKNOWN_PURPOSE, process_start::Action, tunnel_up::Message as Up,
};

use super::{exec, tunnel::Tunnel};
use crate::streams::{self, Refusal};

pub(super) async fn serve(tunnel: &mut Tunnel, start: ProcessStart) -> Result<(), Refusal> {
    let target = start.exec.unwrap_or_default();
    let signal = match start.action {
        Some(Action::Run(options)) => return exec::serve(tunnel, target, options).await,
        Some(Action::Signal(signal)) => Some(signal),
        Some(Action::List(_)) => None,
        None => return Err(Refusal::new("BadRequest", UNKNOWN_PURPOSE)),
    };
    let handles = &tunnel.handles;
    let run = streams::running(&handles.streams, &tunnel.pod_uid, &target.pod, &target.container).await?;
    let failed = |error| Refusal::engine(&error);
    if let Some(signal) = signal {
        handles.runtime.signal(&run.id, &signal).await.map_err(failed)?;
    } else {
        let rows = handles.runtime.processes(&run.id).await.map_err(failed)?;
        tunnel
            .send(Up::Stdout(serde_json::to_vec(&rows).expect("texts")))
            .await;
    }
    tunnel.send(Up::ExitCode(0)).await;
    Ok(())
}
