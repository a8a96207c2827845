//! `skep scale`: changes the number of replicas.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use serde_json::{Value, json};
use skep_api::{CustomResourceDefinition, Kind, convert::proto_from_value};
use skep_client::{
    Context, ResourceId, live, reads,
    writes::{Written, write_options},
};
use skep_proto::{PatchRequest, patch_request};

use crate::{
    args::{
        Selection,
        write::{DryRun, DryRunArgs, Validate},
    },
    failures::Failures,
    output,
};

/// Arguments of `skep scale`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep scale --replicas=3 deployment/web
  skep scale --current-replicas=2 --replicas=3 deployment/web
  skep scale --replicas=0 deployments -l tier=batch")]
pub(crate) struct ScaleArgs {
    #[command(flatten)]
    selection: Selection,
    /// New number of replicas
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..))]
    replicas: i32,
    /// Only scale if this is the current number
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(i32).range(0..))]
    current_replicas: Option<i32>,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

/// Scales workloads.
///
/// # Errors
/// If no object is selected or the server cannot be reached; failures of single objects are printed.
pub(crate) async fn run(args: ScaleArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    for id in args.selection.resolve(ctx).await? {
        if failures.keep(scale(&args, ctx, &id).await).is_some() {
            output::write(&format!("{id} scaled{}\n", args.dry_run.dry_run))?;
        }
    }
    Ok(failures.exit_code())
}

async fn scale(args: &ScaleArgs, ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    if !matches!(
        id.kind,
        Kind::Deployment
            | Kind::ReplicaSet
            | Kind::ReplicationController
            | Kind::StatefulSet
            | Kind::Custom(_)
    ) {
        bail!(
            "cannot scale {id}: only deployments, replica sets, replication controllers and stateful sets have a number of replicas"
        );
    }
    let mut patch = json!({ "spec": { "replicas": args.replicas } });
    if let Some(expected) = args.current_replicas {
        let live = current(ctx, id).await?;
        check(&live, expected)?;
        // A concurrent change makes the patch fail.
        patch["metadata"] = json!({ "resourceVersion": live["metadata"]["resourceVersion"] });
    }
    if args.dry_run.dry_run == DryRun::Client {
        return current(ctx, id).await.map(drop);
    }
    let request = PatchRequest {
        r#ref: Some(id.to_ref()),
        r#type: patch_request::Type::Merge.into(),
        patch: Some(proto_from_value(patch)),
        subresource: "scale".to_owned(),
        options: Some(write_options(Validate::Strict, args.dry_run.dry_run)),
        ..PatchRequest::default()
    };
    Written::from_response(ctx, ctx.client().await?.patch(request).await?.into_inner());
    Ok(())
}

/// A document with `spec.replicas` and the revision. A custom object may keep the number in any field.
async fn current(ctx: &Context, id: &ResourceId) -> anyhow::Result<Value> {
    let live = reads::get(ctx, id).await?;
    if !id.kind.is_custom() {
        return Ok(live);
    }
    let defined_by = ResourceId::new(Kind::CustomResourceDefinition, "", id.kind.qualified());
    let definition: CustomResourceDefinition = live::get_as(ctx, &defined_by).await?;
    let version = definition
        .served()
        .find(|version| version.name == id.kind.version());
    let Some(scale) = version.and_then(|version| version.scale()) else {
        bail!("cannot scale {id}: its definition has no scale subresource");
    };
    let replicas = live
        .pointer(&scale.spec_replicas_path.replace('.', "/"))
        .and_then(Value::as_i64);
    Ok(json!({ "metadata": live["metadata"], "spec": { "replicas": replicas.unwrap_or(0) } }))
}

fn check(live: &Value, expected: i32) -> anyhow::Result<()> {
    let current = live["spec"]["replicas"].as_i64().unwrap_or(1);
    if current != i64::from(expected) {
        bail!("expected replicas to be {expected}, was {current}");
    }
    Ok(())
}
