//! The two ends that gRPC gives the input of an `Exec`: a half-close, and an error.

use std::sync::Arc;

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use skep_proto::{ExecInput, ExecOutput, VolumeOperation, exec_input::Input};
use tokio::sync::oneshot;
use tonic::{Status, Streaming};

use crate::{
    failure::Failure,
    streams::{self, Streams},
};

/// The meaning of a half-close that follows no `stdin_closed`.
#[derive(Clone, Copy, Debug)]
enum HalfClose {
    /// The stream takes no input.
    Nothing,
    EndsInput,
    /// tonic reports a cancelled call as a half-close too, and half an archive must not pass for a volume.
    BreaksOff,
}

/// The client's messages after the first.
struct Rest {
    messages: Streaming<ExecInput>,
    half_close: HalfClose,
    is_closed: bool,
    failed: oneshot::Sender<Status>,
}

/// Opens the stream that the first message asks for. An error of the input ends the output, also through another server.
pub(super) async fn open(
    streams: &Arc<Streams>,
    first: ExecInput,
    messages: Streaming<ExecInput>,
) -> Result<BoxStream<'static, Result<ExecOutput, Status>>, Status> {
    let (failed, failure) = oneshot::channel();
    let rest = Rest {
        messages,
        half_close: HalfClose::of(&first),
        is_closed: false,
        failed,
    };
    let rest = stream::unfold(Some(rest), |rest| async { rest?.next().await });
    let inputs = stream::iter([first]).chain(rest).map(Ok).boxed();
    let outputs = streams::exec(streams, inputs).await?;
    let outputs = stream::unfold(Some((outputs, Some(failure))), |open| async {
        let (mut outputs, mut failure) = open?;
        if let Some(pending) = &mut failure {
            tokio::select! {
                biased;
                output = outputs.next() => return Some((output?, Some((outputs, failure)))),
                failed = pending => if let Ok(status) = failed {
                    return Some((Err(status), None));
                },
            }
        }
        Some((outputs.next().await?, Some((outputs, None))))
    });
    Ok(outputs.boxed())
}

impl Rest {
    /// The next message, and the rest unless it is the last.
    async fn next(mut self) -> Option<(ExecInput, Option<Self>)> {
        let status = match (self.messages.message().await, self.half_close) {
            (Ok(Some(message)), _) => {
                match message.input {
                    Some(Input::StdinClosed(_)) => self.is_closed = true,
                    Some(Input::Stdin(_)) => self.is_closed = false,
                    _ => {}
                }
                return Some((message, Some(self)));
            }
            (Err(status), _) => status,
            (Ok(None), _) if self.is_closed => return None,
            (Ok(None), HalfClose::Nothing) => return None,
            (Ok(None), HalfClose::EndsInput) => {
                let input = Some(Input::StdinClosed(true));
                return Some((ExecInput { input }, None));
            }
            (Ok(None), HalfClose::BreaksOff) => {
                Failure::BadRequest("the archive is not complete: end it with stdin_closed".to_owned()).into()
            }
        };
        // The client may have disconnected.
        drop(self.failed.send(status));
        None
    }
}

impl HalfClose {
    fn of(first: &ExecInput) -> Self {
        let has_input = match &first.input {
            Some(Input::Start(start)) => start.stdin,
            Some(Input::Attach(start)) => start.stdin,
            Some(Input::Process(start)) => start.exec.as_ref().is_some_and(|exec| exec.stdin),
            Some(Input::Copy(start)) => start.upload.is_some(),
            Some(Input::PortForward(_)) => true,
            Some(Input::Volume(start))
                if matches!(
                    start.operation(),
                    VolumeOperation::Restore | VolumeOperation::RestoreInPlace
                ) =>
            {
                return Self::BreaksOff;
            }
            _ => false,
        };
        if has_input { Self::EndsInput } else { Self::Nothing }
    }
}
