//! `skep wireguard`: switches the encryption between nodes on and off, and rotates its keys.

use std::process::ExitCode;

use clap::{Args, ValueEnum};
use skep_client::Context;
use skep_deploy_nodes::node_network::wireguard;

use crate::output;

/// Arguments of `skep wireguard`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep wireguard on                        needs UDP 7446 and 7447 between the nodes
  skep wireguard                           print the state
Connections stay open through each change. The command waits for all nodes; the change continues if it is interrupted.")]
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

/// Changes the setting on request, and prints the state.
///
/// # Errors
/// If a machine cannot follow, or the server cannot be reached or refuses.
pub(crate) async fn run(args: WireguardArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    if let Some(action) = args.action {
        let action = match action {
            Action::On => wireguard::Action::On,
            Action::Off => wireguard::Action::Off,
            Action::Rotate => wireguard::Action::Rotate,
        };
        wireguard::apply(ctx, action).await?;
    }
    let (summary, problems) = wireguard::status(ctx).await?;
    for line in [summary].into_iter().chain(problems) {
        output::write(&format!("{line}\n"))?;
    }
    Ok(ExitCode::SUCCESS)
}
