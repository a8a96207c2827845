//! Runs commands in containers.

use std::time::Duration;

use bollard::{
    Docker as Client,
    exec::{CreateExecOptions, ResizeExecOptions},
    query_parameters::ResizeContainerTTYOptions,
};
use futures::{
    StreamExt, future,
    stream::{self, BoxStream},
};
use skep_agent_runtime::{Exec, ExecInput, ExecSpec, Output, RuntimeError};
use tokio::{
    io::AsyncWriteExt,
    sync::{mpsc, oneshot},
};
use tokio_util::codec::FramedRead;

use super::{error, frames::Frames, hijack, kill_guard::KillGuard};

/// The most buffered input messages.
const INPUT_QUEUE: usize = 16;
/// A detach sequence that nobody types. The engine withholds its first key until the next one is typed; the default begins
/// with Ctrl-P, which shells and editors need.
const DETACH_KEYS: &str = "ctrl-\\,ctrl-@,ctrl-\\,ctrl-@,ctrl-\\,ctrl-@";
/// The engine may still report "running" just after the output has ended.
const END_CHECKS: u32 = 50;
const END_CHECK_PAUSE: Duration = Duration::from_millis(20);

pub(super) async fn exec(
    client: &Client,
    host: &str,
    id: &str,
    spec: &ExecSpec,
) -> Result<Exec, RuntimeError> {
    let options = CreateExecOptions {
        attach_stdin: Some(spec.stdin),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        tty: Some(spec.tty),
        detach_keys: Some(DETACH_KEYS.to_owned()),
        cmd: Some(spec.command.clone()),
        user: Some(spec.user.clone()).filter(|user| !user.is_empty()),
        env: Some(spec.env.clone()).filter(|env| !env.is_empty()),
        working_dir: Some(spec.working_dir.clone()).filter(|path| !path.is_empty()),
        ..CreateExecOptions::<String>::default()
    };
    let exec_id = client.create_exec(id, options).await.map_err(error::from)?.id;
    let kill_guard = spec.ends_with_caller.then(|| KillGuard::new(client, &exec_id));
    let path = format!("/v{}/exec/{exec_id}/start", client.client_version());
    let body = format!(r#"{{"Detach":false,"Tty":{}}}"#, spec.tty);
    let (output, input) = hijack::post(host, &path, &body).await?;
    let terminal = Terminal::Exec(exec_id.clone());
    if let Some((columns, rows)) = spec.size.filter(|_| spec.tty) {
        resize(client, &terminal, columns, rows).await;
    }
    let input = input_of(client, terminal, input);
    let mut output = output_of(output, spec.tty);
    if !spec.tty {
        output = with_failure_on_stderr(client.clone(), exec_id.clone(), output);
    }
    let client = client.clone();
    Ok(process(input, output, async move {
        let code = exit_code_of(&client, &exec_id).await;
        if let Some(kill_guard) = kill_guard {
            kill_guard.release();
        }
        code
    }))
}

/// The engine reports a command that it cannot start as one line of standard output, where it would pass for data.
fn with_failure_on_stderr(client: Client, exec_id: String, mut output: Outputs) -> Outputs {
    let checked = async move {
        let first = match output.next().await {
            Some(Ok(Output::Stdout(line))) if line.ends_with(b"\r\n") => {
                let found = client.inspect_exec(&exec_id).await;
                let never_ran = found.is_ok_and(|found| found.running == Some(false) && found.pid == Some(0));
                Ok(if never_ran {
                    Output::Stderr(line)
                } else {
                    Output::Stdout(line)
                })
            }
            first => first?,
        };
        Some(stream::iter([first]).chain(output))
    };
    stream::once(checked).filter_map(future::ready).flatten().boxed()
}

/// Whose terminal is resized, by id.
pub(super) enum Terminal {
    Exec(String),
    Container(String),
}

type Outputs = BoxStream<'static, Result<Output, RuntimeError>>;

/// A process whose exit code is queried when its output has ended.
pub(super) fn process(
    input: mpsc::Sender<ExecInput>,
    output: Outputs,
    code: impl Future<Output = Result<i32, RuntimeError>> + Send + 'static,
) -> Exec {
    let (code_sender, exit_code) = oneshot::channel();
    let end = async move {
        // The receiver may be gone.
        let _ = code_sender.send(code.await);
        None
    };
    let output = output.chain(stream::once(end).filter_map(future::ready)).boxed();
    Exec {
        input,
        output,
        exit_code,
    }
}

pub(super) fn output_of(reader: hijack::Reader, tty: bool) -> Outputs {
    let frames = if tty {
        Frames::Terminal
    } else {
        Frames::Multiplexed
    };
    let cut = |failure: std::io::Error| RuntimeError::Unavailable(failure.to_string());
    FramedRead::new(reader, frames)
        .map(move |chunk| chunk.map_err(cut))
        .boxed()
}

pub(super) fn input_of(
    client: &Client,
    terminal: Terminal,
    writer: hijack::Writer,
) -> mpsc::Sender<ExecInput> {
    let (sender, receiver) = mpsc::channel(INPUT_QUEUE);
    tokio::spawn(feed(client.clone(), terminal, writer, receiver));
    sender
}

/// Forwards input, and closes the command's standard input at its end. Output continues.
async fn feed(
    client: Client,
    terminal: Terminal,
    mut stdin: hijack::Writer,
    mut input: mpsc::Receiver<ExecInput>,
) {
    while let Some(message) = input.recv().await {
        match message {
            ExecInput::Stdin(bytes) => {
                let written = async {
                    stdin.write_all(&bytes).await?;
                    stdin.flush().await
                };
                if written.await.is_err() {
                    // The command has exited or closed its standard input.
                    return;
                }
            }
            ExecInput::Resize(columns, rows) => resize(&client, &terminal, columns, rows).await,
        }
    }
    if let Err(failure) = stdin.shutdown().await {
        tracing::debug!(error = %failure, "the command's standard input was closed already");
    }
}

/// A failed resize is no reason to end the command.
async fn resize(client: &Client, terminal: &Terminal, columns: u16, rows: u16) {
    let resized = match terminal {
        Terminal::Exec(id) => {
            client
                .resize_exec(
                    id,
                    ResizeExecOptions {
                        height: rows,
                        width: columns,
                    },
                )
                .await
        }
        Terminal::Container(id) => {
            let size = ResizeContainerTTYOptions {
                h: rows.into(),
                w: columns.into(),
            };
            client.resize_container_tty(id, size).await
        }
    };
    if let Err(failure) = resized {
        tracing::debug!(error = %failure, "the terminal was not resized");
    }
}

async fn exit_code_of(client: &Client, exec_id: &str) -> Result<i32, RuntimeError> {
    for _ in 0..END_CHECKS {
        let found = client.inspect_exec(exec_id).await.map_err(error::from)?;
        if let (Some(false), Some(code)) = (found.running, found.exit_code) {
            return Ok(i32::try_from(code).unwrap_or(-1));
        }
        tokio::time::sleep(END_CHECK_PAUSE).await;
    }
    Err(RuntimeError::Engine(
        "the command's output has ended, but it runs on".to_owned(),
    ))
}
