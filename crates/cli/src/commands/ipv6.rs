//! `skep ipv6`: gives pods and Services addresses of IPv6 beside those of IPv4, or in their place.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use skep_api::Ipv6Prefix;
use skep_client::Context;
use skep_deploy_nodes::node_network::ipv6;

use crate::output;

/// Arguments of `skep ipv6`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep ipv6 on                             with a random unique local prefix
  skep ipv6 on fd00:1::/64
  skep ipv6 only                           no IPv4 for pods and Services; before there are any
  skep ipv6                                print the state
Running pods gain their second address without a restart. Services request one with ipFamilyPolicy or ipFamilies.")]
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
    /// Give pods and Services IPv6 alone; the cluster must not have any yet
    Only {
        /// As for `on`
        prefix: Option<Ipv6Prefix>,
    },
    /// Take the IPv6 addresses from all pods
    Off,
}

/// Changes the setting on request, and prints the state.
///
/// # Errors
/// If a machine cannot follow, or the server cannot be reached or refuses.
pub(crate) async fn run(args: Ipv6Args, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Some(Action::On { prefix }) => ipv6::enable_dual_stack(ctx, prefix).await?,
        Some(Action::Only { prefix }) => ipv6::enable_single_stack(ctx, prefix).await?,
        Some(Action::Off) => ipv6::disable(ctx).await?,
        None => {}
    }
    let (families, obstacles) = ipv6::status(ctx).await?;
    let state = match families.prefix {
        None => "IPv4 only".to_owned(),
        Some(prefix) if families.is_only => format!("IPv6 only, with {prefix}"),
        Some(prefix) => format!("dual-stack, with {prefix}"),
    };
    for line in [state].into_iter().chain(obstacles) {
        output::write(&format!("{line}\n"))?;
    }
    Ok(ExitCode::SUCCESS)
}
