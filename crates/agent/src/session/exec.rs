//! Serves a command in a container: input down, output up, then its exit code.

use bytes::Bytes;
use futures::StreamExt;
use skep_agent_runtime::{Exec, ExecInput, ExecSpec, Output};
use skep_proto::{ExecStart, RunOptions, TunnelDown, tunnel_down::Message as Down, tunnel_up::Message as Up};

use super::tunnel::{Tunnel, send};
use crate::streams::{self, Refusal};

pub(super) async fn serve(tunnel: &mut Tunnel, start: ExecStart, options: RunOptions) -> Result<(), Refusal> {
    if start.command.is_empty() {
        return Err(Refusal::new("BadRequest", "name a command to run"));
    }
    let run = streams::running(
        &tunnel.handles.streams,
        &tunnel.pod_uid,
        &start.pod,
        &start.container,
    )
    .await?;
    let size = u16::try_from(start.columns)
        .ok()
        .zip(u16::try_from(start.rows).ok());
    let spec = ExecSpec {
        command: start.command,
        user: options.user,
        env: options.env,
        working_dir: options.working_dir,
        stdin: start.stdin,
        tty: start.tty,
        size: size.filter(|(columns, rows)| *columns > 0 && *rows > 0),
        ..ExecSpec::default()
    };
    let exec = tunnel
        .handles
        .runtime
        .exec(&run.id, &spec)
        .await
        .map_err(|error| Refusal::engine(&error))?;
    if options.detach {
        // Unread output would block the command.
        tokio::spawn(exec.output.count());
        tunnel.send(Up::ExitCode(0)).await;
        return Ok(());
    }
    transfer(tunnel, exec).await
}

/// Transfers input and output, neither waiting for the other, until the process exits or the client leaves.
pub(super) async fn transfer(tunnel: &mut Tunnel, exec: Exec) -> Result<(), Refusal> {
    let Tunnel { up, down, .. } = tunnel;
    let Exec {
        input,
        mut output,
        exit_code,
    } = exec;
    let inward = async {
        let mut input = Some(input);
        while let Ok(Some(message)) = down.message().await {
            feed(message, &mut input).await;
        }
    };
    let outward = async {
        while let Some(chunk) = output.next().await {
            let message = match chunk.map_err(|error| Refusal::engine(&error))? {
                Output::Stdout(bytes) => Up::Stdout(bytes.to_vec()),
                Output::Stderr(bytes) => Up::Stderr(bytes.to_vec()),
            };
            send(up, message).await;
        }
        let code = exit_code
            .await
            .map_err(|_| Refusal::new("Internal", "the engine did not say how it ended"))?;
        send(up, Up::ExitCode(code.map_err(|error| Refusal::engine(&error))?)).await;
        Ok(())
    };
    tokio::select! {
        result = outward => result,
        () = inward => Ok(()),
        () = up.closed() => Ok(()),
    }
}

async fn feed(message: TunnelDown, input: &mut Option<tokio::sync::mpsc::Sender<ExecInput>>) {
    let event = match message.message {
        Some(Down::Stdin(bytes)) => ExecInput::Stdin(Bytes::from(bytes)),
        Some(Down::Resize(size)) => {
            let held = |cells: u32| u16::try_from(cells).unwrap_or(u16::MAX);
            ExecInput::Resize(held(size.columns), held(size.rows))
        }
        Some(Down::StdinClosed(_)) => {
            *input = None;
            return;
        }
        None => return,
    };
    if let Some(sender) = input
        && sender.send(event).await.is_err()
    {
        *input = None;
    }
}
