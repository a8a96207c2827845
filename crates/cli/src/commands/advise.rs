//! `skep advise`: recommends requests and limits, and prints the patches. It changes nothing.

use std::{process::ExitCode, time::Duration};

use anyhow::ensure;
use clap::Args;
use skep_api::{ResourceList, convert, duration::human};
use skep_client::Context;
use skep_observe_metrics::advice::{Advice, ContainerAdvice};
use skep_proto::AdviseRequest;

use crate::output::{self, Table};

const DAY_SECONDS: u64 = 24 * 3600;

/// Arguments of `skep advise`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep advise -A
  skep advise deployment/web
  skep patch deployment/web -p \"$(skep advise deployment/web -o patch)\"")]
pub(crate) struct AdviseArgs {
    /// A Deployment, StatefulSet, DaemonSet or CronJob [default: all of them]
    #[arg(value_name = "TYPE[/NAME]")]
    workload: Option<String>,
    /// The workload's name, after its type
    name: Option<String>,
    /// Workloads of all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Output format; `patch` is for one workload
    #[arg(short, long, value_name = "FORMAT", value_parser = ["json", "yaml", "patch"])]
    output: Option<String>,
}

/// Prints the advice.
///
/// # Errors
/// If the server cannot be reached or refuses, or nothing was measured of the named workload.
pub(crate) async fn run(args: AdviseArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let words: Vec<_> = args.workload.into_iter().chain(args.name).collect();
    let workload = words.join("/");
    let (kind, name) = workload.split_once('/').unwrap_or((&workload, ""));
    let format = args.output.as_deref();
    ensure!(
        format != Some("patch") || !name.is_empty(),
        "-o patch needs one workload, such as deployment/web"
    );
    ensure!(
        !args.all_namespaces || name.is_empty(),
        "a name is looked up in one namespace: use -n instead of -A"
    );
    let request = AdviseRequest {
        namespace: if args.all_namespaces { "" } else { ctx.namespace() }.to_owned(),
        kind: kind.to_owned(),
        name: name.to_owned(),
        ..AdviseRequest::default()
    };
    let documents = ctx.metrics().await?.advise(request).await?.into_inner().advice;
    let all: Vec<Advice> =
        serde_json::from_value(documents.into_iter().map(convert::value_from_struct).collect())?;
    ensure!(
        name.is_empty() || !all.is_empty(),
        "no pod of {workload} has been measured yet: let it run under its usual load first"
    );
    output::write(&match (format, &all[..]) {
        (Some("json"), _) => output::json(&all)?,
        (Some("yaml"), _) => output::yaml(&all)?,
        (Some(_), [advice, ..]) => format!("{}\n", advice.patch),
        (_, []) => "No workload has been measured yet.\n".to_owned(),
        _ => table(&all) + &notes(&all) + &commands(&all),
    })?;
    Ok(ExitCode::SUCCESS)
}

fn containers(all: &[Advice]) -> impl Iterator<Item = (&Advice, &ContainerAdvice)> {
    all.iter()
        .flat_map(|advice| advice.containers.iter().map(move |container| (advice, container)))
}

fn table(all: &[Advice]) -> String {
    let mut table = Table::new([
        "NAMESPACE",
        "WORKLOAD",
        "CONTAINER",
        "RESOURCE",
        "USED",
        "REQUEST",
        "LIMIT",
        "OBSERVED",
    ]);
    for (advice, container) in containers(all) {
        for resource in container.recommended.requests.keys() {
            let amount =
                |list: &ResourceList| list.get(resource).map_or("none".to_owned(), ToString::to_string);
            let change = |from, to| match (amount(from), amount(to)) {
                (from, to) if from == to => to,
                (from, to) => format!("{from} -> {to}"),
            };
            table.push([
                advice.namespace.clone(),
                advice.workload.clone(),
                container.name.clone(),
                resource.clone(),
                amount(&container.used),
                change(&container.current.requests, &container.recommended.requests),
                change(&container.current.limits, &container.recommended.limits),
                human(Duration::from_secs(container.observed_seconds)),
            ]);
        }
    }
    table.render()
}

fn notes(all: &[Advice]) -> String {
    let mut text = "\nUSED is the 90th percentile of CPU, and the peak of memory.\n".to_owned();
    if containers(all).any(|(_, container)| container.observed_seconds < DAY_SECONDS) {
        text += "An observation of less than a day may have missed the busiest hour.\n";
    }
    for (advice, container) in containers(all).filter(|(_, container)| container.oom_killed) {
        text += &format!(
            "Container {} of {} was killed at its memory limit, and may need still more.\n",
            container.name, advice.workload
        );
    }
    for advice in all.iter().filter(|advice| advice.autoscaled) {
        text += &format!(
            "{} has an autoscaler: utilization targets are relative to requests.\n",
            advice.workload
        );
    }
    text
}

/// Validated names and quantities contain no quote.
fn commands(all: &[Advice]) -> String {
    let command = |advice: &Advice| {
        format!(
            "  skep patch {} -n {} -p '{}'\n",
            advice.workload, advice.namespace, advice.patch
        )
    };
    format!("\nTo apply:\n{}", all.iter().map(command).collect::<String>())
}
