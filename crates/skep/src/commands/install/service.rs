//! A unit's files, and its service in systemd.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use skep_cli::output;
use skep_sys::{
    file::{Durability, Mode, replace},
    systemctl,
};

use super::unit::{Role, Unit};

pub(super) const UNITS: &str = "/etc/systemd/system";

pub(super) fn path(role: Role) -> PathBuf {
    Path::new(UNITS).join(role.service())
}

/// Writes the join token and the unit, each atomically.
pub(super) fn write(unit: &Unit) -> anyhow::Result<()> {
    if let Some(token) = &unit.token {
        let file = unit.token_file();
        file.parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| skep_pki::tpm::write(&file, token.as_bytes()))
            .with_context(|| format!("cannot write {}", file.display()))?;
    }
    let file = path(unit.role);
    replace(&file, unit.to_string(), Mode::Exact(0o644), Durability::Synced)
        .with_context(|| format!("cannot write {}", file.display()))
}

/// Stops the service, if there is one.
pub(super) async fn stop(role: Role) -> anyhow::Result<()> {
    if path(role).exists() {
        systemctl::run(&["stop", role.service()]).await?;
    }
    Ok(())
}

/// Enables the service, and starts or restarts it.
pub(super) async fn start(role: Role) -> anyhow::Result<()> {
    let name = role.service();
    systemctl::run(&["daemon-reload"]).await?;
    systemctl::run(&["enable", name]).await?;
    // A failing output must not leave the service stopped.
    drop(output::write(&format!(
        "starting {name}; its log: journalctl -fu {name}\n"
    )));
    systemctl::run(&["restart", name]).await?;
    output::write(&format!("{name} runs, and starts with the machine\n"))
}
