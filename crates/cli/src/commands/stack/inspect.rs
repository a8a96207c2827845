//! `skep stack top` and `port`.

use anyhow::{Context as _, bail};
use clap::Args;
use skep_client::Context;
use skep_deploy::stack::Services;

use super::target::{Locator, Names};
use crate::output::{self, Table};

/// Arguments of `skep stack port`.
#[derive(Args, Debug)]
pub(super) struct PortArgs {
    /// The stack, unless it is that of -p or of this directory; then a service, and the port in its container
    #[arg(value_name = "[STACK] SERVICE PORT", required = true)]
    words: Vec<String>,
    /// The port's protocol
    #[arg(long, value_parser = ["tcp", "udp"], default_value = "tcp")]
    protocol: String,
}

pub(super) async fn top(names: &Names, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let target = at.find(ctx, &names.words).await?;
    let stack = Services::read(ctx, &target.stack).await?;
    let mut table = None;
    for service in stack.named(&target.rest)? {
        for (index, pod) in (1..)
            .zip(service.replica_pods())
            .filter(|(_, pod)| service.runs_in(pod))
        {
            let mut rows = stack.processes(service, pod).await?.into_iter();
            let titles = ["SERVICE", "#"]
                .map(str::to_owned)
                .into_iter()
                .chain(rows.next().unwrap_or_default());
            let table = table.get_or_insert_with(|| Table::new(titles));
            rows.for_each(|row| {
                table.push([vec![service.name().to_owned(), format!("{index}")], row].concat());
            });
        }
    }
    output::write(&table.map_or_default(|table| table.render()))
}

pub(super) async fn port(args: &PortArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let (target, service) = at.find_service(ctx, &args.words).await?;
    let [port] = &target.rest[..] else {
        bail!("write one port after the service, as in `skep stack port {service} 80`");
    };
    let stack = Services::read(ctx, &target.stack).await?;
    let wanted = format!("{port}/{}", args.protocol);
    let ports = stack.get(&service)?.published_ports();
    let (address, _) = ports
        .into_iter()
        .find(|(_, inner)| *inner == wanted)
        .with_context(|| {
            format!(
                "service {service} does not publish port {wanted}: see `skep stack services {}`",
                target.stack
            )
        })?;
    output::write(&format!("{}\n", address.replace('*', "0.0.0.0")))
}
