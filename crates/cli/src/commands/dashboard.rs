//! `skep dashboard`: prints a link that signs a browser in.

use std::{process::ExitCode, time::Duration};

use clap::Args;
use skep_api::duration;
use skep_client::Context;
use skep_grpc::dashboard_client::DashboardClient;
use skep_proto::CreateLinkRequest;

use crate::output;

/// Arguments of `skep dashboard`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep dashboard
  skep dashboard -n shop --duration 1h
  xdg-open \"$(skep dashboard)\"")]
pub(crate) struct DashboardArgs {
    /// How long the browser stays signed in; at most 12h
    #[arg(long, default_value = "8h", value_parser = duration::parse)]
    duration: Duration,
}

/// Prints the link on standard output, and its terms on standard error.
///
/// # Errors
/// If the server cannot be reached, or has no TCP port.
pub(crate) async fn run(args: DashboardArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let request = CreateLinkRequest {
        session_seconds: args.duration.as_secs(),
    };
    let link = DashboardClient::new(ctx.connection().await?)
        .create_link(request)
        .await?
        .into_inner();
    let valid = duration::human(Duration::from_secs(link.valid_seconds));
    eprintln!(
        "This link signs a browser in as {}. It works once, within {valid}.",
        link.user
    );
    let namespace = ctx.options().namespace.clone().unwrap_or_default();
    let namespace: String = form_urlencoded::byte_serialize(namespace.as_bytes()).collect();
    output::write(&format!("{}{}&namespace={namespace}\n", link.origin, link.path))?;
    Ok(ExitCode::SUCCESS)
}
