//! Exec checks: runs a command in the container.

use std::time::Duration;

use futures::StreamExt;
use skep_agent_runtime::{Exec, ExecSpec, Output, RuntimeError};
use tokio::time::timeout;

use super::{CheckError, Target, late};

/// The most bytes of output kept for the message.
const OUTPUT_MAX: usize = 4096;

/// Timeout for any answer from the engine, if the command has not ended in time.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs the command without a timeout.
pub(super) async fn run(target: &Target, command: &[String]) -> Result<(), CheckError> {
    end(start(target, command).await?).await
}

/// Runs the command with a timeout, after which it is killed.
pub(super) async fn run_within(
    target: &Target,
    command: &[String],
    limit: Duration,
) -> Result<(), CheckError> {
    match timeout(limit, run(target, command)).await {
        Ok(result) => result,
        Err(_) => Err(blame(target, limit).await),
    }
}

/// Distinguishes an unresponsive engine from a slow command. Otherwise an engine that hangs, or is being restarted, would take
/// healthy containers out of their Services, and have them restarted.
async fn blame(target: &Target, limit: Duration) -> CheckError {
    let runtime = &target.runtime;
    let answers = async { tokio::try_join!(runtime.ping(), runtime.container(&target.id)) };
    match timeout(ENGINE_TIMEOUT, answers).await {
        Ok(Ok(((), container))) => match container.and_then(|container| runtime.process(container.pid)) {
            Some(process) if process.is_shim_halted => {
                CheckError::NotRun("the container's shim does not answer".to_owned())
            }
            _ => CheckError::Failed(late(limit)),
        },
        Ok(Err(error)) => CheckError::NotRun(error.to_string()),
        Err(_) => CheckError::NotRun("the engine does not answer".to_owned()),
    }
}

async fn start(target: &Target, command: &[String]) -> Result<Exec, CheckError> {
    let spec = ExecSpec {
        command: command.to_vec(),
        ends_with_caller: true,
        ..ExecSpec::default()
    };
    let started = target.runtime.exec(&target.id, &spec).await;
    started.map_err(|error| match error {
        RuntimeError::Invalid(words) => CheckError::Failed(words),
        other => not_run(&other),
    })
}

async fn end(exec: Exec) -> Result<(), CheckError> {
    let Exec {
        input,
        output: mut chunks,
        exit_code,
    } = exec;
    drop(input);
    let mut output = Vec::new();
    while let Some(chunk) = chunks.next().await {
        let (Output::Stdout(bytes) | Output::Stderr(bytes)) = chunk.map_err(|error| not_run(&error))?;
        let remaining = OUTPUT_MAX.saturating_sub(output.len());
        output.extend_from_slice(&bytes[..bytes.len().min(remaining)]);
    }
    let code = exit_code
        .await
        .map_err(|_| CheckError::NotRun("the engine did not say how the command ended".to_owned()))?;
    match code.map_err(|error| not_run(&error))? {
        0 => Ok(()),
        code => {
            let text = String::from_utf8_lossy(&output);
            let text = text.trim_end();
            let separator = if text.is_empty() { "" } else { ": " };
            Err(CheckError::Failed(format!(
                "command exited with {code}{separator}{text}"
            )))
        }
    }
}

fn not_run(error: &RuntimeError) -> CheckError {
    CheckError::NotRun(error.to_string())
}
