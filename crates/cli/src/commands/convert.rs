//! `skep convert`: prints the manifests for Compose files.

use std::{path::PathBuf, process::ExitCode};

use clap::Args;
use serde_json::json;
use skep_client::Context;
use skep_compose::Options;

use super::stack::ProjectArgs;
use crate::output;

/// Arguments of `skep convert`.
#[derive(Args, Debug)]
#[command(after_help = "\
The output includes the content of secrets. No cluster is needed.

Examples:
  skep convert -f compose.yaml > shop.yaml
  skep convert -f compose.yaml -f production.yaml shop | skep diff -f -")]
pub(crate) struct ConvertArgs {
    /// Name of the stack and its namespace [default: --namespace, the file's `name`, or its directory]
    #[arg(value_name = "STACK")]
    stack: Option<String>,
    /// Compose file, or - for standard input; repeatable [default: compose.yaml]
    #[arg(short = 'f', long = "filename", short_alias = 'c', aliases = ["file", "compose-file"], value_name = "FILE", value_delimiter = ',')]
    files: Vec<PathBuf>,
    #[command(flatten)]
    project: ProjectArgs,
    /// Output format
    #[arg(short, long, value_parser = ["yaml", "json"], default_value = "yaml")]
    output: String,
}

/// Prints the objects that `skep stack deploy` would apply.
///
/// # Errors
/// If the files cannot be read or converted.
pub(crate) async fn run(args: ConvertArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let name = args.stack.or_else(|| ctx.options().namespace.clone());
    let loaded = args.project.load(&args.files, name.as_deref())?;
    let options = Options {
        name: name.unwrap_or_else(|| loaded.default_name()),
        ..Options::default()
    };
    let objects = loaded.convert(&options)?.objects;
    let text = match args.output.as_str() {
        "json" => output::json(&json!({"apiVersion": "v1", "kind": "List", "items": objects}))?,
        _ => objects
            .iter()
            .map(skep_api::yaml::to_string)
            .collect::<Vec<_>>()
            .join("---\n"),
    };
    output::write(&text)?;
    Ok(ExitCode::SUCCESS)
}
