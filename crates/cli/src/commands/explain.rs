//! `skep explain`: describes the fields of a kind.

use std::process::ExitCode;

use clap::Args;
use skep_client::Context;
use skep_proto::ExplainRequest;

use crate::{args::queries, output};

/// Arguments of `skep explain`.
#[derive(Args, Debug)]
pub(crate) struct ExplainArgs {
    /// The kind, or one of its fields such as deployment.spec.strategy
    #[arg(value_name = "TYPE[.FIELD]...")]
    path: String,
    /// List all nested fields
    #[arg(long)]
    recursive: bool,
}

/// Describes a kind or field.
///
/// # Errors
/// If the kind is unknown, or the server cannot be reached.
pub(crate) async fn run(args: ExplainArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let kind = args.path.split('.').next().unwrap_or_default();
    queries(ctx, &[kind.to_owned()]).await?;
    let request = ExplainRequest {
        path: args.path,
        recursive: args.recursive,
    };
    let mut text = ctx.client().await?.explain(request).await?.into_inner().text;
    if !text.ends_with('\n') {
        text.push('\n');
    }
    output::write(&text)?;
    Ok(ExitCode::SUCCESS)
}
