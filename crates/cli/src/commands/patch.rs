//! `skep patch`: patches objects.

use std::{path::PathBuf, process::ExitCode};

use anyhow::bail;
use clap::{Args, ValueEnum};
use serde_json::Value;
use skep_api::convert::proto_from_value;
use skep_client::{
    Context, ResourceId,
    text::{parse_one, read_text},
    writes::{Written, write_options},
};
use skep_proto::{PatchRequest, WriteResult, patch_request};

use crate::{
    args::{
        Selection,
        write::{DryRun, DryRunArgs, Validate},
    },
    failures::Failures,
    output::{self, OutputArgs},
};

/// Arguments of `skep patch`.
#[derive(Args, Debug)]
pub(crate) struct PatchArgs {
    #[command(flatten)]
    selection: Selection,
    /// The patch, in JSON or YAML
    #[arg(
        short,
        long,
        value_name = "PATCH",
        required_unless_present = "patch_file",
        conflicts_with = "patch_file"
    )]
    patch: Option<String>,
    /// File with the patch
    #[arg(long, value_name = "FILE")]
    patch_file: Option<PathBuf>,
    /// Type of the patch
    #[arg(long, value_enum, default_value_t)]
    r#type: PatchType,
    /// Subresource to patch: scale, status, resize or ephemeralcontainers
    #[arg(long, value_parser = ["scale", "status", "resize", "ephemeralcontainers"], hide_possible_values = true)]
    subresource: Option<String>,
    #[command(flatten)]
    dry_run: DryRunArgs,
    #[command(flatten)]
    output: OutputArgs,
}

/// The type of a patch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum PatchType {
    /// Strategic merge: lists are merged by key.
    #[default]
    Strategic,
    /// JSON merge patch (RFC 7386): lists are replaced.
    Merge,
    /// JSON patch (RFC 6902): a list of operations.
    Json,
}

impl From<PatchType> for patch_request::Type {
    fn from(patch: PatchType) -> Self {
        match patch {
            PatchType::Strategic => Self::StrategicMerge,
            PatchType::Merge => Self::Merge,
            PatchType::Json => Self::Json,
        }
    }
}

/// Patches each selected object.
///
/// # Errors
/// If the patch cannot be read or no objects are selected; failures of single objects are printed and result in exit code
/// 1.
pub(crate) async fn run(args: PatchArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    if args.dry_run.dry_run == DryRun::Client {
        bail!("only the server can apply a patch: use --dry-run=server");
    }
    let patch = read(&args)?;
    let ids = args.selection.resolve(ctx).await?;
    let mut failures = Failures::default();
    let mut shown = Vec::new();
    for id in &ids {
        let Some(written) = failures.keep(patch_one(&args, id, &patch, ctx).await) else {
            continue;
        };
        if args.output.output.is_some() {
            shown.push(written.object);
            continue;
        }
        let note = if written.result == WriteResult::Unchanged {
            " (no change)"
        } else {
            ""
        };
        output::write(&format!("{id} patched{note}{}\n", args.dry_run.dry_run))?;
    }
    super::show_written(args.output.output.as_ref(), shown)?;
    Ok(failures.exit_code())
}

async fn patch_one(
    args: &PatchArgs,
    id: &ResourceId,
    patch: &Value,
    ctx: &Context,
) -> anyhow::Result<Written> {
    let request = PatchRequest {
        r#ref: Some(id.to_ref()),
        r#type: patch_request::Type::from(args.r#type).into(),
        patch: Some(proto_from_value(patch.clone())),
        subresource: args.subresource.clone().unwrap_or_default(),
        options: Some(write_options(Validate::Strict, args.dry_run.dry_run)),
        ..PatchRequest::default()
    };
    Ok(Written::from_response(
        ctx,
        ctx.client().await?.patch(request).await?.into_inner(),
    ))
}

fn read(args: &PatchArgs) -> anyhow::Result<Value> {
    let patch = match (&args.patch, &args.patch_file) {
        (Some(text), _) => parse_one("the patch", text)?,
        (None, Some(file)) => {
            let text = read_text(file)?;
            parse_one(&file.display().to_string(), &text)?
        }
        (None, None) => bail!("must specify -p to patch"),
    };
    match (args.r#type, &patch) {
        (PatchType::Json, Value::Array(_)) | (PatchType::Strategic | PatchType::Merge, Value::Object(_)) => {
            Ok(patch)
        }
        (PatchType::Json, _) => bail!(
            "a patch of --type=json is a list of operations, such as [{{\"op\": \"remove\", \"path\": \"/spec/paused\"}}]"
        ),
        _ => bail!("the patch is no mapping, such as {{\"spec\": {{\"paused\": true}}}}"),
    }
}
