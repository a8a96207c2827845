//! `skep ipv6`: gives pods and Services addresses of IPv6 beside those of IPv4.

use std::process::ExitCode;

use anyhow::{bail, ensure};
use clap::{Args, Subcommand};
use skep_api::{
    IpFamily, Ipv6Prefix, Node, Service,
    tunnels::{Tunnels, is_awaited},
    well_known::POD_NETWORK,
};
use skep_client::{Context, reads};
use tokio::time::{Instant, sleep};

use super::node_network::{self, POLL_INTERVAL, TIMEOUT, check_releases, problems};
use crate::output;

/// The most Services or nodes that a message names.
const NAMED_MAX: usize = 5;

/// Arguments of `skep ipv6`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep ipv6 on                             with a random unique local prefix
  skep ipv6 on fd00:1::/64
  skep ipv6                                print the state
Running pods gain their second address without a restart. Services ask for one with ipFamilyPolicy or ipFamilies.")]
pub(crate) struct Ipv6Args {
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Subcommand, Debug)]
enum Action {
    /// Make the cluster dual-stack
    On {
        /// A block of which the cluster takes the first /96, and that no machine has a network in
        prefix: Option<Ipv6Prefix>,
    },
    /// Take the IPv6 addresses from all pods
    Off,
}

/// Changes the setting if asked to, and prints the state.
///
/// # Errors
/// If a machine cannot follow, or the server cannot be reached or refuses.
pub(crate) async fn run(args: Ipv6Args, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Some(Action::On { prefix }) => switch_on(ctx, prefix).await?,
        Some(Action::Off) => switch_off(ctx).await?,
        None => {}
    }
    let (prefix, nodes) = read(ctx).await?;
    let state = prefix.map_or("IPv4 only".to_owned(), |prefix| {
        format!("dual-stack, with {prefix}")
    });
    for line in [state].into_iter().chain(obstacles(&nodes)) {
        output::write(&format!("{line}\n"))?;
    }
    Ok(ExitCode::SUCCESS)
}

async fn switch_on(ctx: &Context, asked: Option<Ipv6Prefix>) -> anyhow::Result<()> {
    let (present, nodes) = read(ctx).await?;
    if let Some(present) = present {
        ensure!(
            asked.is_none_or(|asked| asked == present),
            "the cluster has the prefix {present}: run `skep ipv6 off` first"
        );
        return wait(ctx, Some(present)).await.map(drop);
    }
    let has_engine_network = |node: &Node| node.metadata.annotations.contains_key(POD_NETWORK);
    ensure!(
        nodes.is_empty() || !nodes.iter().all(has_engine_network),
        "all nodes have --pod-network engine, which has IPv4 only"
    );
    check_releases(ctx, &nodes, "IPv6").await?;
    let mut found = obstacles(&nodes);
    if found.is_empty() {
        let prefix = asked.unwrap_or_else(|| Ipv6Prefix::unique_local(rand::random()));
        node_network::set(ctx, Ipv6Prefix::ANNOTATION, Some(prefix.to_string())).await?;
        // Some obstacles show only with the prefix.
        found = wait(ctx, Some(prefix)).await?;
        if !found.is_empty() {
            switch_off(ctx).await?;
        }
    }
    ensure!(found.is_empty(), "IPv6 stays off\n{}", found.join("\n"));
    Ok(())
}

async fn switch_off(ctx: &Context) -> anyhow::Result<()> {
    let services: Vec<Service> = reads::list(ctx).await?;
    // Those without addresses and pods have both families in any cluster.
    let uses_ipv6 = |service: &&Service| {
        service.families().contains(&IpFamily::IPv6)
            && !(service.is_headless() && service.spec.selector.is_empty())
    };
    let names = services.iter().filter(uses_ipv6).take(NAMED_MAX);
    let names = Vec::from_iter(names.map(|service| service.metadata.key().to_string()));
    ensure!(
        names.is_empty(),
        "Services have IPv6, such as {}: delete them, or set their ipFamilyPolicy to SingleStack if IPv4 is their first family",
        names.join(", ")
    );
    node_network::set(ctx, Ipv6Prefix::ANNOTATION, None).await?;
    wait(ctx, None).await.map(drop)
}

/// Waits until each node has followed, and returns what keeps some from IPv6.
async fn wait(ctx: &Context, prefix: Option<Ipv6Prefix>) -> anyhow::Result<Vec<String>> {
    let wanted = prefix.map(|prefix| prefix.to_string()).unwrap_or_default();
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let (_, nodes) = read(ctx).await?;
        let is_behind =
            |node: &&Node| is_awaited(node) && Tunnels::of(node).unwrap_or_default().ipv6 != wanted;
        let behind = nodes.iter().filter(is_behind).take(NAMED_MAX);
        let behind = Vec::from_iter(behind.map(|node| node.metadata.name.as_str()));
        if behind.is_empty() {
            return Ok(obstacles(&nodes));
        }
        if Instant::now() >= deadline {
            bail!(
                "still waiting for {}; the change goes on once these nodes follow",
                behind.join(", ")
            );
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn obstacles(nodes: &[Node]) -> Vec<String> {
    problems(nodes.iter().filter(|node| is_awaited(node)), |report| {
        report.no_ipv6
    })
}

async fn read(ctx: &Context) -> anyhow::Result<(Option<Ipv6Prefix>, Vec<Node>)> {
    let (namespace, nodes) = node_network::read(ctx).await?;
    Ok((Ipv6Prefix::of(Some(&namespace)), nodes))
}
