//! `skep server recover`: turns one server into a cluster of its own, if the majority is lost for good.

use std::{path::Path, process::ExitCode};

use anyhow::bail;
use clap::Args;
use skep_cli::output;

use super::HereArgs;
use crate::{
    passphrase::{self, PassphraseArgs},
    up,
};

#[derive(Args, Clone, Debug)]
pub(super) struct RecoverArgs {
    #[command(flatten)]
    here: HereArgs,
    /// Confirm that the other servers are lost and stay off
    #[arg(long)]
    the_others_are_lost: bool,
    #[command(flatten)]
    passphrase: PassphraseArgs,
}

const WARNING: &str = "\
This makes the server in this directory the only one of its cluster, with the state that it has.
Writes that only the lost servers had are gone. If one of them still runs, or is started again,
there are two clusters that each believe they are the right one, and containers run twice.

Make sure that every other server is off for good, choose the server with the most recent state
(`skep snapshot inspect` shows the revision of a backup), and say so with --the-others-are-lost.";

/// Makes this machine's stopped server the only voter.
///
/// # Errors
/// If it is not confirmed, the server is running, or its directory cannot be used.
pub(super) async fn run(args: &RecoverArgs) -> anyhow::Result<ExitCode> {
    if !args.the_others_are_lost {
        bail!("{WARNING}");
    }
    let directory = args.here.data_dir.clone();
    skep_server::check_home(&directory, &directory.join("server"))?;
    let mut keys = passphrase::keys_of(&directory.join("server"), &args.passphrase).await?;
    let recover = move || skep_server::recover(&directory, &directory.join("server"), &mut keys);
    let recovered = tokio::task::spawn_blocking(recover).await??;
    output::write(&if recovered.name.is_empty() {
        format!(
            "This machine's cluster goes on at revision {}: start it with `skep up`.\n",
            recovered.revision
        )
    } else {
        format!(
            "Server {} ({}) is the only server of its cluster now, at revision {}.\n{}\n",
            recovered.id,
            recovered.name,
            recovered.revision,
            next_steps(&args.here.data_dir)
        )
    })?;
    Ok(ExitCode::SUCCESS)
}

fn next_steps(data_dir: &Path) -> &'static str {
    if up::has_record(data_dir) {
        "Start it with `skep up`, then let new servers join: `skep invite --role server`."
    } else {
        "Start it with `skep server`, then let new servers join: `skep token create --role server`."
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_steps_are_those_of_the_machines_daemon() {
        let directory = tempfile::tempdir().unwrap();
        assert!(next_steps(directory.path()).contains("`skep server`"));
        std::fs::write(directory.path().join("machine.json"), "{}").unwrap();
        assert!(next_steps(directory.path()).contains("`skep up`"));
    }
}
