//! `skep replace`: overwrites existing objects with the documents of files.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use serde_json::Value;
use skep_api::convert::struct_from_value;
use skep_client::{
    Context,
    documents::Document,
    errors::about,
    reads,
    writes::{self, Written, write_options},
};
use skep_deploy::recreate;
use skep_proto::UpdateRequest;

use super::create::{self, Common};
use crate::{
    args::write::{DryRun, RecordArgs},
    failures::Failures,
    manifests::FileArgs,
    output,
};

/// Arguments of `skep replace`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep replace -f web.yaml
  skep replace --force -f job.yaml

Unlike apply, replace removes every field that the file lacks. A resourceVersion in the file must be the current one.")]
pub(crate) struct ReplaceArgs {
    #[command(flatten)]
    files: FileArgs,
    /// Delete each object and create it anew, once the server has admitted the new one
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    record: RecordArgs,
    #[command(flatten)]
    common: Common,
}

/// Replaces all documents of the files.
///
/// # Errors
/// If no file is named; failures of single documents are printed and result in exit code 1.
pub(crate) async fn run(args: ReplaceArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    let documents = args.files.load_plaintext(ctx, &mut failures).await;
    if documents.is_empty() && !failures.any() {
        bail!("no objects passed to replace: name a manifest, such as -f app.yaml");
    }
    let mut replaced = Vec::new();
    for mut document in documents {
        args.record.note(&mut document.value);
        let id = document.id.clone();
        let Some(object) = failures.keep(replace(&args, document, ctx).await) else {
            continue;
        };
        if args.common.output.output.is_none() {
            output::write(&format!("{id} replaced{}\n", args.common.dry_run.dry_run))?;
        }
        replaced.push(object);
    }
    create::show(&args.common, replaced)?;
    Ok(failures.exit_code())
}

async fn replace(args: &ReplaceArgs, mut document: Document, ctx: &Context) -> anyhow::Result<Value> {
    let dry_run = args.common.dry_run.dry_run;
    let options = || write_options(args.common.validate.validate, dry_run);
    if dry_run == DryRun::Client {
        return Ok(document.value);
    }
    if !args.force {
        let request = UpdateRequest {
            object: struct_from_value(document.value),
            options: Some(options()),
            ..UpdateRequest::default()
        };
        let response = ctx
            .client()
            .await?
            .update(request)
            .await
            .map_err(|status| about(&document.origin, status))?;
        return Ok(Written::from_response(ctx, response.into_inner()).object);
    }
    // The document may be an export of the object that it replaces.
    if let Some(metadata) = document.value["metadata"].as_object_mut() {
        metadata.retain(|field, _| field != "uid" && field != "resourceVersion");
    }
    if reads::find(ctx, &document.id).await?.is_some() {
        recreate::delete_existing(ctx, &document, options()).await?;
        if dry_run == DryRun::Server {
            return Ok(document.value);
        }
    }
    Ok(writes::create(ctx, document.value, options()).await?.object)
}
