//! `skep debug`: adds an ephemeral container to a running pod.

use std::{io::IsTerminal, path::PathBuf, process::ExitCode, time::Duration};

use anyhow::bail;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};
use skep_api::{Kind, Pod, convert::proto_from_value, duration, merge::merge_patch, proto::PatchRequest};

use super::{
    attach,
    exec::{Console, NO_TERMINAL},
    targets,
};
use crate::{
    args::{self, ResourceId},
    context::Context,
    manifests, output,
    writes::{DryRun, Validate, Written, write_options},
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
    /// Image of the new container
    #[arg(long)]
    image: String,
    /// When the image is pulled
    #[arg(long, value_name = "POLICY", value_parser = ["Always", "IfNotPresent", "Never"])]
    image_pull_policy: Option<String>,
    /// Name of the new container; generated if not given
    #[arg(short, long, value_name = "NAME")]
    container: Option<String>,
    /// Container whose processes the new one sees
    #[arg(long, value_name = "NAME")]
    target: Option<String>,
    /// Environment variable; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = variable)]
    env: Vec<Value>,
    /// Privileges of the new container
    #[arg(long, value_enum, default_value_t)]
    profile: Profile,
    /// YAML or JSON file with more fields of the container, such as volumeMounts
    #[arg(long, value_name = "FILE")]
    custom: Option<PathBuf>,
    /// Connect standard input
    #[arg(short = 'i', long)]
    stdin: bool,
    /// Allocate a terminal
    #[arg(short, long, requires = "stdin")]
    tty: bool,
    /// Attach to the container, and end with its exit code; the default with -i
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    attach: Option<bool>,
    /// Pass COMMAND as arguments to the image's entry point
    #[arg(long)]
    arguments_only: bool,
    /// Print only the container's output
    #[arg(short, long)]
    quiet: bool,
    /// How long to wait for the container to start before attaching
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "5m")]
    pod_running_timeout: Duration,
    /// Command and arguments, after --
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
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

/// Adds the container, and attaches to it if asked.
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
    let attaches = args.attach.unwrap_or(args.stdin);
    if attaches && args.tty && !std::io::stdin().is_terminal() {
        eprintln!("{NO_TERMINAL}");
        args.tty = false;
    }
    add(ctx, &pod, &container(&args, &name)?).await?;
    let added = format!("container {name} added to pod/{}\n", pod.metadata.name);
    if !attaches {
        output::write(if args.quiet { "" } else { &added })?;
        return Ok(ExitCode::SUCCESS);
    }
    if !args.quiet {
        eprint!("{added}");
    }
    attach::wait_for_start(ctx, &pod, &name, args.pod_running_timeout, args.quiet).await?;
    let console = Console {
        stdin: args.stdin,
        tty: args.tty,
        quiet: args.quiet,
    };
    attach::attach(ctx, &pod, &name, console, true).await
}

/// The container's document; flags win over the file of `--custom`.
fn container(args: &DebugArgs, name: &str) -> anyhow::Result<Value> {
    let custom = match &args.custom {
        Some(file) => manifests::parse_one(&file.display().to_string(), &manifests::read_text(file)?)?,
        None => json!({}),
    };
    if !custom.is_object() {
        bail!("--custom: the file must be a mapping with fields of a container");
    }
    let mut flags = json!({
        "name": name,
        "image": args.image,
        "imagePullPolicy": args.image_pull_policy,
        "targetContainerName": args.target,
        "env": args.env,
        "securityContext": args.profile.security_context(),
        "stdin": args.stdin,
        // The end of piped input has to reach the command.
        "stdinOnce": args.stdin && !args.tty,
        "tty": args.tty,
    });
    flags[if args.arguments_only { "args" } else { "command" }] = json!(args.command);
    if let Some(fields) = flags.as_object_mut() {
        fields.retain(|_, value| !value.is_null() && *value != json!([]));
    }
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
    Written::from_response(ctx.client().await?.patch(request).await?.into_inner());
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

fn variable(text: &str) -> Result<Value, &'static str> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    Ok(json!({ "name": name, "value": value }))
}
