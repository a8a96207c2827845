//! `skep agent accept`: ends the wait for the disk that a path has led to.

use std::{
    path::{self, PathBuf},
    process::ExitCode,
};

use anyhow::{Context as _, ensure};
use clap::Args;
use skep_cli::output;
use skep_client::Context;
use skep_observe_evidence::place::Places;

use super::HereArgs;
use crate::data_directory;

/// Arguments of `skep agent accept`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  sudo skep agent accept /ssd/db           the data was copied to a new disk, or is to start empty
  sudo skep agent accept /var/lib/skep     the same for skep's own directory
  sudo skep agent accept /media/usb --always

If the disk is only late, mount it instead: whatever waits then starts by itself.")]
pub(super) struct AcceptArgs {
    /// A path of a stack or a pod, the path of a storage class, or skep's data directory
    path: PathBuf,
    /// Never check this path of a pod again: its disks take turns
    #[arg(long)]
    always: bool,
    #[command(flatten)]
    here: HereArgs,
}

pub(super) fn run(args: &AcceptArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let path = path::absolute(&args.path).context("PATH is empty")?;
    let name = path.display();
    let places = Places::of_agent(&args.here.data_dir);
    let failed = || format!("cannot change the record of {name}: run this as root");
    let is_own = data_directory::release(&path, ctx.config_path()).with_context(failed)?;
    if !is_own {
        ensure!(
            places.accept(&path).with_context(failed)?,
            "skep has no record of {name} in {}: run this as root on the machine that waits, with the path of its message",
            args.here.data_dir.display()
        );
    }
    if args.always {
        ensure!(
            !is_own,
            "{name} is accepted once: skep's own directory is always checked"
        );
        places.ignore(&path).with_context(failed)?;
    }
    let pods = if is_own {
        ""
    } else {
        "; restart the pods that already run with it"
    };
    output::write(&format!("skep goes on with what is at {name} now{pods}\n"))?;
    Ok(ExitCode::SUCCESS)
}
