//! The program that the kernel's DRBD calls on events. There is one for the whole machine, so skep's passes the events of other devices on
//! to the one that it has replaced. All calls block.

use std::{
    fs,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    sync::Mutex,
};

use skep_sys::{
    Locked,
    file::{Durability, Mode, replace},
    noexec,
};

use super::slot;
use crate::{Result, StorageError, error::At};

const NAME: &str = "drbd-helper";
const PARAMETER: &str = "/sys/module/drbd/parameters/usermode_helper";

/// The size of the module's parameter.
const PATH_BYTES_MAX: usize = 79;

const SCRIPT: &str = include_str!("helper.sh");

/// Idempotent.
pub(super) fn install(data_dir: &Path) -> Result<()> {
    static ALONE: Mutex<()> = Mutex::new(());
    let _alone = ALONE.locked();
    let script = script(data_dir);
    if script.as_os_str().len() > PATH_BYTES_MAX {
        return Err(StorageError::NotNow(format!(
            "DRBD takes a path of at most {PATH_BYTES_MAX} bytes for {}: give the agent a shorter --data-dir",
            script.display()
        )));
    }
    if fs::read_to_string(&script).ok().as_deref() != Some(SCRIPT) {
        noexec::unmount(&script);
        replace(&script, SCRIPT, Mode::Exact(0o700), Durability::Cached).at("write", &script)?;
    }
    noexec::exempt(&script).at("allow the execution of", &script)?;
    let current = current()?;
    if !current.ends_with(NAME) {
        slot::create_directory()?;
        fs::write(previous(), current.as_os_str().as_bytes()).at("write", &previous())?;
    }
    set(script.as_os_str().as_bytes())
}

/// Puts the earlier helper back, if this agent's is in its place.
pub(super) fn uninstall(data_dir: &Path) -> Result<()> {
    noexec::unmount(&script(data_dir));
    match (current(), fs::read(previous())) {
        (Ok(current), Ok(previous)) if current == script(data_dir) => set(&previous),
        _ => Ok(()),
    }
}

fn script(data_dir: &Path) -> PathBuf {
    slot::resolved(data_dir).join(NAME)
}

fn previous() -> PathBuf {
    Path::new(slot::DIRECTORY).join("previous-helper")
}

fn current() -> Result<PathBuf> {
    let text = fs::read_to_string(PARAMETER).at("read", Path::new(PARAMETER))?;
    Ok(text.trim_end().into())
}

fn set(path: &[u8]) -> Result<()> {
    fs::write(PARAMETER, path).at("write", Path::new(PARAMETER))
}
