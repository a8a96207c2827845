//! Switches the encryption between nodes on and off, and rotates its keys.

use anyhow::{bail, ensure};
use skep_api::{
    Node, Time,
    tunnels::{Encryption, Generation, Tunnels, is_awaited},
};
use skep_client::Context;
use tokio::time::{Instant, sleep};

use super::setting::{self, POLL_INTERVAL, TIMEOUT, check_releases};

/// A change of the encryption.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Encrypts, and refuses plain text once all nodes do.
    On,
    /// Sends plain text again.
    Off,
    /// Replaces the keys of all nodes.
    Rotate,
}

/// Changes the setting, and waits for all nodes.
///
/// # Errors
/// If a machine cannot follow, or the server cannot be reached or refuses.
pub async fn apply(ctx: &Context, action: Action) -> anyhow::Result<()> {
    setting::check_permission(ctx).await?;
    let (before, _) = read(ctx).await?;
    change(ctx, action).await?;
    if let Err(error) = wait(ctx).await {
        if before == Encryption::default() {
            roll_back_if_unable(ctx).await?;
        }
        return Err(error);
    }
    Ok(())
}

/// A summary of the encryption's state, and a line for each node with a problem.
///
/// # Errors
/// If the server cannot be reached or refuses.
pub async fn status(ctx: &Context) -> anyhow::Result<(String, Vec<String>)> {
    let (encryption, nodes) = read(ctx).await?;
    // A node's report may be a moment behind.
    let problems = problems(nodes.iter().filter(|_| encryption != Encryption::default()));
    Ok((encryption.describe(&nodes), problems))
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
    setting::set(ctx, Encryption::WANTED, wanted).await
}

/// Switches off again, and fails, if a node cannot make its device: the cluster would stay partly encrypted.
async fn roll_back_if_unable(ctx: &Context) -> anyhow::Result<()> {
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
    setting::problems(nodes, |report| report.problem)
}

async fn read(ctx: &Context) -> anyhow::Result<(Encryption, Vec<Node>)> {
    let (namespace, nodes) = setting::read(ctx).await?;
    Ok((Encryption::of(Some(&namespace)), nodes))
}

fn new_generation() -> Generation {
    Time::from_millis(Time::from(jiff::Timestamp::now()).as_millis()).to_string()
}
