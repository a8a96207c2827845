//! `skep stack logs`: `skep logs` for the pods of a stack's services.

use std::{process::ExitCode, sync::Arc};

use clap::{Args, FromArgMatches};
use skep_api::stack::SERVICE;
use skep_client::{Context, Options};
use skep_deploy::stack::{Services, inventory, status::Service};

use super::stack_name;
use crate::{commands::logs, output::Terminal};

/// The most logs that are followed at once.
const STREAMS_MAX: usize = 100;

/// Arguments of `skep stack logs`.
#[derive(Args, Debug)]
pub(super) struct LogsArgs {
    /// Name of the stack
    #[arg(value_name = "STACK", value_parser = stack_name)]
    pub(super) stack: String,
    /// Only these services
    #[arg(value_name = "SERVICE")]
    services: Vec<String>,
    /// Follow the logs
    #[arg(short, long)]
    follow: bool,
    /// Number of lines from the end of each log
    #[arg(long, value_name = "LINES", default_value = "all")]
    tail: String,
    /// Only logs younger than this, such as 5m
    #[arg(long, value_name = "DURATION")]
    since: Option<String>,
    /// Prefix each line with its time
    #[arg(short, long)]
    timestamps: bool,
}

pub(super) async fn run(args: LogsArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut words = selection(&args, ctx).await?;
    words.extend([
        format!("--tail={}", if args.tail == "all" { "-1" } else { &args.tail }),
        format!("--max-log-requests={STREAMS_MAX}"),
    ]);
    words.extend(args.since.map(|since| format!("--since={since}")));
    let flags = [
        ("--prefix", true),
        ("--ignore-errors", true),
        ("--follow", args.follow),
        ("--timestamps", args.timestamps),
    ];
    words.extend(
        flags
            .into_iter()
            .filter(|(_, on)| *on)
            .map(|(flag, _)| flag.to_owned()),
    );
    let command = logs::LogsArgs::augment_args(clap::Command::new("logs").no_binary_name(true));
    let logs = logs::LogsArgs::from_arg_matches(&command.get_matches_from(words))?;
    let ctx = Context::new(
        Options {
            namespace: Some(args.stack),
            ..ctx.options().clone()
        },
        Arc::new(Terminal),
    )?;
    logs::run(logs, &ctx).await
}

/// The flags that select the containers. Those of one-off pods are left out.
async fn selection(args: &LogsArgs, ctx: &Context) -> anyhow::Result<Vec<String>> {
    let services = Services::read(ctx, &args.stack).await?;
    let stack = inventory::selector(&args.stack);
    let named: Vec<&Service> = args
        .services
        .iter()
        .map(|name| services.get(name))
        .collect::<Result<_, _>>()?;
    let workloads: Vec<&str> = named
        .iter()
        .map(|service| service.workload.id.name.as_str())
        .collect();
    let pods = match named[..] {
        [] => format!("--selector={stack},{SERVICE}"),
        _ => format!("--selector={stack},{SERVICE} in ({})", workloads.join(",")),
    };
    let containers = match named[..] {
        [service] => format!("--container={}", service.name()),
        _ => "--all-containers".to_owned(),
    };
    Ok(vec![pods, containers])
}
