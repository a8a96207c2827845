//! [`StoredProject`]: what a stack's release keeps of its Compose project, so that it can be converted again without its directory.

use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};

/// Its JSON is stored in the cluster, so later programs have to read it. Paths are absolute, or relative without `./`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StoredProject {
    /// The project's name, if the user has given one.
    pub(crate) name: Option<String>,
    /// The start of relative paths on the machine of the deployment.
    pub(crate) directory: String,
    /// That machine, if it is a node.
    pub(crate) node: Option<String>,
    /// True if that was the only node.
    pub(crate) has_one_node: bool,
    /// The node of `--copy-files`.
    pub(crate) copy_to: Option<String>,
    pub(crate) compose_files: Vec<String>,
    pub(crate) env_files: Vec<String>,
    pub(crate) profiles: Vec<String>,
    /// Only the variables of the shell that have an effect on the project.
    pub(crate) environment: BTreeMap<String, String>,
    pub(crate) always_pull: bool,
    pub(crate) pins_images: bool,
    /// The files that were parsed, or copied into objects.
    pub(crate) files: BTreeMap<String, StoredFile>,
    /// The other paths that the conversion has looked at. Their content may be data or keys, and stays on the node.
    pub(crate) outlines: BTreeMap<String, Outline>,
    /// True if it was last changed in the dashboard, so that no directory need have these files.
    pub(crate) is_edited: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredFile {
    /// In base64.
    content: String,
    pub mode: u32,
    pub owner: u32,
}

/// A path's metadata, which decides whether it is mounted or copied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub(crate) enum Outline {
    File {
        bytes: usize,
        is_text: bool,
        mode: u32,
        owner: u32,
    },
    Directory(BTreeSet<String>),
    Unreadable(String),
}

impl StoredProject {
    /// Adds a file, or replaces its content. A browser reports no modes, so a new script becomes executable.
    pub(crate) fn write(&mut self, path: &str, content: &[u8]) {
        let usual = if content.starts_with(b"#!") { 0o755 } else { 0o644 };
        let (mode, owner) = self
            .files
            .get(path)
            .map_or((usual, 0), |old| (old.mode, old.owner));
        self.files
            .insert(path.to_owned(), StoredFile::new(content, mode, owner));
    }

    /// The files that `other` has otherwise, if this project was changed in the dashboard.
    pub(crate) fn edits_missing_in(&self, other: &Self) -> Vec<String> {
        if !self.is_edited {
            return Vec::new();
        }
        let differs = |(path, own): &(&String, &StoredFile)| {
            other
                .files
                .get(*path)
                .is_none_or(|file| file.content != own.content)
        };
        let files = self.files.iter().filter(differs).map(|(path, _)| path.clone());
        files
            .chain((self.environment != other.environment).then(|| "environment".to_owned()))
            .collect()
    }

    /// Without the outlines, which change with the data.
    pub(crate) fn without_outlines(&self) -> Self {
        Self {
            outlines: BTreeMap::new(),
            ..self.clone()
        }
    }
}

impl StoredFile {
    pub(crate) fn new(content: &[u8], mode: u32, owner: u32) -> Self {
        Self {
            content: BASE64_STANDARD.encode(content),
            mode,
            owner,
        }
    }

    pub(crate) fn content(&self) -> Result<Vec<u8>, String> {
        BASE64_STANDARD
            .decode(&self.content)
            .map_err(|_| "its stored copy is damaged".to_owned())
    }
}
