//! `skep get`: prints objects as tables or documents, and watches them.

mod plan;
mod sort;
mod tables;
mod watch;

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use plan::{Part, plan};
use serde_json::Value;
use skep_api::Time;
use skep_client::{Context, errors, reads};
use sort::SortKey;

use crate::{
    failures::Failures,
    manifests::FileArgs,
    output::{self, JsonPath, OutputArgs, OutputFormat},
    past,
};

/// Arguments of `skep get`.
#[derive(Args, Debug, Default)]
pub(crate) struct GetArgs {
    /// TYPE, TYPE NAME..., TYPE/NAME..., TYPE1,TYPE2 or all
    #[arg(value_name = "RESOURCE")]
    words: Vec<String>,
    #[command(flatten)]
    files: FileArgs,
    #[command(flatten)]
    output: OutputArgs,
    /// Select by label, such as app=web,tier!=db
    #[arg(short = 'l', long, value_name = "LABELS")]
    selector: Option<String>,
    /// Select by field, such as status.phase=Running
    #[arg(long, value_name = "FIELDS")]
    field_selector: Option<String>,
    /// In all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Show a past state: a time such as 14:05, or an age such as 10m
    #[arg(long, value_name = "TIME", value_parser = past::parse, conflicts_with_all = ["watch", "watch_only"])]
    at: Option<Time>,
    /// Watch for changes after listing
    #[arg(short, long)]
    watch: bool,
    /// Watch for changes without listing
    #[arg(long)]
    watch_only: bool,
    /// With -w, show the type of each change
    #[arg(long)]
    output_watch_events: bool,
    /// Sort by a field, such as .metadata.creationTimestamp
    #[arg(long, value_name = "PATH", value_parser = parse_path)]
    sort_by: Option<JsonPath>,
    /// Show all labels in the last column
    #[arg(long)]
    show_labels: bool,
    /// Show these labels as columns
    #[arg(short = 'L', long, value_name = "LABEL", value_delimiter = ',')]
    label_columns: Vec<String>,
    /// Prefix names with their kind
    #[arg(long)]
    show_kind: bool,
    /// With -o, include which client manages which fields
    #[arg(long, conflicts_with_all = ["at", "watch", "watch_only"])]
    show_managed_fields: bool,
    /// Print no headings
    #[arg(long)]
    no_headers: bool,
    /// Ignore objects that do not exist
    #[arg(long)]
    ignore_not_found: bool,
}

fn parse_path(text: &str) -> Result<JsonPath, String> {
    JsonPath::parse_relaxed(text).map_err(|error| error.to_string())
}

impl GetArgs {
    /// The arguments of `skep get nodes`.
    pub(super) fn nodes() -> Self {
        Self {
            words: vec!["nodes".to_owned()],
            ..Self::default()
        }
    }

    /// The format, unless it is a table.
    fn document_format(&self) -> Option<&OutputFormat> {
        self.output
            .output
            .as_ref()
            .filter(|format| **format != OutputFormat::Wide)
    }

    fn sort_key(&self) -> Option<SortKey<'_>> {
        self.sort_by.as_ref().map(SortKey)
    }
}

/// Prints objects, and with `-w` their changes.
///
/// # Errors
/// If no objects are selected or the server cannot be reached; missing objects are printed and result in exit code 1.
pub(crate) async fn run(args: GetArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let parts = plan(&args, ctx).await?;
    if args.watch || args.watch_only {
        let [part] = &parts[..] else {
            bail!("you may only specify a single resource type with --watch")
        };
        return watch::run(&args, part, ctx).await;
    }
    match args.document_format() {
        Some(format) => documents(&args, format, &parts, ctx).await,
        None => tables::run(&args, &parts, ctx).await,
    }
}

async fn documents(
    args: &GetArgs,
    format: &OutputFormat,
    parts: &[Part],
    ctx: &Context,
) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    let single = matches!(parts, [part] if part.names.len() == 1);
    let mut objects = Vec::new();
    for part in parts {
        for object in part_objects(part, ctx).await {
            let object = match object {
                Ok(object) if args.show_managed_fields => {
                    reads::with_managed_fields(ctx, part.listing.kind, &object).await
                }
                other => other,
            };
            match object {
                Err(error) if args.ignore_not_found && errors::is_not_found(&error) => {}
                object => objects.extend(failures.keep(object)),
            }
        }
    }
    if let Some(key) = args.sort_key() {
        key.sort(&mut objects)?;
    }
    // For a single missing object nothing is printed; an empty list is printed as such.
    if objects.is_empty() && (single || failures.any()) {
        return Ok(failures.exit_code());
    }
    let text = match (single, objects.pop()) {
        (true, Some(object)) if !matches!(format, OutputFormat::CustomColumns(_)) => {
            format.document(&object)?
        }
        (_, last) => {
            objects.extend(last);
            format.documents(objects, !args.no_headers)?
        }
    };
    output::write_data(&text)?;
    Ok(failures.exit_code())
}

async fn part_objects(part: &Part, ctx: &Context) -> Vec<anyhow::Result<Value>> {
    if part.names.is_empty() {
        return match part.listing.objects(ctx).await {
            Ok(objects) => objects.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        };
    }
    let mut objects = Vec::new();
    for id in part.ids() {
        objects.push(reads::get_at(ctx, &id, part.listing.at).await);
    }
    objects
}
