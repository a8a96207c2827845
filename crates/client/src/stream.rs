//! A bidirectional stream to a pod or a volume, for `exec`, `attach`, `cp`, `port-forward` and backups.

use anyhow::bail;
use skep_proto::{ExecInput, ExecOutput, Opened, exec_input::Input, exec_output::Output};
use tokio::sync::mpsc;
use tokio_stream::{StreamExt, wrappers::ReceiverStream};
use tonic::{Status, Streaming};

use crate::{Context, errors};

/// The most queued messages to the server.
const QUEUE_MAX: usize = 16;

/// An open stream; dropping it ends it.
pub struct PodStream {
    /// To the agent.
    pub sender: mpsc::Sender<ExecInput>,
    /// From the agent.
    pub answers: Streaming<ExecOutput>,
}

impl PodStream {
    /// Opens a stream with this first message.
    ///
    /// # Errors
    /// If the server refuses or cannot be reached.
    pub async fn open(ctx: &Context, first: Input) -> anyhow::Result<Self> {
        let (sender, receiver) = mpsc::channel(QUEUE_MAX);
        let messages = tokio_stream::once(input(first)).chain(ReceiverStream::new(receiver));
        match ctx.client().await?.exec(messages).await {
            Ok(answers) => Ok(Self {
                sender,
                answers: answers.into_inner(),
            }),
            Err(status) if errors::is_unknown_stream(&status) => {
                Err(Status::unimplemented("a server is too old for this command: upgrade all servers").into())
            }
            Err(status) => Err(status.into()),
        }
    }

    /// Opens a stream and waits until the agent has connected its other end.
    ///
    /// # Errors
    /// As [`Self::open`], or if the agent refuses.
    pub async fn connect(ctx: &Context, first: Input) -> anyhow::Result<(Self, Opened)> {
        let mut stream = Self::open(ctx, first).await?;
        match next(&mut stream.answers).await? {
            Output::Opened(opened) => Ok((stream, opened)),
            _ => bail!("the agent did not confirm the stream"),
        }
    }
}

/// Opens a stream that takes no input, and returns all its standard output.
///
/// # Errors
/// As [`PodStream::open`], or if the agent refuses.
pub async fn output(ctx: &Context, first: Input) -> anyhow::Result<Vec<u8>> {
    let mut stream = PodStream::open(ctx, first).await?;
    let mut bytes = Vec::new();
    loop {
        match next(&mut stream.answers).await? {
            Output::Stdout(chunk) => bytes.extend(chunk),
            Output::ExitCode(_) => return Ok(bytes),
            _ => {}
        }
    }
}

/// The next answer. The last one is an exit code.
///
/// # Errors
/// The agent's error, or if the stream ends.
pub async fn next(answers: &mut Streaming<ExecOutput>) -> Result<Output, Status> {
    let output = answers.message().await?.and_then(|answer| answer.output);
    output.ok_or_else(|| Status::unavailable("the connection to the pod ended early"))
}

/// A message for [`PodStream::sender`].
pub fn input(input: Input) -> ExecInput {
    ExecInput { input: Some(input) }
}
