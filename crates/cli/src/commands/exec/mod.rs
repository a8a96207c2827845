//! `skep exec`: runs commands in containers.

pub(super) mod session;
mod terminal;

use std::{io::IsTerminal, process::ExitCode};

use clap::Args;
use session::Ended;
use skep_api::{Kind, Pod};
use skep_client::{Context, ResourceId, stream::PodStream};
use skep_proto::{ExecStart, ProcessStart, RunOptions, exec_input::Input, process_start::Action};
use terminal::RawTerminal;

use super::targets;
use crate::args;

/// The note for `-t` without a terminal, as kubectl prints it.
pub(super) const NO_TERMINAL: &str =
    "Unable to use a TTY - input is not a terminal or the right kind of file";

/// Arguments of `skep exec`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep exec web-0 -- date
  skep exec -it web-0 -c main -- sh
  skep exec -i deployment/web -- tar x -C /tmp < files.tar

Ends with the command's exit code.")]
pub(crate) struct ExecArgs {
    /// POD or TYPE/NAME
    #[arg(value_name = "POD")]
    target: String,
    /// Name of the container
    #[arg(short, long, value_name = "NAME")]
    container: Option<String>,
    /// Connect standard input
    #[arg(short = 'i', long)]
    stdin: bool,
    /// Allocate a terminal
    #[arg(short, long)]
    tty: bool,
    /// Print only the command's output
    #[arg(short, long)]
    quiet: bool,
    /// Command and arguments, after --
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
}

/// Runs the command and returns its exit code.
///
/// # Errors
/// If the container does not exist, the command cannot be started, or the connection breaks.
pub(crate) async fn run(args: ExecArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let (kind, name) = args::parse_target(&args.target, Kind::Pod)?;
    let pod = targets::one_pod(ctx, &ResourceId::new(kind, ctx.namespace(), name)).await?;
    let container = targets::container(&pod, args.container.as_deref(), args.quiet)?;
    let raw = args.tty && args.stdin && std::io::stdin().is_terminal();
    if args.tty && args.stdin && !raw && !args.quiet {
        eprintln!("{NO_TERMINAL}");
    }
    let console = Console {
        stdin: args.stdin,
        tty: args.tty,
        quiet: args.quiet,
    };
    execute(ctx, &pod, container, args.command, RunOptions::default(), console).await
}

/// Runs a command in a container, and returns its exit code.
pub(super) async fn execute(
    ctx: &Context,
    pod: &Pod,
    container: String,
    command: Vec<String>,
    options: RunOptions,
    console: Console,
) -> anyhow::Result<ExitCode> {
    let size = terminal::size().filter(|_| console.tty).unwrap_or_default();
    let start = ExecStart {
        namespace: pod.metadata.namespace.clone(),
        pod: pod.metadata.name.clone(),
        container,
        command,
        stdin: console.stdin,
        tty: console.tty,
        columns: size.columns,
        rows: size.rows,
    };
    // Older servers and agents know only the plain form.
    let first = if options == RunOptions::default() {
        Input::Start(start)
    } else {
        Input::Process(ProcessStart {
            exec: Some(start),
            action: Some(Action::Run(options)),
        })
    };
    interact(PodStream::open(ctx, first).await?, console).await
}

/// How this process' standard streams are connected to a remote process.
#[derive(Clone, Copy, Debug)]
pub(super) struct Console {
    pub(super) stdin: bool,
    pub(super) tty: bool,
    pub(super) quiet: bool,
}

/// Connects the standard streams until the remote process ends; returns its exit code.
///
/// # Errors
/// If the connection breaks.
pub(super) async fn interact(stream: PodStream, console: Console) -> anyhow::Result<ExitCode> {
    let raw = console.tty && console.stdin && std::io::stdin().is_terminal();
    let terminal = if raw { Some(RawTerminal::enter()?) } else { None };
    let ended = session::run(stream, console).await;
    drop(terminal);
    Ok(match ended? {
        Ended::Command(code) => exit_code(code, console.quiet),
        Ended::Signal(number) => by_signal(number),
    })
}

/// The exit code for a program that was ended by a signal, as in shells.
fn by_signal(number: i32) -> ExitCode {
    ExitCode::from(u8::try_from(128 + number).unwrap_or(1))
}

/// Returns the command's exit code; prints it if it is not 0.
fn exit_code(code: i32, quiet: bool) -> ExitCode {
    if code != 0 && !quiet {
        eprintln!("command terminated with exit code {code}");
    }
    ExitCode::from(u8::try_from(code).unwrap_or(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_that_no_process_can_end_with_count_as_failures() {
        assert_eq!(exit_code(0, true), ExitCode::SUCCESS);
        assert_eq!(exit_code(137, true), ExitCode::from(137));
        assert_eq!(exit_code(-1, true), ExitCode::FAILURE);
        assert_eq!(exit_code(256, true), ExitCode::FAILURE);
    }
}
