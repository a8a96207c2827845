//! The file with the node's identity.

use std::{
    fmt, fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use skep_agent_runtime::EngineInfo;
use skep_sys::file::{Durability, Mode, replace};

/// The version of the file. Fields may be added within a version; unknown ones are preserved.
pub(super) const VERSION: u32 = 1;

/// The file's contents.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Record {
    pub(super) version: u32,
    pub(super) node_name: String,
    /// Former names of the node, while the engine still has containers under them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) former_names: Vec<String>,
    /// Empty before the first contact with a server.
    #[serde(default)]
    pub(super) cluster_id: String,
    #[serde(default)]
    pub(super) engine: Option<EngineId>,
    #[serde(flatten)]
    pub(super) unknown: serde_json::Map<String, serde_json::Value>,
}

/// Identifies an engine. Engines on one machine may share their id, but not their directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct EngineId {
    pub(super) id: String,
    pub(super) root: PathBuf,
}

impl EngineId {
    /// `None` if the engine reports neither.
    pub(super) fn of(info: &EngineInfo) -> Option<Self> {
        (!info.id.is_empty()).then(|| Self {
            id: info.id.clone(),
            root: info.root.clone(),
        })
    }

    /// A short form for typing.
    pub(super) fn code(&self) -> String {
        let mut hash = Sha256::new();
        hash.update(&self.id);
        hash.update([0]);
        hash.update(self.root.as_os_str().as_encoded_bytes());
        let digest = hash.finalize();
        digest[..6].iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

impl fmt::Display for EngineId {
    /// The directory, and the beginning of the id.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id: String = self.id.chars().take(14).collect();
        write!(f, "{id}, in {}", self.root.display())
    }
}

pub(super) fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("node.json")
}

/// `None` if the file does not exist.
pub(super) fn read(path: &Path) -> io::Result<Option<Record>> {
    let text = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        text => text?,
    };
    let record: Record =
        serde_json::from_slice(&text).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
    if record.node_name.is_empty() {
        return Err(io::Error::new(ErrorKind::InvalidData, "nodeName is empty"));
    }
    Ok(Some(record))
}

/// Writes the file atomically and durably.
pub(super) fn write(path: &Path, record: &Record) -> io::Result<()> {
    let text = serde_json::to_string_pretty(record)? + "\n";
    replace(path, text, Mode::Umask, Durability::Synced)
}
