//! `skep attach`: connects to the main process of a container.

use std::{io::IsTerminal, process::ExitCode, time::Duration};

use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use skep_api::{Kind, Pod, duration};
use skep_client::{Context, ResourceId, live, stream::PodStream};
use skep_proto::{AttachStart, exec_input::Input};

use super::{
    exec::{self, Console},
    targets,
};
use crate::args;

/// Reasons of a waiting container that waiting a little longer does not resolve.
const STUCK: [&str; 6] = [
    "ErrImagePull",
    "ImagePullBackOff",
    "ErrImageNeverPull",
    "ErrImagePolicy",
    "InvalidImageName",
    "CreateContainerConfigError",
];

/// Arguments of `skep attach`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep attach web-0
  skep attach -it console -c shell

Ctrl-P Ctrl-Q detaches from a terminal. If the container exits, ends with its exit code.")]
pub(crate) struct AttachArgs {
    /// POD or TYPE/NAME
    #[arg(value_name = "POD")]
    target: String,
    /// Name of the container
    #[arg(short, long, value_name = "NAME")]
    container: Option<String>,
    /// Connect standard input; the container needs `stdin: true`
    #[arg(short = 'i', long)]
    stdin: bool,
    /// Use the container's terminal; it needs `tty: true`
    #[arg(short, long)]
    tty: bool,
    /// Print only the container's output
    #[arg(short, long)]
    quiet: bool,
    /// How long to wait for the container to start
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "1m")]
    pod_running_timeout: Duration,
}

/// Attaches until the container exits or the user detaches.
///
/// # Errors
/// If the container does not run or takes no input, or the connection breaks.
pub(crate) async fn run(args: AttachArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let (kind, name) = args::parse_target(&args.target, Kind::Pod)?;
    let pod = targets::one_pod(ctx, &ResourceId::new(kind, ctx.namespace(), name)).await?;
    let name = targets::container(&pod, args.container.as_deref(), args.quiet)?;
    let container = pod
        .spec
        .container(&name)
        .context("the pod has no such container")?;
    if args.stdin && !container.stdin {
        bail!("container {name} takes no input: set `stdin: true` in its spec, or use `skep exec -i`");
    }
    if args.tty && !container.tty && !args.quiet {
        eprintln!("Unable to use a TTY - container {name} did not allocate one");
    }
    let console = Console {
        stdin: args.stdin,
        tty: container.tty && (args.tty || args.stdin),
        quiet: args.quiet,
    };
    wait_for_start(ctx, &pod, &name, args.pod_running_timeout, args.quiet).await?;
    attach(ctx, &pod, &name, console, false).await
}

/// Attaches to a container that has started; with `replay`, its earlier output comes first.
pub(super) async fn attach(
    ctx: &Context,
    pod: &Pod,
    container: &str,
    console: Console,
    replay: bool,
) -> anyhow::Result<ExitCode> {
    let start = AttachStart {
        namespace: pod.metadata.namespace.clone(),
        pod: pod.metadata.name.clone(),
        container: container.to_owned(),
        stdin: console.stdin,
        replay,
    };
    let (stream, _) = PodStream::connect(ctx, Input::Attach(start)).await?;
    if console.stdin && console.tty && !console.quiet && std::io::stdin().is_terminal() {
        eprintln!("Attached. Press Enter for a prompt, Ctrl-P Ctrl-Q to detach.");
    }
    exec::interact(stream, console).await
}

/// Waits until a container runs or has exited, and prints what it waits for.
pub(super) async fn wait_for_start(
    ctx: &Context,
    pod: &Pod,
    container: &str,
    within: Duration,
    quiet: bool,
) -> anyhow::Result<()> {
    let id = ResourceId::new(Kind::Pod, &pod.metadata.namespace, &pod.metadata.name);
    let mut printed = String::new();
    let started = live::follow(ctx, &id, async |document| {
        let pod: Pod = live::typed(document.with_context(|| format!("{id} was deleted"))?.clone())?;
        let waiting = match pod
            .status
            .container(container)
            .map(|status| &status.state.waiting)
        {
            Some(None) => return Ok(Some(())),
            _ if pod.is_terminal() => bail!("{id} has ended"),
            None => return Ok(None),
            Some(Some(waiting)) => waiting,
        };
        if STUCK.contains(&waiting.reason.as_str()) {
            bail!(
                "container {container} cannot start: {}: {}",
                waiting.reason,
                waiting.message
            );
        }
        if !quiet && !waiting.message.is_empty() && waiting.message != printed {
            eprintln!("Waiting for container {container}: {}", waiting.message);
            printed.clone_from(&waiting.message);
        }
        Ok(None)
    });
    let late =
        |_| anyhow!("container {container} did not start within {within:?}: `skep describe {id}` says why");
    tokio::time::timeout(within, started).await.map_err(late)?
}
