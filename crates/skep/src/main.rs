//! The `skep` program: parses the command line, and starts a daemon or runs a command of `skep_cli`.

// First, as its macros replace those of the standard library in all other modules.
#[macro_use]
mod stderr;

mod args;
mod cli;
mod commands;
mod copy;
mod daemon;
mod data_directory;
mod operation;
mod passphrase;
mod shutdown;
mod up;

use std::{pin::Pin, process::ExitCode, sync::Arc};

use clap::error::ContextKind;
use cli::{Cli, missing};
use commands::Command;
use skep_cli::{StackHint, output};
use skep_client::Context;

/// Servers allocate thousands of small objects: the C library's allocator takes a quarter of their processor time.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// The manual as a site, in a tar archive compressed with zstd. Empty in a build without it.
static MANUAL: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/manual.tar.zst"));

/// Stack size of the daemon's threads: half the default is plenty for optimized code, whose frames are a fraction as large.
const DAEMON_STACK_BYTES: usize = if cfg!(unoptimized) { 16 << 20 } else { 1 << 20 };

fn main() -> ExitCode {
    refuse_huge_pages();
    keep_exit_codes();
    skep_pki::install_crypto();
    if operation::is_requested() {
        return operation::run().unwrap_or_else(|error| skep_cli::exit_code(&error));
    }
    if let Some(directory) = copy::requested() {
        return copy::run(&directory).unwrap_or_else(|error| skep_cli::exit_code(&error));
    }
    let cli = match Cli::from_args() {
        Ok(cli) => cli,
        Err(error) => return usage(error),
    };
    if cli.command.is_daemon() || matches!(cli.command, Command::Ingress(_) | Command::Netd(_)) {
        daemon::abort_on_panic();
    }
    let outcome = runtime(&cli.command)
        .map_err(anyhow::Error::from)
        .and_then(|runtime| {
            let outcome = runtime.block_on(boxed(cli));
            // A pending read of standard input must not delay the exit.
            runtime.shutdown_background();
            outcome
        });
    outcome.unwrap_or_else(|error| failure(&error))
}

/// Prints the error of a command. In a Compose project, `skep logs web` was probably meant as `skep stack logs web`.
fn failure(error: &anyhow::Error) -> ExitCode {
    let code = skep_cli::exit_code(error);
    if code != ExitCode::SUCCESS
        && let Some(hint) = StackHint::of_process(&Cli::grouped()).filter(StackHint::fits_local_project)
    {
        eprintln!("tip: {hint}");
    }
    code
}

/// Where transparent huge pages are `always` on, as in Debian, they round each sparsely used part of the heap up to 2 MiB.
fn refuse_huge_pages() {
    // A sandbox that refuses the call only costs memory.
    let _ = nix::sys::prctl::set_thp_disable(true);
}

/// An ignored SIGCHLD is inherited. The kernel then reaps children at once, and waiting for any program fails.
#[expect(
    unsafe_code,
    reason = "no library resets a signal without installing a handler"
)]
fn keep_exit_codes() {
    use nix::sys::signal::{SigHandler, Signal, signal};
    // SAFETY: the default action runs no code in this process.
    let _ = unsafe { signal(Signal::SIGCHLD, SigHandler::SigDfl) };
}

/// Client commands use a single thread, daemons a few.
fn runtime(command: &Command) -> std::io::Result<tokio::runtime::Runtime> {
    let mut builder = match command {
        command if command.is_daemon() || matches!(command, Command::Netd(_)) => {
            let mut builder = tokio::runtime::Builder::new_multi_thread();
            builder
                .worker_threads(daemon_threads())
                .thread_stack_size(DAEMON_STACK_BYTES);
            builder
        }
        _ => tokio::runtime::Builder::new_current_thread(),
    };
    builder.enable_all().build()
}

/// Half the processors are left to the pods; more threads than a server can use cost time for waking each other.
fn daemon_threads() -> usize {
    let processors = std::thread::available_parallelism().map_or(2, std::num::NonZero::get);
    (processors / 2).clamp(1, 4)
}

/// Boxes the commands: the runtime is generic over the future, and would otherwise contain all commands several times.
fn boxed(cli: Cli) -> Pin<Box<dyn Future<Output = anyhow::Result<ExitCode>>>> {
    Box::pin(run(cli))
}

async fn run(cli: Cli) -> anyhow::Result<ExitCode> {
    if !cli.command.is_daemon() {
        cli.globals.log_to_stderr();
    }
    if cli.globals.no_color {
        output::refuse_color();
    }
    let ctx = Context::new(cli.globals.into(), Arc::new(output::Terminal))?;
    commands::run(cli.command, &ctx).await
}

/// Prints help and version to standard output with exit code 0; anything else is an error with kubectl's exit code.
fn usage(mut error: clap::Error) -> ExitCode {
    if !error.use_stderr() {
        return error.print().map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS);
    }
    let hint = StackHint::of_process(&Cli::grouped());
    if let Some(instead) = missing::explain(&error, std::env::args().nth(1).as_deref())
        .or_else(|| missing::explain_stack_verb(hint.as_ref()?))
    {
        eprintln!("error: {instead}");
        return ExitCode::FAILURE;
    }
    missing::withhold_reset(&mut error);
    error.print().ok();
    let is_typo = error.get(ContextKind::SuggestedSubcommand).is_some();
    if let Some(hint) = hint.filter(|hint| !is_typo || hint.fits_local_project()) {
        eprintln!("\ntip: {hint}");
    }
    ExitCode::FAILURE
}
