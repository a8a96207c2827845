//! `skep stack exec` and `run`: a command in a service's container, or in a new one like it.

use std::{
    env,
    io::{self, IsTerminal},
    num::NonZeroUsize,
    process::ExitCode,
    time::Duration,
};

use anyhow::bail;
use clap::Args;
use skep_api::stack::member_name;
use skep_client::{Context, live};
use skep_deploy::stack::{OneOff, Services};

use super::stack_name;
use crate::{
    commands::{
        attach,
        exec::{self, Console},
        run::{delete, interruptible},
    },
    duration, output,
};

/// Arguments of `skep stack exec`.
#[derive(Args, Debug)]
pub(super) struct ExecArgs {
    #[command(flatten)]
    pub(super) target: Target,
    /// Which replica, counted from 1 [default: the first that runs]
    #[arg(long, value_name = "NUMBER")]
    index: Option<NonZeroUsize>,
    /// Command and arguments
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    command: Vec<String>,
}

/// Arguments of `skep stack run`.
#[derive(Args, Debug)]
pub(super) struct RunArgs {
    #[command(flatten)]
    pub(super) target: Target,
    /// Delete the pod when the command ends
    #[arg(long, conflicts_with = "detach")]
    rm: bool,
    /// Print the pod's name, and return at once
    #[arg(short, long)]
    detach: bool,
    /// Environment variable, by default with the value that it has here; repeatable
    #[arg(short, long, value_name = "NAME[=VALUE]")]
    env: Vec<String>,
    /// Replaces the entry point, and drops the service's command
    #[arg(long, value_name = "LINE")]
    entrypoint: Option<String>,
    /// Working directory
    #[arg(short, long, value_name = "DIRECTORY")]
    workdir: Option<String>,
    /// Neither start the service's dependencies nor wait for them
    #[arg(long)]
    no_deps: bool,
    /// How long to wait for the container to start
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "15m")]
    wait_timeout: Duration,
    /// Command and arguments [default: those of the service]
    #[arg(value_name = "COMMAND", trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<String>,
}

#[derive(Args, Debug)]
pub(super) struct Target {
    /// Name of the stack
    #[arg(value_name = "STACK", value_parser = stack_name)]
    pub(super) stack: String,
    /// Name of the service
    #[arg(value_name = "SERVICE")]
    service: String,
    /// Allocate no terminal [default: one if input and output are terminals]
    #[arg(short = 'T', long)]
    no_tty: bool,
    /// Accepted as by Compose, where it is the default too
    #[arg(short, long, hide = true)]
    interactive: bool,
    /// Accepted as by Compose, where it is the default too
    #[arg(short, long, hide = true, conflicts_with = "no_tty")]
    tty: bool,
}

pub(super) async fn exec(args: ExecArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let Target { stack, service, .. } = &args.target;
    let services = Services::read(ctx, stack).await?;
    let pod = services.running_pod(service, args.index.map(NonZeroUsize::get))?;
    let pod = live::typed(pod.object.clone())?;
    exec::execute(
        ctx,
        &pod,
        member_name(service),
        args.command,
        args.target.console(),
    )
    .await
}

pub(super) async fn run(args: RunArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let Target { stack, service, .. } = &args.target;
    let console = args.target.console();
    let container = member_name(service);
    let one_off = args.one_off(console)?;
    let pod = Services::read(ctx, stack).await?.run(service, &one_off).await?;
    if args.detach {
        output::write(&format!("{}\n", pod.metadata.name))?;
        return Ok(ExitCode::SUCCESS);
    }
    let session = async {
        attach::wait_for_start(ctx, &pod, &container, args.wait_timeout, false).await?;
        attach::attach(ctx, &pod, &container, console, true).await
    };
    let ended = interruptible(session).await;
    if args.rm {
        delete(ctx, &pod).await?;
    } else {
        let name = &pod.metadata.name;
        ctx.note(format_args!(
            "pod/{name} kept: `skep delete pod {name} -n {stack}` removes it"
        ));
    }
    ended
}

impl RunArgs {
    fn one_off(&self, console: Console) -> anyhow::Result<OneOff> {
        let variable = |text: &String| match text.split_once('=') {
            Some((name, value)) => Some((name.to_owned(), value.to_owned())),
            None => Some((text.clone(), env::var(text).ok()?)),
        };
        let entrypoint = match self.entrypoint.as_deref().map(skep_deploy_compose::split_command) {
            Some(Err(problem)) => bail!("--entrypoint {problem}"),
            words => words.and_then(Result::ok),
        };
        Ok(OneOff {
            command: self.command.clone(),
            entrypoint,
            env: self.env.iter().filter_map(variable).collect(),
            working_dir: self.workdir.clone(),
            stdin: !self.detach,
            tty: console.tty && !self.detach,
            no_deps: self.no_deps,
        })
    }
}

impl Target {
    fn console(&self) -> Console {
        Console {
            stdin: true,
            tty: !self.no_tty && io::stdin().is_terminal() && (self.tty || io::stdout().is_terminal()),
            quiet: true,
        }
    }
}
