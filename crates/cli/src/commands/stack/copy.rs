//! `skep stack cp`: `skep cp` by the name of a service.

use std::num::NonZeroUsize;

use anyhow::{bail, ensure};
use clap::Args;
use skep_client::Context;
use skep_deploy::stack::Services;

use super::target::Locator;
use crate::commands::cp::{self, CpArgs};

/// Arguments of `skep stack cp`.
#[derive(Args, Debug)]
pub(super) struct CopyArgs {
    /// A local path, or SERVICE:PATH
    source: String,
    /// The same; exactly one of the two is in a service
    destination: String,
    /// Which replica, counted from 1 [default: into all, and out of the first]
    #[arg(long, value_name = "NUMBER")]
    index: Option<NonZeroUsize>,
}

pub(super) async fn run(args: &CopyArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    ensure!(
        args.source != "-" && args.destination != "-",
        "Compose's `cp -` is not supported: run tar with `exec -T`"
    );
    let ((name, path), is_upload) = match (in_service(&args.source), in_service(&args.destination)) {
        (Some(source), None) => (source, false),
        (None, Some(destination)) => (destination, true),
        _ => bail!(
            "exactly one of source and destination has to be SERVICE:PATH; begin a local path that has a colon with ./"
        ),
    };
    let target = at.find(ctx, &[]).await?;
    let stack = Services::read(ctx, &target.stack).await?;
    let service = stack.get(name)?;
    let first = stack.running_pod(name, args.index.map(NonZeroUsize::get))?;
    let pods = if is_upload && args.index.is_none() {
        service.replica_pods()
    } else {
        vec![first]
    };
    for pod in pods {
        // As in Docker, a relative path starts at the container's root.
        let remote = format!(
            "{}/{}:/{}",
            target.stack,
            pod.id.name,
            path.trim_start_matches('/')
        );
        let copy = if is_upload {
            CpArgs::new(args.source.clone(), remote, service.name())
        } else {
            CpArgs::new(remote, args.destination.clone(), service.name())
        };
        cp::run(copy, ctx).await?;
    }
    Ok(())
}

fn in_service(text: &str) -> Option<(&str, &str)> {
    text.split_once(':')
        .filter(|_| !text.starts_with(['/', '.', ':']))
}
