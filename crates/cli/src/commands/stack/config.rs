//! `skep stack config`: prints a project as `docker compose config` does.

use clap::Args;

use super::FileArgs;
use crate::output;

#[derive(Args, Debug)]
pub(super) struct ConfigArgs {
    /// Name of the project [default: the file's `name`, or its directory]
    #[arg(value_name = "STACK")]
    stack: Option<String>,
    #[command(flatten)]
    files: FileArgs,
    /// Output format
    #[arg(short = 'o', long, visible_alias = "output", value_parser = ["yaml", "json"], default_value = "yaml")]
    format: String,
}

pub(super) fn run(args: &ConfigArgs) -> anyhow::Result<()> {
    let loaded = args
        .files
        .project
        .load(&args.files.files, args.stack.as_deref())?;
    loaded.check()?;
    let text = match args.format.as_str() {
        "json" => output::json(&loaded.project.json_document())?,
        _ => output::yaml(&loaded.project.document())?,
    };
    output::write(&text)?;
    Ok(())
}
