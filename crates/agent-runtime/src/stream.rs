//! Logs, and the input and output of commands.

use bytes::Bytes;
use futures::stream::BoxStream;
use skep_api::Time;
use tokio::sync::{mpsc, oneshot};

use super::RuntimeError;

/// Selects a part of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogOptions {
    /// Continue with new output.
    pub follow: bool,
    /// Only the last lines.
    pub tail_lines: Option<u64>,
    /// Only output after this time.
    pub since: Option<Time>,
    /// Prefix each line with its time.
    pub timestamps: bool,
}

/// Output of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Standard output.
    Stdout(Bytes),
    /// Standard error.
    Stderr(Bytes),
}

/// A command to run in a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExecSpec {
    /// Program and arguments.
    pub command: Vec<String>,
    /// `USER[:GROUP]`; empty for the container's.
    pub user: String,
    /// Further variables, as `NAME=VALUE`.
    pub env: Vec<String>,
    /// Empty for the container's.
    pub working_dir: String,
    /// Connect standard input.
    pub stdin: bool,
    /// Allocate a terminal.
    pub tty: bool,
    /// The terminal's columns and rows, if known.
    pub size: Option<(u16, u16)>,
    /// Kill the command when the caller disconnects; otherwise it continues.
    pub ends_with_caller: bool,
}

/// How to attach to a container's main process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AttachSpec {
    /// Connect standard input.
    pub stdin: bool,
    /// Begin with the container's log; the container may have exited then.
    pub replay: bool,
}

/// A running command. Dropping it closes its streams.
pub struct Exec {
    /// Input; dropping the sender closes standard input.
    pub input: mpsc::Sender<ExecInput>,
    /// Output; ends when the command has exited.
    pub output: BoxStream<'static, Result<Output, RuntimeError>>,
    /// Its exit code, after `output` has ended.
    pub exit_code: oneshot::Receiver<Result<i32, RuntimeError>>,
}

/// Input for a running command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExecInput {
    /// Bytes for standard input.
    Stdin(Bytes),
    /// The terminal's new columns and rows.
    Resize(u16, u16),
}
