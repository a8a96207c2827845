//! Seals a daemon's keys to the TPM, or undoes that.
//!
//! The order of the steps makes a crash harmless: the recovery key is shown before the seal exists, the seal exists while the unit
//! has [`SEALED_FLAG`], and the unit has that flag before a key is converted and until all are plain again.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use skep_cli::output;
use skep_pki::tpm::{self, Credential, KeyFiles, MachineKey};

use super::{
    service,
    unit::{Role, SEALED_FLAG, Unit},
};
use crate::{passphrase, up};

/// The state and the certificates of Secure Boot.
const DEFAULT_PCRS: &str = "7";

/// Four bytes of attributes, then the value.
const SECURE_BOOT: &str = "/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c";

#[derive(Args, Clone, Debug)]
pub(super) struct TpmArgs {
    /// Seal the daemon's keys to this machine's TPM, and show a recovery key once; they stay sealed until --no-tpm
    #[arg(long, group = "sealing", requires = "words")]
    tpm: bool,
    /// Store sealed keys in plain files again
    #[arg(long, group = "sealing", requires = "words")]
    no_tpm: bool,
    /// The PCRs to bind the keys to, such as 0+7; empty for none [default: as before, else 7]
    #[arg(long, value_name = "PCRS", requires = "tpm", conflicts_with = "no_tpm")]
    tpm_pcrs: Option<String>,
    /// Open the sealed keys with the recovery key in this file, - for standard input
    #[arg(long, value_name = "FILE", requires = "sealing")]
    recovery_key_file: Option<PathBuf>,
}

/// A change of the keys, for which the machine key is at hand.
pub(super) enum Change {
    /// With the credential to store, unless the present one stays.
    Seal(Option<Credential>),
    Unseal,
}

impl TpmArgs {
    /// True if the keys are sealed after the command.
    pub(super) fn wants_seal(&self, unit: &Unit) -> bool {
        !self.no_tpm && (self.tpm || has_seal(unit))
    }

    /// Gets the machine key, and shows a new one. Changes nothing; `None` if the keys are plain and stay so.
    pub(super) fn prepare(&self, unit: &Unit) -> anyhow::Result<Option<Change>> {
        let seal = unit.seal();
        if let Some(other) = KeyFiles::of(&seal).foreign_seal() {
            bail!(
                "{} seals these keys for another daemon: repeat its `skep install` with --no-tpm first",
                other.path().display()
            );
        }
        let present = has_seal(unit).then(|| self.open(unit)).transpose()?;
        if !unit.is_sealed {
            return Ok(present.map(|_| Change::Unseal));
        }
        if !self.tpm {
            return Ok(Some(Change::Seal(None)));
        }
        let is_new = present.is_none();
        if is_new {
            ensure!(
                self.recovery_key_file.is_none(),
                "{} has no sealed keys: check --data-dir, or leave out --recovery-key-file",
                unit.data_dir.display()
            );
            check_upgraded_program(&unit.data_dir)?;
        }
        let key = present.unwrap_or_else(MachineKey::generate);
        let pcrs = self
            .tpm_pcrs
            .clone()
            .or_else(|| seal.load().ok().map(|old| old.pcrs));
        let credential = Credential::new(&key, pcrs.as_deref().unwrap_or(DEFAULT_PCRS)).context(
            "cannot seal the keys, which needs a TPM 2.0, systemd 250 or newer, and the libraries of the package tpm2-tools",
        )?;
        if is_new {
            // `output` would pass over a closed pipe, and nobody would have the key.
            writeln!(
                io::stdout(),
                "recovery key: {}\nIt is shown only now. Keep it away from this machine: nothing else opens the keys if the TPM refuses.",
                key.recovery_key().as_str()
            )
            .context("cannot show the recovery key, so nothing was sealed")?;
        }
        Ok(Some(Change::Seal(Some(credential))))
    }

    fn open(&self, unit: &Unit) -> anyhow::Result<MachineKey> {
        let files = KeyFiles::of(&unit.seal());
        let key = match &self.recovery_key_file {
            Some(file) => passphrase::recovery_key(file)?,
            None => unit.seal().unseal()?,
        };
        ensure!(
            files.belong_to(&key),
            "this is not the recovery key of {}: check it for typing errors",
            unit.data_dir.display()
        );
        key.remember();
        files.check()?;
        Ok(key)
    }
}

impl Change {
    /// Converts the keys and writes the unit. The service has to be stopped.
    pub(super) fn apply(&self, unit: &Unit) -> anyhow::Result<()> {
        up::data_dir(&unit.data_dir)?;
        let _locks = lock_out_daemons(unit)?;
        let seal = unit.seal();
        let files = KeyFiles::of(&seal);
        match self {
            Self::Seal(credential) => {
                if let Some(credential) = credential {
                    seal.save(credential)?;
                }
                service::write(unit)?;
                files.seal_all()?;
                tpm::erase(&unit.role.token_file())?;
            }
            Self::Unseal => {
                files.unseal_all()?;
                service::write(unit)?;
                tpm::erase(&seal.token_file())?;
                seal.remove()?;
            }
        }
        Ok(())
    }

    /// Checks the keys of the running service, and names the secrets that are not sealed.
    pub(super) fn verify(&self, unit: &Unit) -> anyhow::Result<()> {
        if matches!(self, Self::Unseal) {
            return output::write("the keys are in plain files again\n");
        }
        unit.seal().unseal()?;
        let files = KeyFiles::of(&unit.seal());
        files.check()?;
        if let Some(path) = files.plain().next() {
            bail!("{} is not sealed: run the command again", path.display());
        }
        output::write(&format!(
            "the keys of {} are sealed to the TPM\n\
             not sealed: volumes, images, logs, the containers' environment, swap, and files that you gave to flags; use LUKS for those\n",
            unit.role.service()
        ))?;
        for warning in warnings(unit) {
            output::write_error(&format!("warning: {warning}\n"));
        }
        Ok(())
    }
}

/// Sealed files count without their seal too: a new machine key would not open them.
fn has_seal(unit: &Unit) -> bool {
    let files = KeyFiles::of(&unit.seal());
    unit.seal().exists() || files.sealed().next().is_some()
}

/// The installed program hands over to that of the last `skep upgrade`, which may be older.
fn check_upgraded_program(data_dir: &Path) -> anyhow::Result<()> {
    let program = data_dir.join("programs/skep");
    let help = Command::new(&program)
        .args(["up", SEALED_FLAG, "--help"])
        .output();
    if help.is_ok_and(|help| !help.status.success()) {
        bail!(
            "{} cannot unseal keys: restart the service if you have just installed this release, or else run `skep upgrade`",
            program.display()
        );
    }
    Ok(())
}

/// A daemon that was started by hand could replace a key during its conversion.
fn lock_out_daemons(unit: &Unit) -> anyhow::Result<Vec<File>> {
    let names: &[&str] = match unit.role {
        Role::Up => &["server/LOCK", "agent/agent.lock"],
        Role::Server => &["server/LOCK"],
        Role::Agent => &["agent.lock"],
    };
    let locks: Vec<_> = names
        .iter()
        .filter_map(|name| File::open(unit.data_dir.join(name)).ok())
        .collect();
    ensure!(
        locks.iter().all(|lock| lock.try_lock().is_ok()),
        "another skep uses {}: stop it",
        unit.data_dir.display()
    );
    Ok(locks)
}

fn warnings(unit: &Unit) -> Vec<String> {
    let mut warnings = Vec::new();
    if unit
        .config
        .canonicalize()
        .is_ok_and(|path| !path.starts_with("/run"))
    {
        warnings.push(format!(
            "{} is not sealed, and its keys give access to the cluster: keep it off the disk, as docs/security/tpm.md describes",
            unit.config.display()
        ));
    }
    for other in [Role::Server, Role::Agent] {
        if fs::read_to_string(service::path(other)).is_ok_and(|text| !text.contains(SEALED_FLAG))
            && unit.role != Role::Up
        {
            warnings.push(format!(
                "the keys of {} are not sealed: install it with --tpm too",
                other.service()
            ));
        }
    }
    if !fs::read(SECURE_BOOT).is_ok_and(|value| value.get(4) == Some(&1)) {
        warnings.push(
            "Secure Boot is off: PCR 7 lets any system that boots on this board unseal the keys".to_owned(),
        );
    }
    warnings
}
