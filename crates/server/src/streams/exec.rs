//! Bidirectional streams to pods: exec, attach, port-forward and copy.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, future::ready};
use skep_proto::{
    ExecInput, ExecOutput, TunnelDown, exec_input::Input, exec_output::Output, open_tunnel::Purpose,
    tunnel_down::Message as Down, tunnel_up::Message as Up,
};
use skep_state::State;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{
    Target, answers, open_tunnel,
    relay::relay,
    target::{self, Named},
    tunnels::Inputs,
};
use crate::{
    failure::Failure,
    streams::{self, Streams, tunnels::Tunnel},
};

/// The pod's answers; dropping them ends the stream.
type Outputs = ReceiverStream<Result<ExecOutput, Status>>;

/// Opens a stream, through another server if that one holds the agent's session.
pub(crate) async fn exec(streams: &Arc<Streams>, mut input: Inputs) -> Result<Outputs, Status> {
    let first = input.next().await.transpose()?.unwrap_or_default();
    let state = streams.replica.read(false).await?;
    let (target, purpose) = resolve(&state, first.clone())?;
    match streams::exec_elsewhere(&streams.agents, &state, &target.node, first, input).await {
        Ok(answer) => answer,
        Err(input) => begin(streams, &target, purpose, input).await,
    }
}

/// Opens a stream through an agent with a session on this server.
pub(crate) async fn exec_here(streams: &Arc<Streams>, mut input: Inputs) -> Result<Outputs, Status> {
    let first = input.next().await.transpose()?.unwrap_or_default();
    // This server's own copy may not have the container yet that the other server has just seen start.
    let state = streams.replica.read(false).await?;
    let (target, purpose) = resolve(&state, first)?;
    drop(state);
    begin(streams, &target, purpose, input).await
}

/// Checks the first message, and fills in the default container.
fn resolve(state: &State, first: ExecInput) -> Result<(Target, Purpose), Failure> {
    let refused = |why: &str| Err(Failure::BadRequest(why.to_owned()));
    match first.input {
        Some(Input::Start(start)) if start.command.is_empty() => refused("command: say what to run"),
        Some(Input::Start(mut start)) => {
            let target = target::for_exec(state, &named(&start.namespace, &start.pod, &start.container))?;
            start.container.clone_from(&target.container);
            Ok((target, Purpose::Exec(start)))
        }
        Some(Input::Attach(mut start)) => {
            let named = named(&start.namespace, &start.pod, &start.container);
            let target = if start.replay {
                target::for_logs(state, &named, false)?
            } else {
                target::running(state, &named)?
            };
            start.container.clone_from(&target.container);
            Ok((target, Purpose::Attach(start)))
        }
        Some(Input::Copy(start)) if start.path.is_empty() => refused("path: name a file or directory"),
        Some(Input::Copy(mut start)) => {
            let target = target::running(state, &named(&start.namespace, &start.pod, &start.container))?;
            start.container.clone_from(&target.container);
            Ok((target, Purpose::Copy(start)))
        }
        Some(Input::PortForward(start)) => {
            let target = target::whole_pod(state, &named(&start.namespace, &start.pod, ""))?;
            Ok((target, Purpose::PortForward(start)))
        }
        Some(Input::Process(start)) => super::process::task(state, start),
        Some(Input::Image(query)) => super::image::task(state, query),
        Some(Input::Volume(start)) => super::volume::task(state, &start),
        _ => refused("the first message must be start, attach, port_forward, copy, process, image or volume"),
    }
}

fn named<'a>(namespace: &'a str, pod: &'a str, container: &'a str) -> Named<'a> {
    Named {
        namespace,
        pod,
        container,
    }
}

/// Both directions have flow control.
async fn begin(
    streams: &Arc<Streams>,
    target: &Target,
    purpose: Purpose,
    input: Inputs,
) -> Result<Outputs, Status> {
    let Tunnel { up, down } = open_tunnel(streams, target, purpose).await?;
    let outputs = answers(up).try_filter_map(|answer| ready(Ok(output(answer))));
    Ok(relay(&streams.replica.shutdown, outputs, pipe_down(input, down)))
}

fn output(answer: Up) -> Option<ExecOutput> {
    let output = match answer {
        Up::Stdout(data) => Output::Stdout(data),
        Up::Stderr(data) => Output::Stderr(data),
        Up::Opened(opened) => Output::Opened(opened),
        Up::StdoutClosed(closed) => Output::StdoutClosed(closed),
        Up::Usage(usage) => Output::Usage(usage),
        Up::ExitCode(code) => Output::ExitCode(code),
        Up::Accept(_) | Up::Error(_) => return None,
    };
    Some(ExecOutput { output: Some(output) })
}

/// Transfers input until the client aborts. After the end of the input, the client may still wait for output.
async fn pipe_down(mut input: Inputs, down: mpsc::Sender<Result<TunnelDown, Status>>) -> Status {
    loop {
        let message = match input.next().await.transpose() {
            Ok(Some(message)) => match message.input {
                Some(Input::Stdin(data)) => Down::Stdin(data),
                Some(Input::Resize(size)) => Down::Resize(size),
                Some(Input::StdinClosed(closed)) => Down::StdinClosed(closed),
                Some(
                    Input::Start(_)
                    | Input::Attach(_)
                    | Input::PortForward(_)
                    | Input::Copy(_)
                    | Input::Process(_)
                    | Input::Image(_)
                    | Input::Volume(_),
                )
                | None => {
                    continue;
                }
            },
            Ok(None) => return std::future::pending().await,
            Err(status) => return status,
        };
        if down
            .send(Ok(TunnelDown {
                message: Some(message),
            }))
            .await
            .is_err()
        {
            return std::future::pending().await;
        }
    }
}
