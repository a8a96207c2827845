//! `skep stack stop`, `start`, `restart` and `scale`.

use std::time::Duration;

use clap::Args;
use skep_client::Context;
use skep_deploy::stack::Services;

use super::stack_name;
use crate::args::wait::WaitArgs;

/// Arguments of `skep stack stop`, `start` and `restart`.
#[derive(Args, Debug)]
pub(super) struct ControlArgs {
    /// Name of the stack
    #[arg(value_name = "STACK", value_parser = stack_name)]
    pub(super) stack: String,
    /// Only these services
    #[arg(value_name = "SERVICE")]
    services: Vec<String>,
    #[command(flatten)]
    wait: PodWaitArgs,
}

/// Arguments of `skep stack scale`.
#[derive(Args, Debug)]
pub(super) struct ScaleArgs {
    /// Name of the stack
    #[arg(value_name = "STACK", value_parser = stack_name)]
    pub(super) stack: String,
    /// Services and their new numbers of replicas
    #[arg(value_name = "SERVICE=REPLICAS", required = true, value_parser = count)]
    counts: Vec<(String, u32)>,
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

impl ControlArgs {
    pub(super) async fn stop(&self, ctx: &Context) -> anyhow::Result<()> {
        let stack = Services::read(ctx, &self.stack).await?;
        stack.stop(&self.services, self.wait.limit()).await
    }

    pub(super) async fn start(&self, ctx: &Context) -> anyhow::Result<()> {
        let stack = Services::read(ctx, &self.stack).await?;
        stack.start(&self.services, self.wait.limit()).await
    }

    pub(super) async fn restart(&self, ctx: &Context) -> anyhow::Result<()> {
        let stack = Services::read(ctx, &self.stack).await?;
        stack.restart(&self.services, self.wait.limit()).await
    }
}

impl ScaleArgs {
    pub(super) async fn scale(&self, ctx: &Context) -> anyhow::Result<()> {
        let stack = Services::read(ctx, &self.stack).await?;
        stack.scale(&self.counts, self.wait.limit()).await
    }
}

impl PodWaitArgs {
    fn limit(&self) -> Option<Duration> {
        self.wait
            .is_on_or(!self.detach)
            .then_some(self.wait.timeout.duration())
    }
}

fn count(text: &str) -> Result<(String, u32), &'static str> {
    text.split_once('=')
        .and_then(|(service, count)| Some((service.to_owned(), count.parse().ok()?)))
        .ok_or("write SERVICE=REPLICAS, such as web=3")
}
