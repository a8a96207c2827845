//! `skep run`: starts a single pod from flags.

use std::{collections::BTreeMap, process::ExitCode};

use anyhow::bail;
use clap::Args;
use serde_json::{Value, json};
use skep_api::{Kind, Pod, merge::merge_patch};
use skep_client::{
    Context, ResourceId, live,
    text::parse_one,
    writes::{self, delete_if_present, request_id, write_options},
};
use skep_proto::DeleteRequest;

use super::{
    create::{self, Common},
    new_container::{NewContainerArgs, assignment},
};
use crate::args::write::DryRun;

/// The exit code of a command that Ctrl-C has ended.
const INTERRUPTED: u8 = 130;

/// Arguments of `skep run`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep run web --image=registry.internal/web:1 --port=8080
  skep run shell -it --rm --image=registry.internal/tools:1 -- sh
  skep run web --image=registry.internal/web:1 --dry-run=client -o yaml

A single pod is not replaced when its node fails; `skep create deployment` makes pods that are.")]
pub(crate) struct RunArgs {
    /// Name of the pod and of its container
    name: String,
    #[command(flatten)]
    new: NewContainerArgs,
    /// COMMAND replaces the image's entry point, instead of being its arguments
    #[arg(long)]
    command: bool,
    /// Port that the container listens on
    #[arg(long)]
    port: Option<u16>,
    /// Labels of the pod [default: run=NAME]
    #[arg(short, long, value_name = "KEY=VALUE", value_delimiter = ',', value_parser = assignment)]
    labels: Vec<(String, String)>,
    /// Annotation of the pod; may be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = assignment)]
    annotations: Vec<(String, String)>,
    /// When the container is restarted [default: Always; Never with --rm]
    #[arg(long, value_name = "POLICY", value_parser = ["Always", "OnFailure", "Never"])]
    restart: Option<String>,
    /// Run a privileged container
    #[arg(long)]
    privileged: bool,
    /// JSON merge patch for the pod, such as '{"spec":{"nodeName":"n1"}}'
    #[arg(long, value_name = "JSON")]
    overrides: Option<String>,
    /// Delete the pod when the attached container ends
    #[arg(long)]
    rm: bool,
    #[command(flatten)]
    common: Common,
}

/// Creates the pod, and attaches to it on request.
///
/// # Errors
/// If the server refuses the pod, or its container does not start.
pub(crate) async fn run(args: RunArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let id = ResourceId::new(Kind::Pod, ctx.namespace(), &args.name);
    let mut document = args.document()?;
    if args.common.dry_run.dry_run != DryRun::Client || ctx.namespace_is_given() {
        document["metadata"]["namespace"] = ctx.namespace().into();
    }
    if args.new.attaches() {
        return run_attached(&args, &id, document, ctx).await;
    }
    if args.rm {
        bail!("--rm needs an attached container: add -i or --attach");
    }
    let created = create::create(&id, document, &args.common, ctx, "created").await?;
    create::show(&args.common, created.into_iter().collect())?;
    Ok(ExitCode::SUCCESS)
}

async fn run_attached(
    args: &RunArgs,
    id: &ResourceId,
    document: Value,
    ctx: &Context,
) -> anyhow::Result<ExitCode> {
    if args.common.dry_run.dry_run != DryRun::None || args.common.output.output.is_some() {
        bail!("--dry-run and -o do not go with an attached container: add --attach=false");
    }
    let options = write_options(args.common.validate.validate, DryRun::None);
    let pod: Pod = live::typed(writes::create(ctx, document, options).await?.object)?;
    let container = pod.spec.container(&args.name).unwrap_or(&pod.spec.containers[0]);
    let ended = interruptible(args.new.attach(ctx, &pod, &container.name)).await;
    if args.rm {
        delete(ctx, &pod).await?;
        if !args.new.quiet {
            eprintln!("{id} deleted");
        }
    }
    ended
}

/// Lets Ctrl-C end a session instead of this process, which may have a pod to delete.
pub(super) async fn interruptible(
    session: impl Future<Output = anyhow::Result<ExitCode>>,
) -> anyhow::Result<ExitCode> {
    tokio::select! {
        ended = session => ended,
        _ = tokio::signal::ctrl_c() => Ok(ExitCode::from(INTERRUPTED)),
    }
}

/// Deletes a pod, without waiting for its end.
pub(super) async fn delete(ctx: &Context, pod: &Pod) -> anyhow::Result<()> {
    let request = DeleteRequest {
        r#ref: Some(ResourceId::new(Kind::Pod, &pod.metadata.namespace, &pod.metadata.name).to_ref()),
        uid: pod.metadata.uid.clone(),
        request_id: request_id(),
        ..DeleteRequest::default()
    };
    delete_if_present(ctx, request).await
}

impl RunArgs {
    fn document(&self) -> anyhow::Result<Value> {
        let fields = json!({
            "name": self.name,
            "ports": self.port.map(|port| json!([{ "containerPort": port }])),
            "securityContext": self.privileged.then(|| json!({ "privileged": true })),
        });
        let container = self
            .new
            .document(fields, if self.command { "command" } else { "args" });
        let restart = self
            .restart
            .as_deref()
            .unwrap_or(if self.rm { "Never" } else { "Always" });
        let mut pod = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": { "name": self.name, "labels": { "run": self.name } },
            "spec": { "containers": [container], "restartPolicy": restart },
        });
        for (field, pairs) in [("labels", &self.labels), ("annotations", &self.annotations)] {
            if !pairs.is_empty() {
                pod["metadata"][field] = json!(pairs.iter().cloned().collect::<BTreeMap<_, _>>());
            }
        }
        let Some(overrides) = &self.overrides else {
            return Ok(pod);
        };
        let pod = merge_patch(&pod, &parse_one("--overrides", overrides)?);
        if pod["kind"] != "Pod" || pod["metadata"]["name"] != self.name {
            bail!(
                r#"--overrides: must be a mapping that keeps kind and name, such as {{"spec":{{"nodeName":"n1"}}}}"#
            );
        }
        Ok(pod)
    }
}
