//! `skep autoscale`: creates a horizontal pod autoscaler for a workload.

use std::process::ExitCode;

use anyhow::ensure;
use clap::Args;
use serde_json::{Value, json};
use skep_api::{Kind, Quantity};
use skep_client::{Context, ResourceId, reads};

use super::create::{self, Common};
use crate::{args::Selection, failures::Failures, manifests::FileArgs};

/// Arguments of `skep autoscale`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep autoscale deployment/gateway --min=3 --max=12 --cpu=70% --memory=80%
  skep autoscale statefulset/cache --max=5 --memory=2Gi --dry-run=client -o yaml
  # Why the size is what it is
  skep describe hpa gateway")]
pub(crate) struct AutoscaleArgs {
    /// TYPE NAME or TYPE/NAME: a deployment, stateful set, replica set, or custom object with replicas
    #[arg(value_name = "RESOURCE")]
    words: Vec<String>,
    #[command(flatten)]
    files: FileArgs,
    /// Minimum number of replicas
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(i32).range(1..))]
    min: i32,
    /// Maximum number of replicas
    #[arg(long, value_name = "NUMBER")]
    max: i32,
    /// CPU of a pod: a share of its request such as 70%, or an amount such as 500m [default: 80%, without --memory]
    #[arg(long, value_name = "TARGET", value_parser = target)]
    cpu: Option<Value>,
    /// The same as --cpu=PERCENT%
    #[arg(long, value_name = "PERCENT", value_parser = utilization, conflicts_with = "cpu")]
    cpu_percent: Option<Value>,
    /// Memory of a pod: a share of its request such as 80%, or an amount such as 200Mi
    #[arg(long, value_name = "TARGET", value_parser = target)]
    memory: Option<Value>,
    /// Name of the autoscaler [default: the workload's]
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
    #[command(flatten)]
    common: Common,
}

/// Creates an autoscaler for each workload.
///
/// # Errors
/// If the bounds contradict each other or the server cannot be reached; failures with single objects are printed.
pub(crate) async fn run(args: AutoscaleArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    ensure!(
        args.min <= args.max,
        "--max={} is less than --min={}",
        args.max,
        args.min
    );
    let selection = Selection {
        words: args.words.clone(),
        files: args.files.clone(),
        ..Selection::default()
    };
    let mut failures = Failures::default();
    let mut shown = Vec::new();
    for id in selection.resolve(ctx).await? {
        shown.extend(failures.keep(autoscale(&args, ctx, &id).await).flatten());
    }
    create::show(&args.common, shown)?;
    Ok(failures.exit_code())
}

async fn autoscale(args: &AutoscaleArgs, ctx: &Context, id: &ResourceId) -> anyhow::Result<Option<Value>> {
    let workload = reads::get(ctx, id).await?;
    let has_replicas = matches!(
        id.kind,
        Kind::Deployment | Kind::StatefulSet | Kind::ReplicaSet | Kind::ReplicationController
    ) || id.kind.is_custom();
    ensure!(has_replicas, "cannot autoscale {id}: it has no replicas");
    let targets = [
        ("cpu", args.cpu.as_ref().or(args.cpu_percent.as_ref())),
        ("memory", args.memory.as_ref()),
    ];
    let metrics = targets.into_iter().filter_map(|(name, target)| {
        Some(json!({ "type": "Resource", "resource": { "name": name, "target": target? } }))
    });
    let name = args.name.as_ref().unwrap_or(&id.name);
    let document = json!({
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": { "name": name, "namespace": id.namespace },
        "spec": {
            "scaleTargetRef": { "apiVersion": workload["apiVersion"], "kind": workload["kind"], "name": id.name },
            "minReplicas": args.min,
            "maxReplicas": args.max,
            "metrics": metrics.collect::<Vec<_>>(),
        },
    });
    let autoscaler = ResourceId::new(Kind::HorizontalPodAutoscaler, &id.namespace, name);
    create::create(&autoscaler, document, &args.common, ctx, "autoscaled").await
}

/// A bare number is refused: it could mean percent, cores or thousandths.
fn target(text: &str) -> Result<Value, String> {
    if let Some(percent) = text.strip_suffix('%') {
        return utilization(percent);
    }
    match text.parse::<Quantity>() {
        Ok(amount) if amount.millis() > 0 && text.ends_with(char::is_alphabetic) => {
            Ok(json!({ "type": "AverageValue", "averageValue": amount }))
        }
        _ => {
            Err("write a percentage such as 70%, or an amount with its unit such as 500m or 200Mi".to_owned())
        }
    }
}

fn utilization(text: &str) -> Result<Value, String> {
    match text.parse::<i32>() {
        Ok(percent @ 1..) => Ok(json!({ "type": "Utilization", "averageUtilization": percent })),
        _ => Err("write a whole percentage above 0".to_owned()),
    }
}
