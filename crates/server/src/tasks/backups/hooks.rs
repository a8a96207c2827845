//! Runs the commands that pods want before and after their volume is copied.

use std::{sync::Arc, time::Duration};

use futures::{Stream, StreamExt, stream};
use skep_api::{BackupSchedule, Pod, PodPhase};
use skep_proto::{ExecInput, ExecStart, exec_input::Input, exec_output::Output};
use tonic::Status;

use crate::streams::{self, Streams};

const TIMEOUT: Duration = Duration::from_secs(600);

/// The end of a command's output that goes into its error.
const OUTPUT_BYTES_MAX: usize = 300;

/// Runs the command of this annotation in each running pod that has one; returns the first error.
pub(super) async fn run(streams: &Arc<Streams>, pods: &[Pod], annotation: &str) -> Result<(), String> {
    let mut first = Ok(());
    for pod in pods.iter().filter(|pod| pod.status.phase == PodPhase::Running) {
        let meta = &pod.metadata;
        let Some(command) = meta.annotations.get(annotation) else {
            continue;
        };
        let start = ExecStart {
            namespace: meta.namespace.clone(),
            pod: meta.name.clone(),
            container: meta
                .annotations
                .get(BackupSchedule::CONTAINER)
                .cloned()
                .unwrap_or_default(),
            command: ["sh", "-c", command].map(str::to_owned).into(),
            ..ExecStart::default()
        };
        let late = |_| Err(format!("it has not ended within {} s", TIMEOUT.as_secs()));
        let result = tokio::time::timeout(TIMEOUT, exec(streams, start))
            .await
            .unwrap_or_else(late);
        first = first.and(result.map_err(|why| format!("{annotation} of pod {}: {why}", meta.name)));
    }
    first
}

/// Opens a stream with all its input.
pub(super) async fn open(
    streams: &Arc<Streams>,
    inputs: Vec<Input>,
) -> Result<impl Stream<Item = Result<Output, Status>> + use<>, Status> {
    let inputs = stream::iter(inputs)
        .map(|input| Ok(ExecInput { input: Some(input) }))
        .chain(stream::pending());
    let outputs = streams::exec(streams, inputs.boxed()).await?;
    let outputs = outputs.map(|answer| answer.map(|answer| answer.output));
    Ok(outputs.filter_map(|output| std::future::ready(output.transpose())))
}

async fn exec(streams: &Arc<Streams>, start: ExecStart) -> Result<(), String> {
    let mut outputs = open(streams, vec![Input::Start(start)]).await.map_err(message)?;
    let mut captured = Vec::new();
    while let Some(output) = outputs.next().await {
        match output.map_err(message)? {
            Output::ExitCode(0) => return Ok(()),
            Output::ExitCode(code) => {
                let captured = String::from_utf8_lossy(&captured).replace(char::is_control, " ");
                return Err(format!("exit code {code}: {}", captured.trim()));
            }
            Output::Stderr(text) => {
                captured.extend(text);
                captured.drain(..captured.len().saturating_sub(OUTPUT_BYTES_MAX));
            }
            _ => {}
        }
    }
    Err("its node broke off".to_owned())
}

pub(super) fn message(error: impl Into<Status>) -> String {
    error.into().message().to_owned()
}
