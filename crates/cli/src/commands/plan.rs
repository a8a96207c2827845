//! `skep plan`: predicts the effect of applying manifests, or of rebalancing.

mod rebalance;

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use skep_api::convert::struct_from_value;
use skep_client::Context;
use skep_deploy::plan;
use skep_proto::{PlanRequest, Validation};

use crate::{args::write::ValidateArgs, failures::Failures, manifests::FileArgs, output};

/// Arguments of `skep plan`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep plan -f app.yaml
  skep apply -f app.yaml --check-revision 5f2c9d0a1b3e4c67
  skep plan --rebalance

Nothing is changed. The plan lists created and changed objects, the node of each new pod, preempted pods, connections that
policies would no longer allow, and obstacles. Its revision identifies the result: `skep apply --check-revision` applies the manifests only if the result would still be the same.

With --rebalance, the plan lists the pods that would be moved and why, the moves in progress, and the pods that cannot be
moved.

Exit code: 0 if the plan can be carried out, 1 if there are errors or obstacles.")]
pub(crate) struct PlanArgs {
    #[command(flatten)]
    files: FileArgs,
    #[command(flatten)]
    validate: ValidateArgs,
    /// Plan rebalancing instead: which pods would be moved
    #[arg(long, conflicts_with_all = ["files", "recursive", "kustomize", "validate"])]
    rebalance: bool,
}

/// Requests a plan and prints it.
///
/// # Errors
/// If no file is given, one cannot be read, or the server cannot be reached.
pub(crate) async fn run(args: PlanArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    if args.rebalance {
        return rebalance::run(ctx).await;
    }
    if args.files.is_empty() {
        bail!("must specify -f, such as -f app.yaml, or --rebalance");
    }
    let mut failures = Failures::default();
    let documents = args.files.load_plaintext(ctx, &mut failures).await;
    if failures.any() {
        return Ok(failures.exit_code());
    }
    if documents.is_empty() {
        bail!("no objects passed to plan");
    }
    let request = PlanRequest {
        objects: documents
            .into_iter()
            .filter_map(|document| struct_from_value(document.value))
            .collect(),
        validation: Validation::from(args.validate.validate).into(),
        ..PlanRequest::default()
    };
    let plan = ctx.client().await?.plan(request).await?.into_inner();
    output::write(&plan::text(&plan))?;
    let waits = plan.placements.iter().any(|placement| placement.node.is_empty());
    let fails = plan.objects.iter().any(|object| !object.error.is_empty());
    Ok(if fails || waits || !plan.obstacles.is_empty() {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    })
}
