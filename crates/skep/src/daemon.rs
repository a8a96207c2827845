//! Preparation of a daemon: its program, process limits, permissions of the data directory, and the join token's file.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use anyhow::Context;
use clap::Args;
use nix::sys::{
    prctl,
    resource::{Resource, getrlimit, setrlimit},
};
use skep_pki::{
    KeyFile,
    tpm::{self, KeyFiles, Scope, Seal},
};
use skep_upgrade::Host;

use crate::{data_directory, up::notify};

/// Arguments common to all daemons.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct DaemonArgs {
    /// Allow core dumps after a crash; they contain keys and secrets in plaintext
    #[arg(long)]
    core_dumps: bool,
    /// Refuse to start unless the keys are sealed to the TPM; `skep install --tpm` passes it
    #[arg(long, hide = true)]
    sealed_keys: bool,
}

impl DaemonArgs {
    /// Waits for the data directory's disk, sets process limits, and checks the directory; other problems are only logged.
    pub(crate) async fn prepare(&self, data_dir: &Path, config_file: &Path) {
        data_directory::claim(data_dir, config_file).await;
        raise_files();
        if let Err(error) = prctl::set_dumpable(self.core_dumps) {
            eprintln!("warning: core dumps cannot be turned off: {error}");
        }
        if let Some(warning) = open_directory(data_dir) {
            eprintln!("warning: {warning}");
        }
    }

    /// Unseals the keys, before any part of the daemon could take one for lost.
    ///
    /// # Errors
    /// If a key cannot be unsealed, or a required seal is missing.
    pub(crate) fn unseal(&self, data_dir: &Path, scope: Scope) -> anyhow::Result<()> {
        let seal = Seal::new(data_dir, scope);
        let files = KeyFiles::of(&seal);
        if seal.exists() {
            seal.unseal()?;
            for path in files.plain() {
                eprintln!(
                    "warning: {} is not sealed: repeat `skep install --tpm`",
                    path.display()
                );
            }
        }
        files.check()?;
        anyhow::ensure!(
            seal.exists() || !self.sealed_keys,
            "{} is missing, so new keys would not be sealed: repeat `skep install` with --tpm or --no-tpm",
            seal.path().display()
        );
        Ok(())
    }
}

/// Makes a panic of any task end the process in every build profile, so that tests see what a release does.
pub(crate) fn abort_on_panic() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        eprintln!("skep ends because of a defect; its containers go on running");
        std::process::abort();
    }));
}

/// Hands the process over to the program of an upgrade; returns if this program is the one to run.
///
/// # Errors
/// If another process supervises the directory's daemon.
pub(crate) async fn launch(data_dir: &Path) -> anyhow::Result<Host> {
    // A trial has its own timeout, which may be longer than systemd's for a start.
    let host = skep_upgrade::launch(data_dir, notify::ready).await;
    let host = host.with_context(|| format!("cannot start the program of {}", data_dir.display()))?;
    let key_file = skep_server::key_file(&data_dir.join("server"));
    Ok(host
        .with_passphrase_check(move || matches!(KeyFile::find(&key_file), Ok(Some(key)) if key.is_locked())))
}

/// Reads the join token from a file, which unlike the command line is hidden from other users. `None` if it cannot be read
/// and the machine has joined already.
///
/// # Errors
/// If it cannot be read and the machine has not joined.
pub(crate) fn read_token(file: &Path, has_joined: bool) -> anyhow::Result<Option<String>> {
    match tpm::read_to_string(file) {
        Ok(text) => Ok(Some(text.trim().to_owned())),
        Err(_) if has_joined => Ok(None),
        Err(error) => Err(error).with_context(|| format!("--token-file {}", file.display())),
    }
}

/// Raises the limit on open files: the usual default of 1024 exists for old programs, and a server needs one for each
/// agent.
pub(crate) fn raise_files() {
    let raised = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(soft, hard)| {
        if soft < hard {
            setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
        }
        Ok(())
    });
    if let Err(error) = raised {
        eprintln!("warning: the limit of open files stays as it is: {error}");
    }
}

/// The remedy if other users can access a data directory that somebody else has created.
fn open_directory(directory: &Path) -> Option<String> {
    let mode = fs::metadata(directory).ok()?.permissions().mode();
    let directory = directory.display();
    (mode & 0o077 != 0).then(|| {
        format!(
            "other users of this machine can look into the data directory, where pods keep their secrets: \
             `chmod 700 {directory}`, or StateDirectoryMode=0700 in the unit"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_directory_that_others_can_enter_is_warned_of() {
        let directory = tempfile::tempdir().unwrap();
        let with = |mode| {
            fs::set_permissions(directory.path(), fs::Permissions::from_mode(mode)).unwrap();
            open_directory(directory.path())
        };
        assert_eq!(with(0o700), None);
        for open in [0o755, 0o711, 0o750] {
            let warning = with(open).unwrap();
            let command = format!("chmod 700 {}", directory.path().display());
            assert!(warning.contains(&command), "{warning}");
        }
    }

    #[test]
    fn a_token_file_is_needed_only_to_join() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("token");
        assert_eq!(read_token(&file, true).unwrap(), None);
        let error = read_token(&file, false).unwrap_err();
        assert!(error.to_string().starts_with("--token-file /"), "{error}");
        fs::write(&file, "skep1.a.b.c\n").unwrap();
        assert_eq!(read_token(&file, false).unwrap().as_deref(), Some("skep1.a.b.c"));
    }
}
