//! `skep describe`: shows details of objects.

use std::process::ExitCode;

use anyhow::bail;
use clap::Args;
use skep_api::Time;
use skep_client::{
    Context, ResourceId, errors,
    reads::{self, Listing},
};
use skep_proto::PastGetRequest;

use crate::{
    args::{self, Query},
    failures::Failures,
    output, past,
};

/// Arguments of `skep describe`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep describe pod web-0
  skep describe deployment/web node/node-1
  skep describe pods -l app=web
  skep describe pods web        (if no pod has this name: all whose names begin with it)")]
pub(crate) struct DescribeArgs {
    /// TYPE, TYPE NAME..., TYPE NAME_PREFIX or TYPE/NAME...
    #[arg(value_name = "RESOURCE", required = true)]
    words: Vec<String>,
    /// Select by label, such as app=web,tier!=db
    #[arg(short = 'l', long, value_name = "LABELS")]
    selector: Option<String>,
    /// In all namespaces
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Show a past state: a time such as 14:05, or an age such as 10m
    #[arg(long, value_name = "TIME", value_parser = past::parse)]
    at: Option<Time>,
}

/// Describes objects, separated by empty lines.
///
/// # Errors
/// If nothing is selected or the server cannot be reached; failures of single objects are printed.
pub(crate) async fn run(args: DescribeArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    let mut first = true;
    let queries = args::queries(ctx, &args.words).await?;
    for query in queries {
        for id in ids(&args, ctx, &query, &mut failures).await? {
            let Some(text) = failures.keep(text_at(ctx, &id, args.at).await) else {
                continue;
            };
            output::write(&format!("{}{text}", if first { "" } else { "\n\n" }))?;
            first = false;
        }
    }
    Ok(failures.exit_code())
}

async fn text_at(ctx: &Context, id: &ResourceId, at: Option<Time>) -> anyhow::Result<String> {
    let Some(at) = at else {
        return reads::describe(ctx, id).await;
    };
    let request = PastGetRequest {
        at_millis: at.as_millis(),
        r#ref: Some(id.to_ref()),
    };
    Ok(reads::history(ctx)
        .await?
        .describe(request)
        .await?
        .into_inner()
        .text)
}

async fn ids(
    args: &DescribeArgs,
    ctx: &Context,
    query: &Query,
    failures: &mut Failures,
) -> anyhow::Result<Vec<ResourceId>> {
    let namespace = if args.all_namespaces { "" } else { ctx.namespace() };
    if query.names.is_empty() {
        let found = list(args, ctx, query, namespace).await?;
        if found.is_empty() {
            let scope = if namespace.is_empty() || !query.kind.namespaced() {
                String::new()
            } else {
                format!(" in {namespace} namespace")
            };
            eprintln!("No resources found{scope}.");
        }
        return Ok(found);
    }
    if args.selector.is_some() {
        bail!("name cannot be provided when a selector is specified");
    }
    if args.all_namespaces && query.kind.namespaced() {
        bail!("a resource cannot be retrieved by name across all namespaces");
    }
    let mut ids = Vec::new();
    for name in &query.names {
        let found = failures.keep(named(args, ctx, query, namespace, name).await);
        ids.extend(found.unwrap_or_default());
    }
    Ok(ids)
}

/// The object with this name, or else those whose names begin with it.
async fn named(
    args: &DescribeArgs,
    ctx: &Context,
    query: &Query,
    namespace: &str,
    name: &str,
) -> anyhow::Result<Vec<ResourceId>> {
    let id = ResourceId::new(query.kind, namespace, name);
    match reads::get_at(ctx, &id, args.at).await {
        Ok(_) => Ok(vec![id]),
        Err(error) if errors::is_not_found(&error) => {
            let mut found = list(args, ctx, query, namespace).await?;
            found.retain(|candidate| candidate.name.starts_with(name));
            if found.is_empty() { Err(error) } else { Ok(found) }
        }
        Err(error) => Err(error),
    }
}

async fn list(
    args: &DescribeArgs,
    ctx: &Context,
    query: &Query,
    namespace: &str,
) -> anyhow::Result<Vec<ResourceId>> {
    let label_selector = args.selector.clone().unwrap_or_default();
    let found = Listing {
        label_selector,
        at: args.at,
        ..Listing::new(query.kind, namespace)
    }
    .objects(ctx)
    .await?;
    Ok(found.iter().filter_map(ResourceId::of_document).collect())
}
