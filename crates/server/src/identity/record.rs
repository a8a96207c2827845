//! The file with a server's identity.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use skep_sys::file::{Durability, Mode, replace};

use super::file;
use crate::ServerError;

/// A server's identity, as stored in its home directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Record {
    pub id: u64,
    pub name: String,
    /// `host:port`.
    pub address: String,
    /// The servers at the time of joining; empty for the first one of a cluster.
    #[serde(default)]
    pub servers: Vec<String>,
    /// True once the server is a member.
    #[serde(default)]
    pub entered: bool,
}

impl Record {
    /// `None` if this machine is not a server.
    pub(super) fn load(directory: &Path) -> Result<Option<Self>, ServerError> {
        let path = Self::path_in(directory);
        let text = match fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(file(&path, source)),
        };
        serde_json::from_slice(&text).map(Some).map_err(|error| {
            let path = path.display();
            ServerError::Config(format!("{path} is damaged ({error}): restore it from a backup"))
        })
    }

    /// Writes the file atomically.
    pub(super) fn save(&self, directory: &Path) -> Result<(), ServerError> {
        let text = serde_json::to_vec_pretty(self).expect("a record is plain data");
        write_private(&Self::path_in(directory), &text)
    }

    /// Path of the file in a home directory.
    pub(super) fn path_in(directory: &Path) -> PathBuf {
        directory.join("member.json")
    }

    pub(super) fn remove(directory: &Path) -> Result<(), ServerError> {
        let path = Self::path_in(directory);
        fs::remove_file(&path).map_err(|source| file(&path, source))
    }

    /// Updates the identity at a restart: the address may change, the name may not.
    pub(super) fn resume(self, directory: &Path, name: &str, address: &str) -> Result<Self, ServerError> {
        if self.name != name {
            return Err(ServerError::Config(format!(
                "this machine is server {} and called {}, not {name}: start it with --name {}, or run \
                 `skep member remove {}` and join again under its new name",
                self.id, self.name, self.name, self.name
            )));
        }
        if self.address == address {
            return Ok(self);
        }
        tracing::info!(
            old = self.address,
            new = address,
            "this server has moved: it tells the others"
        );
        let moved = Self {
            address: address.to_owned(),
            ..self
        };
        moved.save(directory)?;
        Ok(moved)
    }
}

/// Writes a file of mode 0600 atomically.
pub(super) fn write_private(path: &Path, bytes: &[u8]) -> Result<(), ServerError> {
    replace(path, bytes, Mode::PRIVATE, Durability::Synced).map_err(|source| file(path, source))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> Record {
        Record {
            id: 2,
            name: "b".to_owned(),
            address: "b:7443".to_owned(),
            servers: vec!["a:7443".to_owned()],
            entered: false,
        }
    }

    #[test]
    fn a_machine_remembers_which_server_it_is() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(Record::load(directory.path()).unwrap(), None);
        record().save(directory.path()).unwrap();
        assert_eq!(Record::load(directory.path()).unwrap(), Some(record()));
        Record::remove(directory.path()).unwrap();
        assert_eq!(Record::load(directory.path()).unwrap(), None);
    }

    #[test]
    fn a_server_may_move_and_keeps_its_name() {
        let directory = tempfile::tempdir().unwrap();
        let resume = |name, address| record().resume(directory.path(), name, address);
        assert_eq!(resume("b", "b:7443").unwrap(), record());
        let moved = resume("b", "c:7443").unwrap();
        assert_eq!(moved.address, "c:7443");
        assert_eq!(Record::load(directory.path()).unwrap(), Some(moved));
        let error = resume("c", "b:7443").unwrap_err().to_string();
        assert!(error.contains("start it with --name b"), "{error}");
    }
}
