//! `skep drain`: cordons nodes and evicts their pods within the disruption budgets, replacements first.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use serde_json::json;
use skep_api::{Kind, Pod};
use skep_client::{Context, ResourceId, live, reads::Listing};
use skep_deploy_nodes::drain::{self, Options};
use tokio::time::Instant;

use crate::{
    args::{
        self,
        wait::TimeoutArgs,
        write::{DryRun, DryRunArgs},
    },
    failures::Failures,
    output,
};

/// Arguments of `skep drain`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep drain node-1 --ignore-daemonsets --delete-emptydir-data
  skep drain -l rack=7 --timeout 10m

The node is cordoned, then its pods are evicted within their disruption budgets. Pods of a replica set are replaced first, which
even a budget of maxUnavailable: 0 allows. Blocked evictions are reported with the reason; at the timeout the command exits
with code 1 and lists the remaining pods. `skep uncordon` makes the node schedulable again.")]
pub(crate) struct DrainArgs {
    /// Names of nodes
    #[arg(value_name = "NODE")]
    nodes: Vec<String>,
    /// Select nodes by label
    #[arg(short = 'l', long, value_name = "LABELS")]
    selector: Option<String>,
    /// Evict only pods with these labels
    #[arg(long, value_name = "LABELS", default_value = "", hide_default_value = true)]
    pod_selector: String,
    #[command(flatten)]
    timeout: TimeoutArgs,
    /// Grace period in seconds; -1 for each pod's own
    #[arg(long, value_name = "SECONDS", default_value_t = -1, allow_hyphen_values = true)]
    grace_period: i64,
    /// Also evict pods without an owner that would recreate them
    #[arg(long)]
    force: bool,
    /// Ignore pods of daemon sets
    #[arg(long)]
    ignore_daemonsets: bool,
    /// Also evict pods with emptyDir volumes, whose data is lost
    #[arg(long)]
    delete_emptydir_data: bool,
    /// Delete pods, bypassing the disruption budgets
    #[arg(long)]
    disable_eviction: bool,
    /// Start replacements before evicting replicated pods
    #[arg(long, default_value_t = true, num_args = 0..=1, require_equals = true, default_missing_value = "true",
          action = clap::ArgAction::Set)]
    start_first: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

/// Cordons and drains the nodes one after the other.
///
/// # Errors
/// If no node is selected, the server cannot be reached, or a node has pods that may not be evicted; the pods left at the
/// deadline are printed.
pub(crate) async fn run(args: DrainArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let nodes = nodes(&args, ctx).await?;
    let mut failures = Failures::default();
    for node in &nodes {
        failures.keep(cordon(ctx, node, &args).await);
    }
    if failures.any() {
        return Ok(failures.exit_code());
    }
    let deadline = Instant::now() + args.timeout.finite();
    for node in &nodes {
        failures.keep(drain(ctx, node, &args, deadline).await);
    }
    Ok(failures.exit_code())
}

async fn nodes(args: &DrainArgs, ctx: &Context) -> anyhow::Result<Vec<ResourceId>> {
    match (&args.selector, args.nodes.is_empty()) {
        (Some(_), false) => bail!("cannot specify both a node name and a --selector option"),
        (None, true) => bail!("name the node, or select nodes with -l"),
        (Some(selector), true) => {
            let listing = Listing {
                label_selector: selector.clone(),
                ..Listing::new(Kind::Node, "")
            };
            let found = listing.objects(ctx).await?;
            Ok(found.iter().filter_map(ResourceId::of_document).collect())
        }
        (None, false) => args
            .nodes
            .iter()
            .map(|word| match args::parse_target(word, Kind::Node)? {
                (Kind::Node, name) => Ok(ResourceId::new(Kind::Node, "", name)),
                (kind, _) => bail!("a {} cannot be drained, only nodes can", kind.singular()),
            })
            .collect(),
    }
}

async fn cordon(ctx: &Context, node: &ResourceId, args: &DrainArgs) -> anyhow::Result<()> {
    if args.dry_run.dry_run != DryRun::None {
        skep_client::reads::get(ctx, node).await?;
        return output::write(&format!("{node} cordoned{}\n", args.dry_run.dry_run));
    }
    let patch = json!({ "spec": { "unschedulable": true } });
    let changed = live::merge(ctx, node, "", patch).await?;
    output::write(&format!(
        "{node} {}cordoned\n",
        if changed { "" } else { "already " }
    ))
}

/// Drains a node.
async fn drain(ctx: &Context, node: &ResourceId, args: &DrainArgs, deadline: Instant) -> anyhow::Result<()> {
    let options = Options {
        pod_selector: args.pod_selector.clone(),
        grace_period: Some(args.grace_period).filter(|seconds| *seconds >= 0),
        force: args.force,
        ignore_daemonsets: args.ignore_daemonsets,
        delete_emptydir_data: args.delete_emptydir_data,
        disable_eviction: args.disable_eviction,
        start_first: args.start_first,
    };
    let pods = drain::plan(ctx, node, &options).await?;
    let consequence = "the pods of that data wait for this node; `skep volume move` takes a claim elsewhere";
    skep_deploy::volume::warn_of_sole_copies(ctx, &node.name, consequence).await;
    match args.dry_run.dry_run {
        DryRun::None => drain::drain(ctx, node, &options, &pods, deadline).await,
        dry_run => preview(ctx, node, &options, dry_run, &pods).await,
    }
}

async fn preview(
    ctx: &Context,
    node: &ResourceId,
    options: &Options,
    dry_run: DryRun,
    pods: &[Pod],
) -> anyhow::Result<()> {
    for pod in pods {
        let name = format!("{}/{}", pod.metadata.namespace, pod.metadata.name);
        let blocked = drain::obstacle(ctx, options, pod).await;
        let blocked = blocked.map_or_else(String::new, |why| format!(", blocked now: {why}"));
        output::write(&format!("evicting pod {name}{dry_run}{blocked}\n"))?;
    }
    output::write(&format!("{node} drained{dry_run}\n"))
}
