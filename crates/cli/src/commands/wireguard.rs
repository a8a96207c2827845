//! `skep wireguard`: switches the encryption between nodes on and off, and rotates its keys.

use std::process::ExitCode;

use anyhow::{bail, ensure};
use clap::{Args, ValueEnum};
use skep_api::{
    Node, Time,
    tunnels::{Encryption, Generation, Tunnels, is_awaited},
};
use skep_client::Context;
use tokio::time::{Instant, sleep};

use super::{
    ca::now,
    node_network::{self, POLL_INTERVAL, TIMEOUT, check_releases},
};
use crate::output;

/// Arguments of `skep wireguard`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep wireguard on                        needs UDP 7446 and 7447 between the nodes
  skep wireguard                           print the state
Connections go on through each change. The command waits for all nodes; the change goes on if it is interrupted.")]
pub(crate) struct WireguardArgs {
    /// What to change
    action: Option<Action>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Action {
    /// Encrypt, and refuse plain text once all nodes do
    On,
    /// Send plain text again
    Off,
    /// Replace the keys of all nodes now; skep does every 30 days
    Rotate,
}

/// Changes the setting if asked to, and prints the state.
///
/// # Errors
/// If a machine cannot follow, or the server cannot be reached or refuses.
pub(crate) async fn run(args: WireguardArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    if let Some(action) = args.action {
        node_network::check_permission(ctx).await?;
        let (before, _) = read(ctx).await?;
        change(ctx, action).await?;
        if let Err(error) = wait(ctx).await {
            if before == Encryption::default() {
                take_back_if_unable(ctx).await?;
            }
            return Err(error);
        }
    }
    let (encryption, nodes) = read(ctx).await?;
    output::write(&format!("{}\n", encryption.describe(&nodes)))?;
    // A node's report may be a moment behind.
    for problem in problems(nodes.iter().filter(|_| encryption != Encryption::default())) {
        output::write(&format!("{problem}\n"))?;
    }
    Ok(ExitCode::SUCCESS)
}

async fn change(ctx: &Context, action: Action) -> anyhow::Result<()> {
    let (present, nodes) = read(ctx).await?;
    let wanted = match action {
        Action::Off => None,
        Action::On if present.wanted.is_some() => return Ok(()),
        Action::On => {
            check_releases(ctx, &nodes, "WireGuard").await?;
            // While it is being switched off, the nodes still have keys.
            Some(present.settled.unwrap_or_else(new_generation))
        }
        Action::Rotate => {
            ensure!(
                present.wanted.is_some(),
                "WireGuard is off: run `skep wireguard on`"
            );
            ensure!(
                present.is_settled(),
                "the last change has not ended: {}",
                present.describe(&nodes)
            );
            Some(new_generation())
        }
    };
    node_network::set(ctx, Encryption::WANTED, wanted).await
}

/// Switches off again, and fails, if a node cannot make its device: the cluster would stay partly encrypted.
async fn take_back_if_unable(ctx: &Context) -> anyhow::Result<()> {
    let (_, nodes) = read(ctx).await?;
    let has_no_key = |node: &&Node| Tunnels::of(node).is_some_and(|report| report.wireguard.is_empty());
    let problems = problems(nodes.iter().filter(|node| is_awaited(node)).filter(has_no_key));
    if problems.is_empty() {
        return Ok(());
    }
    change(ctx, Action::Off).await?;
    wait(ctx).await?;
    bail!("WireGuard stays off\n{}", problems.join("\n"))
}

async fn wait(ctx: &Context) -> anyhow::Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let (encryption, nodes) = read(ctx).await?;
        let mut reports = nodes
            .iter()
            .filter(|node| is_awaited(node))
            .filter_map(Tunnels::of);
        // A node that is cut off has its problem printed, and holds nothing up.
        let is_cut_off = |report: &Tunnels| report.enforced && !report.problem.is_empty();
        if encryption.is_settled() && reports.all(|report| encryption.is_done(&report) || is_cut_off(&report))
        {
            return Ok(());
        }
        let problems = problems(nodes.iter().filter(|node| encryption.waits_for(node)));
        if (encryption.wanted.is_some() && !problems.is_empty()) || Instant::now() >= deadline {
            let lines = [encryption.describe(&nodes)].into_iter().chain(problems);
            bail!(
                "{}\nThe change goes on once these nodes follow.",
                Vec::from_iter(lines).join("\n")
            );
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn problems<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Vec<String> {
    node_network::problems(nodes, |report| report.problem)
}

async fn read(ctx: &Context) -> anyhow::Result<(Encryption, Vec<Node>)> {
    let (namespace, nodes) = node_network::read(ctx).await?;
    Ok((Encryption::of(Some(&namespace)), nodes))
}

fn new_generation() -> Generation {
    Time::from_millis(now().as_millis()).to_string()
}
