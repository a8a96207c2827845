//! `skep apply`: creates and updates objects from manifests.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use skep_api::convert::struct_from_value;
use skep_client::{
    Context,
    documents::Document,
    writes::{FIELD_MANAGER, Written, write_options},
};
use skep_deploy::{
    apply::{send, with_word},
    recreate,
};
use skep_proto::{ApplyPlanRequest, ApplyRequest, WriteOptions, WriteResult};

use crate::{
    args::write::{DryRun, DryRunArgs, RecordArgs, ValidateArgs},
    failures::Failures,
    manifests::FileArgs,
    output::{self, OutputArgs},
};

/// Arguments of `skep apply`.
#[derive(Args, Debug)]
pub(crate) struct ApplyArgs {
    #[command(flatten)]
    files: FileArgs,
    #[command(flatten)]
    dry_run: DryRunArgs,
    #[command(flatten)]
    validate: ValidateArgs,
    /// Apply all documents atomically, only if the plan with this revision still holds (skep plan)
    #[arg(long, value_name = "REVISION")]
    check_revision: Option<String>,
    /// Delete an object with its pods and create it again, if the manifest changes an immutable field
    #[arg(long, conflicts_with = "check_revision")]
    recreate: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    record: RecordArgs,
    #[command(flatten)]
    merge: MergeArgs,
}

/// How a manifest is merged; shared with `skep diff`.
#[derive(Args, Debug)]
pub(super) struct MergeArgs {
    /// Merge by field managers, and refuse to change fields that others manage
    #[arg(long)]
    server_side: bool,
    /// With --server-side, take conflicting fields from their managers
    #[arg(long, requires = "server_side")]
    force_conflicts: bool,
    /// The name under which the fields are recorded in managedFields
    #[arg(long, value_name = "NAME", default_value = FIELD_MANAGER)]
    field_manager: String,
}

impl MergeArgs {
    pub(super) fn request(&self, document: &Document, options: WriteOptions) -> ApplyRequest {
        ApplyRequest {
            object_json: String::new(),
            object: struct_from_value(document.value.clone()),
            options: Some(WriteOptions {
                field_manager: self.field_manager.clone(),
                ..options
            }),
            server_side: self.server_side,
            force_conflicts: self.force_conflicts,
        }
    }
}

impl ApplyArgs {
    fn options(&self) -> WriteOptions {
        WriteOptions {
            field_manager: self.merge.field_manager.clone(),
            ..write_options(self.validate.validate, self.dry_run.dry_run)
        }
    }
}

/// Applies every document, continues after a failure, and prints each result.
///
/// # Errors
/// If no file is given or the server cannot be reached; other failures are printed and result in exit code 1.
pub(crate) async fn run(args: ApplyArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    if args.files.is_empty() {
        bail!("must specify -f, such as -f app.yaml");
    }
    let mut failures = Failures::default();
    let mut documents = args.files.load_plaintext(ctx, &mut failures).await;
    for document in &mut documents {
        args.record.note(&mut document.value);
    }
    if documents.is_empty() && !failures.any() {
        bail!("no objects passed to apply");
    }
    ctx.client().await?;
    let planned = match &args.check_revision {
        Some(_) if failures.any() => return Ok(failures.exit_code()),
        Some(revision) => Some(apply_plan(ctx, &documents, revision, &args).await?),
        None => None,
    };
    let mut planned = planned.map(Vec::into_iter);
    let mut shown = Vec::new();
    for document in &documents {
        let written = match &mut planned {
            Some(written) => written.next().map(with_word),
            None => apply_or_recreate(ctx, document, &args, &mut failures).await,
        };
        let Some((written, word)) = written else {
            continue;
        };
        if args.output.output.is_none() {
            let id = written.id_or(&document.id);
            output::write(&format!("{id} {word}{}\n", args.dry_run.dry_run))?;
        } else {
            shown.push(written.object);
        }
    }
    super::show_written(args.output.output.as_ref(), shown)?;
    Ok(failures.exit_code())
}

/// The written object and the word for what became of it; `None` after a failure.
async fn apply_or_recreate(
    ctx: &Context,
    document: &Document,
    args: &ApplyArgs,
    failures: &mut Failures,
) -> Option<(Written, &'static str)> {
    let error = match apply(ctx, document, args).await {
        Err(error) if recreate::is_needed(&error) => error,
        applied => return failures.keep(applied).map(with_word),
    };
    if !args.recreate {
        failures.add(&error);
        if recreate::KINDS.contains(&document.id.kind) {
            eprintln!(
                "This change needs a new object: `skep apply --recreate` deletes {} and creates it again.",
                document.id
            );
        }
        return None;
    }
    failures.keep(recreate::delete_existing(ctx, document, args.options()).await)?;
    let written = match args.dry_run.dry_run {
        DryRun::None => failures.keep(apply(ctx, document, args).await)?,
        _ => Written {
            object: document.value.clone(),
            result: WriteResult::Created,
        },
    };
    Some((written, "recreated"))
}

/// A client-side dry run also asks the server, which alone knows whether anything would change, but prints the document as
/// given.
async fn apply(ctx: &Context, document: &Document, args: &ApplyArgs) -> anyhow::Result<Written> {
    let request = args.merge.request(document, args.options());
    let mut written = send(ctx, document, request).await?;
    if args.dry_run.dry_run == DryRun::Client {
        written.object = document.value.clone();
    }
    Ok(written)
}

/// Applies all documents atomically if the plan still holds.
async fn apply_plan(
    ctx: &Context,
    documents: &[Document],
    revision: &str,
    args: &ApplyArgs,
) -> anyhow::Result<Vec<Written>> {
    if args.merge.server_side {
        eprintln!(
            "Warning: a plan is applied as it was made, by three-way merge: --server-side has no effect"
        );
    }
    let objects = documents
        .iter()
        .filter_map(|document| struct_from_value(document.value.clone()));
    let request = ApplyPlanRequest {
        objects: objects.collect(),
        options: Some(args.options()),
        revision: revision.to_owned(),
        ..ApplyPlanRequest::default()
    };
    let response = ctx.client().await?.apply_plan(request).await?.into_inner();
    Ok(response
        .written
        .into_iter()
        .map(|written| Written::from_response(ctx, written))
        .collect())
}
