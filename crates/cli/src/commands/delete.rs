//! `skep delete`: deletes objects and waits until they are gone.

use std::{collections::HashSet, process::ExitCode};

use anyhow::bail;
use clap::{Args, ValueEnum};
use serde_json::Value;
use skep_api::{Kind, convert::value_from_struct};
use skep_client::{
    Context, ResourceId, errors, live::Deletion, qualified_singular, reads, writes::request_id,
};
use skep_proto::{DeleteRequest, Propagation};
use tokio::time::Instant;

use crate::{
    args::{
        Selection,
        wait::WaitArgs,
        write::{DryRun, DryRunArgs},
    },
    failures::Failures,
    manifests::in_order_of_deletion,
    output,
};

/// Arguments of `skep delete`.
#[derive(Args, Debug)]
#[command(mut_arg("wait", |arg| arg.help("Wait until the objects are gone [default: true]")))]
pub(crate) struct DeleteArgs {
    #[command(flatten)]
    selection: Selection,
    /// Select by field, such as status.phase=Failed
    #[arg(long, value_name = "FIELDS", default_value = "", hide_default_value = true)]
    field_selector: String,
    /// In all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Grace period in seconds; -1 for each object's own
    #[arg(long, value_name = "SECONDS", default_value_t = -1, allow_hyphen_values = true)]
    grace_period: i64,
    /// With a grace period of 0, remove objects without waiting for their termination
    #[arg(long)]
    force: bool,
    /// Use a grace period of one second
    #[arg(long, conflicts_with = "grace_period")]
    now: bool,
    /// How to treat dependent objects
    #[arg(long, value_enum, default_value_t, num_args = 0..=1, require_equals = true, default_missing_value = "background")]
    cascade: Cascade,
    #[command(flatten)]
    wait: WaitArgs,
    /// Ignore objects that do not exist
    #[arg(long)]
    ignore_not_found: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
    /// Output format: name
    #[arg(short, long, value_parser = ["name"], hide_possible_values = true)]
    output: Option<String>,
}

/// How dependents are treated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Cascade {
    /// Delete them after the object.
    #[default]
    Background,
    /// Delete them before the object.
    Foreground,
    /// Keep them.
    Orphan,
}

impl DeleteArgs {
    /// The grace period, unless each object's own applies.
    fn grace_seconds(&self) -> Option<i64> {
        match self.grace_period {
            _ if self.now => Some(1),
            seconds if seconds < 0 => self.force.then_some(0),
            // Only --force removes an object while it may still be running.
            0 if !self.force => Some(1),
            seconds => Some(seconds),
        }
    }

    fn request(&self, id: &ResourceId) -> DeleteRequest {
        let propagation = match self.cascade {
            Cascade::Background => Propagation::Background,
            Cascade::Foreground => Propagation::Foreground,
            Cascade::Orphan => Propagation::Orphan,
        };
        DeleteRequest {
            r#ref: Some(id.to_ref()),
            propagation: propagation.into(),
            grace_period_seconds: self.grace_seconds(),
            dry_run: self.dry_run.dry_run != DryRun::None,
            request_id: request_id(),
            ..DeleteRequest::default()
        }
    }
}

/// Deletes objects and waits until they are gone, unless disabled.
///
/// # Errors
/// If no objects are selected or the server cannot be reached; missing objects are printed and result in exit code 1.
pub(crate) async fn run(args: DeleteArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    if args.force && args.grace_period > 0 {
        bail!("--force and --grace-period greater than 0 cannot be specified together");
    }
    let mut failures = Failures::default();
    let ids = targets(&args, ctx, &mut failures).await?;
    if args.force {
        eprintln!(
            "Warning: Immediate deletion does not wait for confirmation that the running resource has been terminated. \
             The resource may continue to run on the cluster indefinitely."
        );
    }
    // A selected object may have been deleted since the server listed it.
    let may_be_gone = args.ignore_not_found || args.selection.selects() || !args.field_selector.is_empty();
    let mut ending = Vec::new();
    for id in &ids {
        match delete(&args, id, ctx).await {
            Err(error) if may_be_gone && errors::is_not_found(&error) => {}
            result => ending.extend(failures.keep(result).flatten()),
        }
    }
    if ids.is_empty() && !failures.any() {
        eprintln!("No resources found");
    }
    if args.wait.is_on_or(true) && args.dry_run.dry_run == DryRun::None {
        let deadline = Instant::now() + args.wait.timeout.finite();
        for end in &ending {
            failures.keep(end.wait(ctx, deadline).await);
        }
    }
    Ok(failures.exit_code())
}

async fn targets(
    args: &DeleteArgs,
    ctx: &Context,
    failures: &mut Failures,
) -> anyhow::Result<Vec<ResourceId>> {
    let selection = &args.selection;
    if !selection.files.is_empty() && selection.words.is_empty() && !selection.selects() {
        // Readable documents are deleted even if others are invalid.
        let documents = in_order_of_deletion(selection.files.load(ctx, failures).await);
        return Ok(documents.into_iter().map(|document| document.id).collect());
    }
    if args.all_namespaces && !selection.selects() && args.field_selector.is_empty() {
        bail!("--all-namespaces needs --all or a selector");
    }
    let namespace = if args.all_namespaces { "" } else { ctx.namespace() };
    let ids = selection.resolve_in(ctx, namespace, &args.field_selector).await?;
    let mut seen = HashSet::new();
    Ok(ids.into_iter().filter(|id| seen.insert(id.clone())).collect())
}

/// Requests the deletion of an object; returns what to wait for, if anything.
async fn delete(args: &DeleteArgs, id: &ResourceId, ctx: &Context) -> anyhow::Result<Option<Deletion>> {
    if args.dry_run.dry_run == DryRun::Client {
        reads::get(ctx, id).await?;
        print_deleted(args, id)?;
        return Ok(None);
    }
    let answer = ctx.client().await?.delete(args.request(id)).await?.into_inner();
    print_deleted(args, id)?;
    let object = value_from_struct(answer.object.unwrap_or_default());
    if id.kind == Kind::Node && is_ready(&object) {
        eprintln!(
            "Warning: node {0} is ready: its agent registers it again, with the labels and taints that the agent was started \
             with, and its pods stay. To take it out for good: skep node remove {0}",
            id.name
        );
    }
    Ok((!answer.gone).then(|| Deletion::of(id, &object)))
}

fn print_deleted(args: &DeleteArgs, id: &ResourceId) -> anyhow::Result<()> {
    if args.output.is_some() {
        return output::write(&format!("{id}\n"));
    }
    let word = if args.force && args.grace_seconds() == Some(0) {
        "force deleted"
    } else {
        "deleted"
    };
    output::write(&format!(
        "{} \"{}\" {word}{}\n",
        qualified_singular(id.kind),
        id.name,
        args.dry_run.dry_run
    ))
}

fn is_ready(node: &Value) -> bool {
    let conditions = node["status"]["conditions"].as_array();
    conditions
        .into_iter()
        .flatten()
        .any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
}
