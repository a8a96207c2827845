//! `skep snapshot restore`: restores a saved state, replacing its cluster or creating another one.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use clap::Args;
use skep_cli::output;
use skep_deploy::volume::restore::latest;
use skep_server::{SnapshotSummary, Successor};
use skep_volume_backup::Backup;

use super::{OpenArgs, opening};
use crate::{
    commands::{
        backup::{repository_at, state_of},
        server::DATA_DIR,
    },
    passphrase::{self, PassphraseArgs},
};

#[derive(Args, Debug)]
pub(super) struct RestoreArgs {
    /// File to restore
    #[arg(required_unless_present = "repository", conflicts_with = "repository")]
    file: Option<PathBuf>,
    /// In its place, the state in a repository of scheduled backups, as for `skep backup restore`
    #[arg(long, value_name = "PLACE")]
    repository: Option<String>,
    /// The backup in that repository [default: the last good one]
    #[arg(long, value_name = "NAME", conflicts_with = "file")]
    backup: Option<String>,
    /// The certificates that the repository's HTTPS server is checked against
    #[arg(long, value_name = "FILE", conflicts_with = "file")]
    cacert: Option<PathBuf>,
    /// Data directory of the new server
    #[arg(long, value_name = "DIR", default_value = DATA_DIR)]
    data_dir: PathBuf,
    /// Create another cluster, which nodes have to join, even if no server of the old one answers
    #[arg(long)]
    new_cluster: bool,
    #[command(flatten)]
    opens: OpenArgs,
}

/// Why a restored state becomes a new cluster instead of replacing its own.
#[derive(Debug, PartialEq, Eq)]
enum ForkReason {
    /// A new cluster was requested.
    Wanted,
    /// These servers of the old cluster are still running, as name and address.
    Lives(Vec<(String, String)>),
    /// The old cluster is that of a single machine (`skep up`), whose agent has no data here.
    Elsewhere,
}

/// Restores a file to an empty directory.
///
/// # Errors
/// If the file cannot be decrypted or is damaged, or the directory is in use.
pub(super) async fn run(args: RestoreArgs, config_file: &Path) -> anyhow::Result<()> {
    let Some(location) = &args.repository else {
        return from_file(args.file.clone().unwrap_or_default(), &args, config_file).await;
    };
    let repository = repository_at(location, args.cacert.as_deref(), &args.opens.passphrase)?;
    let backups = repository.open().await?;
    let backup = latest(&backups, args.backup.as_deref(), "")?;
    let file = state_of(&repository, backup).await?;
    from_file(file.path().to_owned(), &args, config_file).await?;
    if let Some(range) = skep_server::service_range(file.path())? {
        output::write(&format!(
            "The site's Services had their addresses from: --service-cidr {range}\n"
        ))?;
    }
    let command = |backup: &&Backup| {
        format!(
            "skep backup restore {} -A --backup {}\n",
            backup.label.schedule, backup.label.name
        )
    };
    let commands = Vec::from_iter(with_all_data(&backups, backup).iter().map(command));
    output::write(&match &commands[..] {
        [only] => format!("The data is not back yet. Once the nodes are ready, run: {only}"),
        _ => format!(
            "The data is not back yet. Once the nodes are ready, run these in this order; each reports the data that only a later one has:\n  {}",
            commands.join("  ")
        ),
    })
}

/// The chosen backup, and the last earlier one of each other schedule of its cluster that has further data; the newest first.
fn with_all_data<'a>(backups: &'a [Backup], chosen: &'a Backup) -> Vec<&'a Backup> {
    let earlier = backups
        .iter()
        .rev()
        .skip_while(|other| other.label != chosen.label);
    let mut schedules = BTreeSet::from([&chosen.label.schedule]);
    let mut all = vec![chosen];
    for other in earlier.filter(|other| other.label.cluster == chosen.label.cluster && other.is_useful()) {
        let has_more = other
            .sources()
            .any(|source| !all.iter().any(|one| one.has(source)));
        if schedules.insert(&other.label.schedule) && has_more {
            all.push(other);
        }
    }
    all
}

async fn from_file(file: PathBuf, args: &RestoreArgs, config_file: &Path) -> anyhow::Result<()> {
    let home = args.data_dir.clone();
    let directory = home.join("server");
    let opener = opening(&file, &args.opens).await?;
    let (saved, living) = skep_server::survey(&file, &opener).await?;
    let keys = passphrase::keys_of(&directory, &PassphraseArgs::default()).await?;
    let beside = beside(args.new_cluster, living, &saved, home.join("agent").exists());
    let successor = match beside {
        None => Successor::SameCluster,
        Some(_) => Successor::NewCluster,
    };
    let text = restore_summary(&saved, beside.as_ref(), &home);
    let restore = move || skep_server::restore(&file, &opener, (&home, &directory), &keys, successor);
    tokio::task::spawn_blocking(restore).await??;
    // The disk may be a new one.
    crate::data_directory::release(&args.data_dir, config_file)?;
    output::write(&text)
}

/// `None` if the restored cluster replaces the old one.
fn beside(
    wanted: bool,
    living: Vec<(String, String)>,
    saved: &SnapshotSummary,
    has_agent: bool,
) -> Option<ForkReason> {
    let has_addresses = saved.servers.iter().any(|(_, address)| !address.is_empty());
    if wanted {
        Some(ForkReason::Wanted)
    } else if !living.is_empty() {
        Some(ForkReason::Lives(living))
    } else if !has_addresses && !has_agent {
        Some(ForkReason::Elsewhere)
    } else {
        None
    }
}

fn restore_summary(kept: &SnapshotSummary, beside: Option<&ForkReason>, data_dir: &Path) -> String {
    let flag = if data_dir == Path::new(DATA_DIR) {
        String::new()
    } else {
        format!(" --data-dir {}", data_dir.display())
    };
    let data_dir = data_dir.display();
    let what_it_is = match beside {
        None => {
            let old = match &list(&kept.servers)[..] {
                "" => String::new(),
                servers => format!(
                    "\nIts former servers ({servers}) must not run with their old state. If another one still has its disk, move \
                     `server` and `member.json` out of its data directory before it joins, and keep `agent`, which has the volumes."
                ),
            };
            format!(
                "It takes the place of the cluster that it was saved in: nodes that still have their disks reconnect, and keep \
                 the pods that they had then. `skep status` will name those that do not.{old}"
            )
        }
        Some(ForkReason::Wanted) => {
            "It is another cluster: the agents of the old one do not come over.".to_owned()
        }
        Some(ForkReason::Lives(living)) => format!(
            "It is another cluster, as the old one still runs ({}) and keeps its agents. To replace that one, stop its \
             servers and restore into an empty directory.",
            list(living)
        ),
        Some(ForkReason::Elsewhere) => format!(
            "It is another cluster, as there is no agent's data in {data_dir}: what the old one runs is left alone."
        ),
    };
    format!(
        "Revision {} restored to {data_dir}; start it with `skep up{flag}`, or a separate server with `skep server --init{flag}`\n\
         {what_it_is}\n",
        kept.revision
    )
}

fn list(servers: &[(String, String)]) -> String {
    let named = servers.iter().filter(|(name, _)| !name.is_empty());
    let named: Vec<_> = named
        .map(|(name, address)| format!("{name} at {address}"))
        .collect();
    named.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn saved(servers: &[(&str, &str)]) -> SnapshotSummary {
        SnapshotSummary {
            revision: 42,
            objects: Vec::new(),
            cluster_id: "c0ffee".to_owned(),
            servers: pairs(servers),
            bytes: 4096,
        }
    }

    fn pairs(servers: &[(&str, &str)]) -> Vec<(String, String)> {
        let own = |(name, address): &(&str, &str)| ((*name).to_owned(), (*address).to_owned());
        servers.iter().map(own).collect()
    }

    #[test]
    fn a_cluster_that_lives_keeps_its_agents() {
        let three = saved(&[("a", "10.0.0.1:7443"), ("b", "10.0.0.2:7443")]);
        assert_eq!(beside(false, Vec::new(), &three, false), None);
        assert_eq!(beside(true, Vec::new(), &three, true), Some(ForkReason::Wanted));
        let living = pairs(&[("b", "10.0.0.2:7443")]);
        let lives = beside(false, living, &three, true);
        assert!(
            restore_summary(&three, lives.as_ref(), Path::new("/d"))
                .contains("still runs (b at 10.0.0.2:7443)")
        );
        assert!(
            restore_summary(&three, None, Path::new("/d"))
                .contains("(a at 10.0.0.1:7443, b at 10.0.0.2:7443) must not run")
        );
    }

    #[test]
    fn one_machines_own_cluster_goes_on_where_its_agent_is() {
        let up = saved(&[("", "")]);
        assert_eq!(beside(false, Vec::new(), &up, true), None);
        assert_eq!(beside(false, Vec::new(), &up, false), Some(ForkReason::Elsewhere));
        assert!(!restore_summary(&up, None, Path::new("/d")).contains("of before"));
    }
}
