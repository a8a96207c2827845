//! `skep stack`: deploys Compose files. A stack is the objects with its label, in the namespace of its name.

mod compose_line;
mod config;
mod control;
mod copy;
mod data;
mod deploy;
mod exec;
mod history;
mod images;
mod inspect;
mod list;
mod logs;
mod project;
mod refusals;
mod registry_auth;
mod remove;
mod run;
mod selection;
mod target;
mod upload;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use skep_api::{names, stack::object_name};
use skep_client::Context;

pub use self::compose_line::translate_compose_line;
pub(super) use self::project::ProjectArgs;
use self::target::Locator;

/// Arguments of `skep stack`.
#[derive(Args, Debug)]
#[command(after_help = "\
In a project's directory, as with `docker compose`:
  skep stack up --wait
  skep stack logs -f web
  skep stack exec -u www-data web sh
  skep stack pull && skep stack up
  skep stack down

From anywhere, with the stack's name:
  skep stack services shop
  skep stack run --rm shop web ./migrate")]
pub(crate) struct StackArgs {
    #[command(flatten)]
    locator: Locator,
    #[command(subcommand)]
    command: StackCommand,
}

#[derive(Debug, Subcommand)]
enum StackCommand {
    /// Deploy the project, or some of its services
    Up(deploy::DeployArgs),
    /// Remove the project's stack, or the named ones; volumes stay unless you add --volumes
    Down(remove::RemoveArgs),
    /// List stacks
    #[command(visible_alias = "list")]
    Ls(list::FormatArgs),
    /// List the pods of a stack
    Ps(list::PsArgs),
    /// List the services of a stack
    Services(list::ListArgs),
    /// List the images of services, and the newer ones that a deployment would take
    Images(images::ImagesArgs),
    /// Have the nodes pull the images of services; the next deployment runs them
    Pull(images::PullArgs),
    /// Build the images of services; the next deployment runs them
    Build(images::BuildArgs),
    /// Print the logs of a stack's services
    Logs(logs::LogsArgs),
    /// Show the processes of services
    Top(target::Names),
    /// Print the address at which a service's port is published
    Port(inspect::PortArgs),
    /// Run a command in a container of a service
    Exec(exec::ExecArgs),
    /// Run a command in a new pod with a service's settings, networks and volumes
    Run(run::RunArgs),
    /// Copy files to or from the containers of a service
    Cp(copy::CopyArgs),
    /// Stop services; they keep their volumes and their numbers of replicas
    Stop(control::ControlArgs),
    /// Start services that are stopped or have ended, and their dependencies
    Start(control::ControlArgs),
    /// Replace the pods of services
    Restart(control::ControlArgs),
    /// Stop services at once, or send them a signal
    Kill(control::KillArgs),
    /// Set the numbers of replicas of services
    Scale(control::ScaleArgs),
    /// List the releases of a stack
    History(history::HistoryArgs),
    /// Go back to an earlier release; the data stays unless you add --with-data
    Rollback(history::RollbackArgs),
    /// Back up now; --nightly sets backups up
    Backup(data::BackupArgs),
    /// Bring back what the stack lacks from a backup; --replace reverts its data
    Restore(data::RestoreArgs),
    /// Move a stack to another node, with its volumes and paths; it is down meanwhile
    Move(data::MoveArgs),
    /// Print Compose files merged, with their variables replaced
    Config(config::ConfigArgs),
    /// As `docker stack deploy`, for Swarm's scripts; otherwise use `up`
    Deploy(deploy::DeployArgs),
    /// As `docker stack rm`, for Swarm's scripts; otherwise use `down`
    #[command(visible_alias = "remove")]
    Rm(remove::RemoveArgs),
}

/// Runs a subcommand.
///
/// # Errors
/// If the files are invalid, the stack does not exist, or the server refuses or cannot be reached.
pub(crate) async fn run(args: StackArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let at = &args.locator;
    match args.command {
        StackCommand::Deploy(args) => Box::pin(args.deploy(at, ctx)).await?,
        StackCommand::Up(args) => Box::pin(args.up(at, ctx)).await?,
        StackCommand::Ls(args) => list::stacks(&args, ctx).await?,
        StackCommand::Ps(args) => list::pods(&args, at, ctx).await?,
        StackCommand::Services(args) => list::services(&args, at, ctx).await?,
        StackCommand::Images(args) => images::list(&args, at, ctx).await?,
        StackCommand::Pull(args) => return images::pull(&args, at, ctx).await,
        StackCommand::Build(args) => images::build(&args, at, ctx).await?,
        StackCommand::Logs(args) => return logs::run(&args, at, ctx).await,
        StackCommand::Top(names) => inspect::top(&names, at, ctx).await?,
        StackCommand::Port(args) => inspect::port(&args, at, ctx).await?,
        StackCommand::Exec(args) => return exec::exec(&args, at, ctx).await,
        StackCommand::Run(args) => return Box::pin(run::run(&args, at, ctx)).await,
        StackCommand::Cp(args) => copy::run(&args, at, ctx).await?,
        StackCommand::Stop(args) => args.stop(at, ctx).await?,
        StackCommand::Start(args) => args.start(at, ctx).await?,
        StackCommand::Restart(args) => args.restart(at, ctx).await?,
        StackCommand::Kill(args) => args.kill(at, ctx).await?,
        StackCommand::Scale(args) => args.scale(at, ctx).await?,
        StackCommand::History(args) => history::history(&args, at, ctx).await?,
        StackCommand::Rollback(args) => history::roll_back(&args, at, ctx).await?,
        StackCommand::Backup(args) => data::back_up(&args, at, ctx).await?,
        StackCommand::Restore(args) => data::restore(&args, at, ctx).await?,
        StackCommand::Move(args) => data::relocate(&args, at, ctx).await?,
        StackCommand::Rm(args) => return remove::remove(&args, at, ctx).await,
        StackCommand::Down(args) => return remove::down(&args, at, ctx).await,
        StackCommand::Config(args) => config::run(&args, at, ctx)?,
    }
    Ok(ExitCode::SUCCESS)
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
