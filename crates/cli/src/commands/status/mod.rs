//! `skep status`: the cluster at a glance, and who hears of its findings.

mod notify;
mod silence;

use std::{io::IsTerminal, process::ExitCode, time::Duration};

use clap::{Args, Subcommand};
use skep_api::convert;
use skep_client::Context;
use skep_observe_verdict::{Finding, Subject};
use skep_proto::SummaryRequest;
use tonic::{Code, Status};

use super::member;
use crate::output;

const REFRESH: Duration = Duration::from_secs(2);
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

/// Arguments of `skep status`.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct StatusArgs {
    #[command(subcommand)]
    action: Option<Action>,
    /// Refresh every 2 seconds
    #[arg(short, long)]
    watch: bool,
    /// End with exit code 2 if anything needs attention
    #[arg(long, conflicts_with = "watch")]
    check: bool,
    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_parser = ["json", "yaml"])]
    output: Option<String>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Send findings to a webhook, Alertmanager, ntfy or e-mail, or a heartbeat while all is OK
    Notify(Box<notify::NotifyArgs>),
    /// Take a known finding out of the verdict, for a time
    Silence(silence::SilenceArgs),
}

/// Prints the summary. A watch outlasts a restart of the server.
///
/// # Errors
/// If the server cannot be reached at first, or refuses.
pub(crate) async fn run(args: StatusArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Some(Action::Notify(args)) => return notify::run(&args, ctx).await,
        Some(Action::Silence(args)) => return silence::run(&args, ctx).await,
        None => {}
    }
    let format = args.output.as_deref();
    let (mut text, is_ok) = fetch(ctx, format).await?;
    if !args.watch {
        output::write(&text)?;
        // Not everybody who may see the summary may list the servers.
        if let Ok(listed) = skep_client::members::list(ctx).await {
            member::warn_of_disagreements(ctx, &listed.members);
        }
        return Ok(ExitCode::from(if args.check && !is_ok { 2 } else { 0 }));
    }
    output::end_with_reader();
    let separator = match format {
        Some("yaml") => "---\n",
        None if std::io::stdout().is_terminal() => CLEAR_SCREEN,
        _ => "\n",
    };
    loop {
        output::write_styled(separator)?;
        output::write(&text)?;
        text = refresh(ctx, format).await?;
    }
}

async fn refresh(ctx: &Context, format: Option<&str>) -> anyhow::Result<String> {
    let is_transient =
        |status: &Status| !matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated);
    loop {
        tokio::time::sleep(REFRESH).await;
        match fetch(ctx, format).await {
            Err(error) if error.downcast_ref().is_some_and(is_transient) => {
                eprintln!("the server does not answer; trying again");
            }
            other => return other.map(|(text, _)| text),
        }
    }
}

/// With true if nothing needs attention.
async fn fetch(ctx: &Context, format: Option<&str>) -> anyhow::Result<(String, bool)> {
    let answer = ctx.metrics().await?.summary(SummaryRequest::default()).await?;
    let mut document = convert::value_from_struct(answer.into_inner().summary.unwrap_or_default());
    let mut summary: skep_observe_verdict::Status = serde_json::from_value(document.clone())?;
    // Without a quorum, its requests would wait.
    let stranded = tokio::time::timeout(REFRESH, skep_deploy_nodes::api_address::stranded(ctx)).await;
    for (address, link) in stranded.unwrap_or_default() {
        let mut finding = Finding::new(
            skep_observe_verdict::Code::AddressOutsideNetwork,
            Subject::Cluster,
            format_args!("address {address} is outside the nodes' network {link}"),
            "change its AddressPool, or run `skep api-address`; if a router leads there, give this machine a route for it",
        );
        finding.of_part(&address.to_string());
        silence::mark(ctx, &mut finding).await;
        summary.attention.get_or_insert_default().push(finding);
        document["attention"] = serde_json::to_value(&summary.attention)?;
    }
    let text = match format {
        Some("yaml") => output::yaml(&document)?,
        Some(_) => output::json(&document)?,
        None => format!("{}\n{}\n\n{summary}", title(ctx), "═".repeat(39)),
    };
    Ok((
        text,
        summary.attention.is_some_and(|attention| attention.total == 0),
    ))
}

fn title(ctx: &Context) -> String {
    let options = ctx.options();
    match options
        .context
        .clone()
        .unwrap_or_else(|| ctx.config().current_context)
    {
        name if name.is_empty() || options.server.is_some() => "CLUSTER STATUS".to_owned(),
        name => format!("CLUSTER STATUS — {name}"),
    }
}
