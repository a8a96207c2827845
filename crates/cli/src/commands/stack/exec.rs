//! `skep stack exec`: a command in a service's container.

use std::{
    env,
    io::{self, IsTerminal},
    num::NonZeroUsize,
    process::ExitCode,
};

use anyhow::ensure;
use clap::{ArgAction, Args};
use skep_api::stack::member_name;
use skep_client::{Context, live};
use skep_deploy::stack::Services;
use skep_proto::RunOptions;

use super::target::{Locator, Target};
use crate::commands::exec::{self, Console};

/// Arguments of `skep stack exec`.
#[derive(Args, Debug)]
#[command(override_usage = "skep stack exec [OPTIONS] [STACK] SERVICE COMMAND...")]
pub(super) struct ExecArgs {
    #[command(flatten)]
    process: ProcessArgs,
    /// Which replica, counted from 1 [default: the first that runs]
    #[arg(long, value_name = "NUMBER")]
    index: Option<NonZeroUsize>,
}

/// The arguments that `exec` and `run` share. Without a stack, each positional one holds the word of the next.
#[derive(Args, Debug)]
pub(super) struct ProcessArgs {
    /// The stack, unless it is that of -p or of this directory
    #[arg(value_name = "STACK")]
    first: Option<String>,
    /// Name of the service
    #[arg(value_name = "SERVICE")]
    second: Option<String>,
    /// Command and arguments
    #[arg(value_name = "COMMAND", trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<String>,
    /// Run as this user
    #[arg(short, long, value_name = "USER[:GROUP]")]
    pub(super) user: Option<String>,
    /// Environment variable, by default with the value that it has here; repeatable
    #[arg(short, long, value_name = "NAME[=VALUE]")]
    env: Vec<String>,
    /// Working directory
    #[arg(short, long, value_name = "DIRECTORY")]
    pub(super) workdir: Option<String>,
    /// Return at once, and let the command run
    #[arg(short, long)]
    pub(super) detach: bool,
    /// Allocate no terminal [default: one if input and output are terminals]
    #[arg(short = 'T', long, alias = "no-TTY")]
    no_tty: bool,
    /// Connect standard input, which is the default as in Compose
    #[arg(short, long, hide = true, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true", action = ArgAction::Set)]
    interactive: bool,
    /// Accepted as by Compose, where it is the default too
    #[arg(short, long, hide = true, conflicts_with = "no_tty")]
    tty: bool,
}

pub(super) async fn exec(args: &ExecArgs, at: &Locator, ctx: &Context) -> anyhow::Result<ExitCode> {
    let process = &args.process;
    let (target, service) = process.target(at, ctx).await?;
    let services = Services::read(ctx, &target.stack).await?;
    let pod = services.running_pod(&service, args.index.map(NonZeroUsize::get))?;
    let pod = live::typed(pod.object.clone())?;
    ensure!(
        !target.rest.is_empty(),
        "write a command after the service {service}, such as sh"
    );
    let options = RunOptions {
        user: process.user.clone().unwrap_or_default(),
        env: process
            .variables()
            .map(|(name, value)| format!("{name}={value}"))
            .collect(),
        working_dir: process.workdir.clone().unwrap_or_default(),
        detach: process.detach,
    };
    exec::execute(
        ctx,
        &pod,
        member_name(&service),
        target.rest,
        options,
        process.console(),
    )
    .await
}

impl ProcessArgs {
    /// The stack with the command as its further arguments, and the service.
    pub(super) async fn target(&self, at: &Locator, ctx: &Context) -> anyhow::Result<(Target, String)> {
        let words = Vec::from_iter(
            self.first
                .iter()
                .chain(&self.second)
                .chain(&self.command)
                .cloned(),
        );
        ensure!(!words.is_empty(), "name a service");
        at.find_service(ctx, &words).await
    }

    pub(super) fn variables(&self) -> impl Iterator<Item = (String, String)> {
        self.env.iter().filter_map(|text| match text.split_once('=') {
            Some((name, value)) => Some((name.to_owned(), value.to_owned())),
            None => Some((text.clone(), env::var(text).ok()?)),
        })
    }

    pub(super) fn console(&self) -> Console {
        let has_terminal = io::stdin().is_terminal() && (self.tty || io::stdout().is_terminal());
        Console {
            stdin: self.interactive && !self.detach,
            tty: has_terminal && !self.no_tty && !self.detach,
            quiet: true,
        }
    }
}
