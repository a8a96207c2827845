//! `skep support-bundle`: one file with the cluster's state and without its secrets, for somebody who helps from afar.

use std::{path::PathBuf, process::ExitCode};

use clap::Args;
use skep_client::Context;
use skep_deploy::support_bundle::{self, Options};

use crate::output;

/// Arguments of `skep support-bundle`.
#[derive(Args, Debug)]
#[command(after_help = "\
The file has the objects, the status, and this machine's journal. It has no values of Secrets, ConfigMaps, variables, arguments and
annotations. Run it on a machine that has trouble; it also works while no server answers.")]
pub(crate) struct SupportBundleArgs {
    /// The file to write
    #[arg(short, long, value_name = "FILE", default_value = "skep-support.tar.gz")]
    output: PathBuf,
    /// Add the last lines of each container's log. The cluster's Secrets are masked in them; anything else that a program prints is not
    #[arg(long)]
    logs: bool,
}

/// Writes the file.
///
/// # Errors
/// If it cannot be written.
pub(crate) async fn run(args: SupportBundleArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let options = Options {
        machine: true,
        output: args.output,
        logs: args.logs,
    };
    let count = support_bundle::write(ctx, &options).await?;
    let size = output::size(options.output.metadata()?.len());
    let shown = options.output.display();
    output::write(&format!(
        "Wrote {shown}: {size}. Parts that could not be had, and are named in its missing.txt: {count}\n"
    ))?;
    Ok(ExitCode::SUCCESS)
}
