//! `skep api-address`: shows or sets one address that leads to any server.

use std::{net::IpAddr, process::ExitCode};

use clap::Args;
use skep_client::{Context, members};
use skep_deploy_nodes::api_address;

use crate::output;

/// Arguments of `skep api-address`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep api-address 192.168.1.10            an unused address on the nodes' link
  skep api-address                         print it
  skep api-address none

One node announces the address, and another takes over when it is lost. Configs that skep writes from then on name it.")]
pub(crate) struct ApiAddressArgs {
    /// An IP address, or none
    #[arg(value_parser = parse)]
    address: Option<AddressArg>,
}

#[derive(Clone, Copy, Debug)]
struct AddressArg(Option<IpAddr>);

fn parse(text: &str) -> Result<AddressArg, &'static str> {
    match text.parse::<IpAddr>() {
        Ok(address) if !address.is_unspecified() && !address.is_loopback() => Ok(AddressArg(Some(address))),
        _ if text == "none" => Ok(AddressArg(None)),
        _ => Err("write an unused IP address of the nodes' network, or none"),
    }
}

/// Prints, sets or removes the address.
///
/// # Errors
/// If the address is in use, or the server cannot be reached or refuses.
pub(crate) async fn run(args: ApiAddressArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let listed = match args.address {
        Some(AddressArg(wanted)) => api_address::set(ctx, wanted).await?,
        None => members::list(ctx).await?,
    };
    match listed.api_address.as_str() {
        "" => output::write("none\n")?,
        address => output::write(&format!("https://{address}\n"))?,
    }
    Ok(ExitCode::SUCCESS)
}
