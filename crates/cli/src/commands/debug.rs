//! `skep debug`: adds an ephemeral container to a running pod.

use std::{path::PathBuf, process::ExitCode};

use anyhow::bail;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};
use skep_api::{Kind, Pod, convert::proto_from_value, merge::merge_patch};
use skep_client::{
    Context, ResourceId,
    text::{parse_one, read_text},
    writes::{Written, write_options},
};
use skep_proto::PatchRequest;

use super::{new_container::NewContainerArgs, targets};
use crate::{
    args::{
        self,
        write::{DryRun, Validate},
    },
    output,
};

/// Arguments of `skep debug`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep debug -it web-0 --image=registry.internal/tools:1 --target=main -- sh
  skep debug deployment/web --image=registry.internal/tools:1 --attach -- netstat -tln

The container shares the pod's network. It is never restarted, and stays in the pod's spec.")]
pub(crate) struct DebugArgs {
    /// POD or TYPE/NAME
    #[arg(value_name = "POD")]
    pod: String,
    #[command(flatten)]
    new: NewContainerArgs,
    /// Name of the new container; generated if not given
    #[arg(short, long, value_name = "NAME")]
    container: Option<String>,
    /// Container whose processes the new one sees
    #[arg(long, value_name = "NAME")]
    target: Option<String>,
    /// Privileges of the new container
    #[arg(long, value_enum, default_value_t)]
    profile: Profile,
    /// YAML or JSON file with more fields of the container, such as volumeMounts
    #[arg(long, value_name = "FILE")]
    custom: Option<PathBuf>,
    /// Pass COMMAND as arguments to the image's entry point
    #[arg(long)]
    arguments_only: bool,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum Profile {
    /// The engine's default capabilities.
    #[default]
    #[value(alias = "legacy")]
    Baseline,
    /// Adds SYS_PTRACE.
    General,
    /// Adds NET_ADMIN and NET_RAW.
    Netadmin,
    /// Not root, no capabilities.
    Restricted,
    /// Privileged.
    Sysadmin,
}

/// Adds the container, and attaches to it on request.
///
/// # Errors
/// If the server refuses the container, or it does not start.
pub(crate) async fn run(mut args: DebugArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let (kind, name) = args::parse_target(&args.pod, Kind::Pod)?;
    if kind == Kind::Node {
        bail!("only pods can be debugged: for a node, create a pod with nodeName, hostPID and hostNetwork");
    }
    let pod = targets::one_pod(ctx, &ResourceId::new(kind, ctx.namespace(), name)).await?;
    let name = args
        .container
        .take()
        .unwrap_or_else(|| format!("debugger-{:05x}", rand::random::<u32>() >> 12));
    if pod.spec.container(&name).is_some() {
        bail!(
            "pod {} has a container {name} already: choose another name, or use `skep attach`",
            pod.metadata.name
        );
    }
    add(ctx, &pod, &container(&args, &name)?).await?;
    let added = format!("container {name} added to pod/{}\n", pod.metadata.name);
    if !args.new.attaches() {
        output::write(if args.new.quiet { "" } else { &added })?;
        return Ok(ExitCode::SUCCESS);
    }
    if !args.new.quiet {
        eprint!("{added}");
    }
    args.new.attach(ctx, &pod, &name).await
}

/// The container's document; flags win over the file of `--custom`.
fn container(args: &DebugArgs, name: &str) -> anyhow::Result<Value> {
    let custom = match &args.custom {
        Some(file) => parse_one(&file.display().to_string(), &read_text(file)?)?,
        None => json!({}),
    };
    if !custom.is_object() {
        bail!("--custom: the file must be a mapping with fields of a container");
    }
    let fields = json!({
        "name": name,
        "targetContainerName": args.target,
        "securityContext": args.profile.security_context(),
    });
    let flags = args
        .new
        .document(fields, if args.arguments_only { "args" } else { "command" });
    Ok(merge_patch(&custom, &flags))
}

async fn add(ctx: &Context, pod: &Pod, container: &Value) -> anyhow::Result<()> {
    let meta = &pod.metadata;
    let patch = json!({ "metadata": { "uid": meta.uid }, "spec": { "ephemeralContainers": [container] } });
    let request = PatchRequest {
        r#ref: Some(ResourceId::new(Kind::Pod, &meta.namespace, &meta.name).to_ref()),
        patch: Some(proto_from_value(patch)),
        subresource: "ephemeralcontainers".to_owned(),
        options: Some(write_options(Validate::Strict, DryRun::None)),
        ..PatchRequest::default()
    };
    Written::from_response(ctx, ctx.client().await?.patch(request).await?.into_inner());
    Ok(())
}

impl Profile {
    fn security_context(self) -> Value {
        match self {
            Self::Baseline => Value::Null,
            Self::General => json!({ "capabilities": { "add": ["SYS_PTRACE"] } }),
            Self::Netadmin => json!({ "capabilities": { "add": ["NET_ADMIN", "NET_RAW"] } }),
            Self::Restricted => json!({
                "runAsNonRoot": true,
                "allowPrivilegeEscalation": false,
                "capabilities": { "drop": ["ALL"] },
                "seccompProfile": { "type": "RuntimeDefault" },
            }),
            Self::Sysadmin => json!({ "privileged": true }),
        }
    }
}
