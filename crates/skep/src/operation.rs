//! `skep app operate`, which a server starts for the dashboard. It is here because an operation may be any command of the program.

use std::process::ExitCode;

use clap::Parser;
use futures::FutureExt;
use skep_cli::operation::{Next, Process};
use skep_client::{Context, Options};

use crate::{cli::Cli, commands};

pub(crate) fn is_requested() -> bool {
    std::env::args_os().skip(1).eq(["app", "operate"])
}

pub(crate) fn run() -> anyhow::Result<ExitCode> {
    let process = Process::start()?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let Next::Command(words) = runtime.block_on(process.run())? else {
        return Ok(ExitCode::SUCCESS);
    };
    let cli = Cli::try_parse_from(words)?;
    let options = Options {
        namespace: cli.globals.namespace,
        ..process.ctx.options().clone()
    };
    let ctx = Context::new(options, process.reporter.clone())?;
    runtime.block_on(commands::run(cli.command, &ctx).boxed_local())
}
