//! `skep stack`: deploys Compose files. A stack is the objects with its label, in the namespace of its name.

mod config;
mod control;
mod deploy;
mod exec;
mod list;
mod logs;
mod project;
mod registry_auth;
mod remove;
mod upload;

use std::{path::PathBuf, process::ExitCode};

use anyhow::bail;
use clap::{Args, Subcommand};
use skep_api::{names, stack::object_name};
use skep_client::Context;

pub(super) use self::project::ProjectArgs;

/// Arguments of `skep stack`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep stack deploy -c compose.yaml --wait shop
  skep stack services shop
  skep stack logs -f shop web
  skep stack exec shop web sh
  skep stack run --rm shop web ./migrate
  skep stack rm shop")]
pub(crate) struct StackArgs {
    #[command(subcommand)]
    command: StackCommand,
}

#[derive(Debug, Subcommand)]
enum StackCommand {
    /// Deploy a new stack, or update an existing one
    #[command(visible_alias = "up")]
    Deploy(deploy::DeployArgs),
    /// List stacks
    #[command(visible_alias = "list")]
    Ls(list::FormatArgs),
    /// List the pods of a stack
    Ps(list::ListArgs),
    /// List the services of a stack
    Services(list::ListArgs),
    /// Print the logs of a stack's services
    Logs(logs::LogsArgs),
    /// Run a command in a container of a service
    Exec(exec::ExecArgs),
    /// Run a command in a new pod with a service's settings, networks and volumes
    Run(exec::RunArgs),
    /// Stop services; they keep their volumes and their numbers of replicas
    Stop(control::ControlArgs),
    /// Start services that are stopped or have ended, and their dependencies
    Start(control::ControlArgs),
    /// Replace the pods of services
    Restart(control::ControlArgs),
    /// Set the numbers of replicas of services
    Scale(control::ScaleArgs),
    /// Remove stacks; their volumes stay
    #[command(visible_aliases = ["remove", "down"])]
    Rm(remove::RemoveArgs),
    /// Print Compose files merged, with their variables replaced
    Config(config::ConfigArgs),
}

/// Compose files, with Docker's flag for them.
#[derive(Args, Debug)]
struct FileArgs {
    /// Compose file, or - for standard input; repeatable [default: compose.yaml]
    #[arg(
        short = 'c',
        long = "compose-file",
        short_alias = 'f',
        value_name = "FILE",
        value_delimiter = ','
    )]
    files: Vec<PathBuf>,
    #[command(flatten)]
    project: ProjectArgs,
}

/// Runs a subcommand.
///
/// # Errors
/// If the files are invalid, the stack does not exist, or the server refuses or cannot be reached.
pub(crate) async fn run(args: StackArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    if ctx.namespace_is_given() && !args.command.names_only(ctx.namespace()) {
        bail!("a stack is in the namespace of its own name: leave out --namespace");
    }
    match args.command {
        StackCommand::Deploy(args) => deploy::run(&args, ctx).await?,
        StackCommand::Ls(args) => list::stacks(&args, ctx).await?,
        StackCommand::Ps(args) => list::pods(&args, ctx).await?,
        StackCommand::Services(args) => list::services(&args, ctx).await?,
        StackCommand::Logs(args) => return logs::run(args, ctx).await,
        StackCommand::Exec(args) => return exec::exec(args, ctx).await,
        StackCommand::Run(args) => return exec::run(args, ctx).await,
        StackCommand::Stop(args) => args.stop(ctx).await?,
        StackCommand::Start(args) => args.start(ctx).await?,
        StackCommand::Restart(args) => args.restart(ctx).await?,
        StackCommand::Scale(args) => args.scale(ctx).await?,
        StackCommand::Rm(args) => return Ok(remove::run(&args, ctx).await),
        StackCommand::Config(args) => config::run(&args)?,
    }
    Ok(ExitCode::SUCCESS)
}

impl StackCommand {
    /// True if the command acts on this stack in the cluster, and on no other.
    fn names_only(&self, stack: &str) -> bool {
        match self {
            Self::Deploy(args) => args.stack.as_deref() == Some(stack),
            Self::Ps(args) | Self::Services(args) => args.stack == stack,
            Self::Logs(args) => args.stack == stack,
            Self::Exec(args) => args.target.stack == stack,
            Self::Run(args) => args.target.stack == stack,
            Self::Stop(args) | Self::Start(args) | Self::Restart(args) => args.stack == stack,
            Self::Scale(args) => args.stack == stack,
            Self::Rm(args) => args.stacks.iter().all(|name| name == stack),
            Self::Ls(_) => true,
            Self::Config(_) => false,
        }
    }
}

/// Parses the name of a stack, which goes into selectors and names a namespace.
fn stack_name(text: &str) -> Result<String, String> {
    let similar = object_name(text);
    match names::dns_label(text) {
        None => Ok(text.to_owned()),
        Some(problem) if names::dns_label(&similar).is_none() => Err(format!("{problem}: write {similar}")),
        Some(problem) => Err(problem),
    }
}
