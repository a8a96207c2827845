//! `skep node accept`: settles the refusal of a machine that, or whose cluster, has gone back to an older disk.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::Args;
use serde_json::json;
use skep_api::{
    Kind, Node, NodeAddressType,
    marks::{ACCEPTED_GENERATION, GENERATION},
};
use skep_client::{Context, ResourceId, live, reads};
use tokio::time::{Instant, sleep};

use crate::{failures::Failures, output};

/// A refused agent tries again, and a connected one sends a heartbeat, at least every 10 s.
const TIMEOUT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(super) struct AcceptArgs {
    /// Names of the nodes
    #[arg(required_unless_present = "all")]
    names: Vec<String>,
    /// All nodes
    #[arg(long, conflicts_with = "names")]
    all: bool,
}

/// Marks the nodes, and waits until a server has taken each mark off, as it does once the node is connected.
pub(super) async fn run(args: &AcceptArgs, ctx: &Context, failures: &mut Failures) -> anyhow::Result<()> {
    let mut nodes = reads::list::<Node>(ctx).await?;
    let named = args
        .names
        .iter()
        .map(|name| name.strip_prefix("node/").unwrap_or(name));
    let all = nodes
        .iter()
        .filter(|node| args.all && node.metadata.annotations.contains_key(GENERATION));
    let mut names = Vec::from_iter(named.map(str::to_owned));
    names.extend(all.map(|node| node.metadata.name.clone()));
    let mut marked = Vec::new();
    for name in names {
        let outcome = mark(&name, &nodes, ctx).await;
        failures.keep(outcome.map(|()| marked.push(name)));
    }
    let is_marked = |node: &Node| node.metadata.annotations.contains_key(ACCEPTED_GENERATION);
    if !marked.is_empty() {
        ctx.note(format_args!(
            "waiting up to {} s for the machines",
            TIMEOUT.as_secs()
        ));
    }
    let deadline = Instant::now() + TIMEOUT;
    loop {
        nodes = reads::list::<Node>(ctx).await?;
        nodes.retain(|node| marked.contains(&node.metadata.name));
        if !nodes.iter().any(is_marked) || Instant::now() >= deadline {
            break;
        }
        sleep(POLL).await;
    }
    for node in &nodes {
        let mut addresses = node.status.addresses.iter();
        let address = addresses.find(|address| address.r#type == NodeAddressType::InternalIP);
        let outcome = match (is_marked(node), address) {
            (true, _) => "is not connected: the next machine that connects is taken for it".to_owned(),
            (false, Some(address)) => format!("is connected from {}", address.address.escape_debug()),
            (false, None) => "is connected".to_owned(),
        };
        output::write(&format!("node {} {outcome}\n", node.metadata.name))?;
    }
    Ok(())
}

async fn mark(name: &str, nodes: &[Node], ctx: &Context) -> anyhow::Result<()> {
    let node = nodes.iter().find(|node| node.metadata.name == name);
    let node = node.with_context(|| format!("there is no node {name}: see `skep get nodes`"))?;
    let generation = node.metadata.annotations.get(GENERATION);
    ensure!(
        generation.is_some(),
        "node {name} has no generation yet, so no machine is refused for its age"
    );
    let patch = json!({"metadata": {"annotations": {ACCEPTED_GENERATION: generation}}});
    live::merge(ctx, &ResourceId::new(Kind::Node, "", name), "", patch)
        .await
        .map(drop)
}
