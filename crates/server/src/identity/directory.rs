//! The data directory of a server: required while the machine is a server, and set aside afterwards.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use skep_sys::file::{Durability, rename};

use super::{NEW_CA_FILE, file, record::Record};
use crate::ServerError;

/// Checks that a server's data still exists: otherwise it would start a new, empty cluster under a certificate that the old
/// one trusts. To be called before anything is created in `data_dir`. Blocks.
///
/// # Errors
/// If the data is missing; the message names the remedy.
pub(crate) fn check_data(home: &Path, data_dir: &Path) -> Result<(), ServerError> {
    let Some(record) = Record::load(home)?.filter(|record| record.entered) else {
        return Ok(());
    };
    // The first server of a cluster counts as a member from the start, and keeps this file until the store holds the
    // cluster.
    if home.join(NEW_CA_FILE).exists() || skep_store::is_in_use(data_dir)? || skep_store::holds_data(data_dir)
    {
        return Ok(());
    }
    Err(ServerError::DataMissing {
        id: record.id,
        name: record.name,
        data_dir: data_dir.to_owned(),
        record: Record::path_in(home),
    })
}

/// The path to which the data directory is moved: `DATA_DIR.left`, with a number if that exists.
pub(super) fn aside(data_dir: &Path) -> PathBuf {
    let named = |end: &str| {
        let mut path = data_dir.as_os_str().to_owned();
        path.push(end);
        PathBuf::from(path)
    };
    let numbered = (2..).map(|number| named(&format!(".left.{number}")));
    std::iter::once(named(".left"))
        .chain(numbered)
        .find(|path| fs::symlink_metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound))
        .expect("numbers do not run out")
}

/// Moves the data directory out of the way; returns its new path.
pub(super) fn set_aside(data_dir: &Path) -> Result<PathBuf, ServerError> {
    let aside = aside(data_dir);
    rename(data_dir, &aside, Durability::Cached).map_err(|source| file(data_dir, source))?;
    Ok(aside)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(entered: bool) -> Record {
        Record {
            id: 2,
            name: "b".to_owned(),
            address: "b:7443".to_owned(),
            servers: Vec::new(),
            entered,
        }
    }

    #[test]
    fn a_server_without_its_data_gets_recovery_instructions() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = home.path().join("server");
        let check = || check_data(home.path(), &data_dir).map_err(|error| error.to_string());
        assert_eq!(check(), Ok(()), "no server yet");
        record(false).save(home.path()).unwrap();
        assert_eq!(check(), Ok(()), "not let in yet");
        record(true).save(home.path()).unwrap();
        let message = check().unwrap_err();
        for part in [
            "server 2 (b)",
            "mount",
            "skep snapshot restore",
            "--join",
            "member.json",
        ] {
            assert!(message.contains(part), "{part}: {message}");
        }
        fs::write(home.path().join(NEW_CA_FILE), "").unwrap();
        assert_eq!(check(), Ok(()), "the cluster was about to begin");
        assert!(!data_dir.exists());
    }

    #[test]
    fn what_was_set_aside_before_stays() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = home.path().join("server");
        for name in ["server.left", "server.left.2", "server.left.3"] {
            fs::create_dir(&data_dir).unwrap();
            fs::write(data_dir.join("of"), name).unwrap();
            assert_eq!(set_aside(&data_dir).unwrap(), home.path().join(name));
        }
        let first = fs::read_to_string(home.path().join("server.left/of")).unwrap();
        assert_eq!(first, "server.left");
    }
}
