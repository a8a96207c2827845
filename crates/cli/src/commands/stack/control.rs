//! `skep stack stop`, `start`, `restart`, `kill` and `scale`.

use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use skep_client::Context;
use skep_deploy::stack::Services;

use super::target::{Locator, Names, Target};
use crate::args::wait::{TimeoutArgs, WaitArgs};

/// Arguments of `skep stack stop`, `start` and `restart`.
#[derive(Args, Debug)]
pub(super) struct ControlArgs {
    #[command(flatten)]
    names: Names,
    #[command(flatten)]
    wait: PodWaitArgs,
}

/// Arguments of `skep stack scale`.
#[derive(Args, Debug)]
pub(super) struct ScaleArgs {
    /// The stack, unless it is that of -p or of this directory; then services with their new numbers of replicas
    #[arg(value_name = "[STACK] SERVICE=REPLICAS", required = true)]
    words: Vec<String>,
    #[command(flatten)]
    wait: PodWaitArgs,
}

#[derive(Args, Debug)]
#[command(mut_arg("wait", |arg| arg.help("Wait for the pods [default: true]")))]
#[command(mut_arg("timeout", |arg| arg.default_value("15m").visible_alias("wait-timeout")))]
struct PodWaitArgs {
    /// Do not wait for the pods
    #[arg(short, long)]
    detach: bool,
    #[command(flatten)]
    wait: WaitArgs,
}

/// Arguments of `skep stack kill`.
#[derive(Args, Debug)]
#[command(mut_arg("timeout", |arg| arg.default_value("15m")))]
pub(super) struct KillArgs {
    #[command(flatten)]
    names: Names,
    /// The signal, also as -s; only KILL leaves the services stopped
    #[arg(long, value_name = "SIGNAL", default_value = "KILL")]
    signal: String,
    #[command(flatten)]
    timeout: TimeoutArgs,
}

impl ControlArgs {
    pub(super) async fn stop(&self, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
        let target = at.find(ctx, &self.names.words).await?;
        let stack = Services::read(ctx, &target.stack).await?;
        let Some(names) = at.services_of(ctx, &target, &stack).await else {
            return Ok(());
        };
        stack.stop(&names, self.wait.limit()).await
    }

    pub(super) async fn start(&self, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
        let target = at.find(ctx, &self.names.words).await?;
        let stack = Services::read(ctx, &target.stack).await?;
        let Some(names) = at.services_of(ctx, &target, &stack).await else {
            return Ok(());
        };
        stack.start(&names, self.wait.limit()).await
    }

    pub(super) async fn restart(&self, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
        let target = at.find(ctx, &self.names.words).await?;
        let stack = Services::read(ctx, &target.stack).await?;
        let Some(names) = at.services_of(ctx, &target, &stack).await else {
            return Ok(());
        };
        stack.restart(&names, self.wait.limit()).await
    }
}

impl KillArgs {
    pub(super) async fn kill(&self, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
        let target = at.find(ctx, &self.names.words).await?;
        let stack = Services::read(ctx, &target.stack).await?;
        let Some(names) = at.services_of(ctx, &target, &stack).await else {
            return Ok(());
        };
        stack.kill(&names, &self.signal, self.timeout.duration()).await
    }
}

impl ScaleArgs {
    pub(super) async fn scale(&self, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
        let (target, counts) = match &self.words[..] {
            [stack, counts @ ..]
                if !stack.contains('=') && !counts.is_empty() && at.project_name.is_none() =>
            {
                (Target::named(ctx, &self.words)?, counts)
            }
            counts => (at.find(ctx, &[]).await?, counts),
        };
        let counts: Vec<_> = counts.iter().map(|text| count(text)).collect::<Result<_, _>>()?;
        let stack = Services::read(ctx, &target.stack).await?;
        stack.scale(&counts, self.wait.limit()).await
    }
}

impl PodWaitArgs {
    fn limit(&self) -> Option<Duration> {
        self.wait
            .is_on_or(!self.detach)
            .then_some(self.wait.timeout.duration())
    }
}

fn count(text: &str) -> anyhow::Result<(String, u32)> {
    text.split_once('=')
        .and_then(|(service, count)| Some((service.to_owned(), count.parse().ok()?)))
        .with_context(|| format!("{text}: write SERVICE=REPLICAS, such as web=3"))
}
