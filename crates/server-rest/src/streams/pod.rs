//! The pod's side of a stream, the same for WebSocket and SPDY.

use futures::{StreamExt, TryFutureExt, stream};
use serde::Deserialize;
use serde_json::{Value, json};
use skep_proto::{
    AttachStart, ExecInput, ExecStart, PortForwardStart, TerminalSize, exec_input::Input, exec_output::Output,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{Connect, Outputs, Subresource, Target, options::Stdio};
use crate::{error::ApiError, query::Query};

/// The most data in a message, as in Kubernetes. Some clients close the connection at 64 KiB.
pub(super) const CHUNK_BYTES: usize = 32 << 10;
/// The most messages that wait for a pod.
const QUEUE: usize = 16;

/// Sends input to a pod. Input after the end of the stream is discarded.
pub(super) struct Stdin(mpsc::Sender<Input>);

/// A command that was started or attached to.
pub(super) struct Command {
    pub(super) stdin: Stdin,
    pub(super) output: CommandOutput,
}

pub(super) struct CommandOutput {
    pub(super) stdio: Stdio,
    pub(super) subresource: Subresource,
    outputs: Outputs,
}

pub(super) enum Event {
    Stdout(Vec<u8>),
    Stderr(Vec<u8>),
    /// The last event: a `Status` document.
    End(Value),
}

/// Opens connections to the ports of one pod.
pub(super) struct Ports {
    pub(super) target: Target,
    pub(super) connect: Connect,
}

impl Stdin {
    fn new(first: Input) -> (Self, super::Inputs) {
        let (sender, receiver) = mpsc::channel(QUEUE);
        let inputs = stream::iter([first]).chain(ReceiverStream::new(receiver));
        (
            Self(sender),
            inputs
                .map(|input| ExecInput { input: Some(input) })
                .map(Ok)
                .boxed(),
        )
    }

    pub(super) async fn write(&self, data: &[u8]) {
        for chunk in data.chunks(CHUNK_BYTES) {
            drop(self.0.send(Input::Stdin(chunk.to_vec())).await);
        }
    }

    pub(super) async fn close(&self) {
        drop(self.0.send(Input::StdinClosed(true)).await);
    }

    /// Takes the last of a sequence of JSON objects; malformed ones are ignored.
    pub(super) async fn resize(&self, json: &[u8]) {
        #[derive(Deserialize)]
        struct Size {
            #[serde(alias = "Width")]
            width: u32,
            #[serde(alias = "Height")]
            height: u32,
        }
        let last = serde_json::Deserializer::from_slice(json)
            .into_iter()
            .map_while(Result::ok)
            .last();
        if let Some(Size { width, height }) = last {
            drop(
                self.0
                    .send(Input::Resize(TerminalSize {
                        columns: width,
                        rows: height,
                    }))
                    .await,
            );
        }
    }
}

impl Command {
    pub(super) async fn start(connect: &Connect, target: Target, query: &Query) -> Result<Self, Status> {
        let stdio @ Stdio { stdin, tty, .. } = Stdio::parse(query)?;
        let Target {
            namespace,
            pod,
            subresource,
        } = target;
        let container = query.text("container").to_owned();
        let first = if subresource == Subresource::Attach {
            Input::Attach(AttachStart {
                namespace,
                pod,
                container,
                stdin,
                replay: false,
            })
        } else {
            let command = query.all("command").map(str::to_owned).collect();
            Input::Start(ExecStart {
                namespace,
                pod,
                container,
                command,
                stdin,
                tty,
                ..ExecStart::default()
            })
        };
        let (stdin, inputs) = Stdin::new(first);
        let outputs = connect(inputs).await?;
        Ok(Self {
            stdin,
            output: CommandOutput {
                stdio,
                subresource,
                outputs,
            },
        })
    }
}

impl CommandOutput {
    /// Skips output that the client did not ask for.
    pub(super) async fn next(&mut self) -> Event {
        loop {
            let next = self.outputs.next().await;
            let next =
                next.unwrap_or_else(|| Err(Status::unavailable("the connection to the pod's node was lost")));
            return match next.map(|message| message.output) {
                Ok(Some(Output::Stdout(data))) if self.stdio.stdout => Event::Stdout(data),
                Ok(Some(Output::Stderr(data))) if self.stdio.stderr => Event::Stderr(data),
                // Clients read a container's exit code from the pod's status, and would take it for a failure to attach.
                Ok(Some(Output::ExitCode(_))) if self.subresource == Subresource::Attach => {
                    Event::End(exit_status(0))
                }
                Ok(Some(Output::ExitCode(code))) => Event::End(exit_status(code)),
                Ok(_) => continue,
                Err(status) => Event::End(ApiError::from(status).to_value()),
            };
        }
    }
}

fn exit_status(code: i32) -> Value {
    if code == 0 {
        return json!({ "metadata": {}, "status": "Success" });
    }
    json!({
        "metadata": {},
        "status": "Failure",
        "reason": "NonZeroExitCode",
        "message": format!("command terminated with exit code {code}"),
        "details": { "causes": [{ "reason": "ExitCode", "message": code.to_string() }] },
    })
}

/// The data that a port sends; an error only if it cannot be connected to.
pub(super) type Received = stream::BoxStream<'static, Result<Vec<u8>, Status>>;

impl Ports {
    /// The connection is made when the data is first polled.
    pub(super) fn open(&self, port: u16) -> (Stdin, Received) {
        let Target { namespace, pod, .. } = self.target.clone();
        let (stdin, inputs) = Stdin::new(Input::PortForward(PortForwardStart {
            namespace,
            pod,
            port: port.into(),
            without_loopback: false,
        }));
        let connecting = (self.connect)(inputs);
        let connected = async {
            let mut outputs = connecting.await?;
            let _opened = outputs.next().await.transpose()?;
            // A reset is a plain end: kubectl stops forwarding altogether after any error.
            Ok::<_, Status>(tokio_stream::StreamExt::map_while(
                outputs,
                |message| match message.ok()?.output? {
                    Output::Stdout(data) => Some(Ok(data)),
                    _ => None,
                },
            ))
        };
        (stdin, connected.try_flatten_stream().boxed())
    }
}
