//! [`Directory`]: reads the files of one kustomization.

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::Value;
use skep_api::yaml;

use crate::{BuildError, NEEDS_KUSTOMIZE, Step};

const FILE_NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// The largest file that is read, in MiB.
const FILE_MIB_MAX: u64 = 64;

/// A directory with a kustomization file. Files outside it cannot be read, as with kustomize's default load restriction.
#[derive(Debug)]
pub(crate) struct Directory {
    /// Canonical.
    pub(crate) root: PathBuf,
    pub(crate) file_name: &'static str,
}

impl Directory {
    pub(crate) fn open(path: &Path) -> Result<Self, BuildError> {
        let error = |problem: String| BuildError {
            file: path.to_owned(),
            problem,
        };
        let root = canonical(path, &path.to_string_lossy()).map_err(error)?;
        if !root.is_dir() {
            return Err(error(
                "is a file: name the directory that has the kustomization.yaml".to_owned(),
            ));
        }
        let found: Vec<_> = FILE_NAMES
            .into_iter()
            .filter(|name| root.join(name).is_file())
            .collect();
        match found[..] {
            [file_name] => Ok(Self { root, file_name }),
            [] => Err(error(
                "has no kustomization.yaml; -f reads a directory of plain manifests".to_owned(),
            )),
            _ => Err(error(format!("has {}: keep one of them", found.join(" and ")))),
        }
    }

    pub(crate) fn error(&self, problem: String) -> BuildError {
        BuildError {
            file: self.root.join(self.file_name),
            problem,
        }
    }

    pub(crate) fn bytes(&self, name: &str) -> Step<Vec<u8>> {
        let path = canonical(&self.root.join(name), name).map_err(|problem| format!("`{name}` {problem}"))?;
        if !path.starts_with(&self.root) {
            return Err(format!(
                "`{name}` lies outside the kustomization's directory: move it in, or name a directory with a kustomization of its own"
            ));
        }
        if !fs::metadata(&path).is_ok_and(|file| file.is_file() && file.len() <= FILE_MIB_MAX << 20) {
            return Err(format!("`{name}` should be a file of at most {FILE_MIB_MAX} MiB"));
        }
        fs::read(path).map_err(|error| format!("`{name}` cannot be read: {error}"))
    }

    pub(crate) fn text(&self, name: &str) -> Step<String> {
        let bytes = self.bytes(name)?;
        let text = yaml::decode(&bytes).map_err(|problem| format!("{name}: {problem}"))?;
        Ok(text.trim_start_matches('\u{feff}').to_owned())
    }

    /// The documents of a file with kustomize's own settings.
    pub(crate) fn documents(&self, name: &str) -> Step<Vec<Value>> {
        yaml::manifests(&self.text(name)?).map_err(|error| format!("{name}: {error}"))
    }

    /// The documents of a file with resources or patches.
    pub(crate) fn objects(&self, name: &str) -> Step<Vec<Value>> {
        objects(&self.text(name)?).map_err(|error| format!("{name}: {error}"))
    }
}

/// kustomize reads a JSON patch as YAML 1.1, and objects in a way of its own.
pub(crate) fn objects(text: &str) -> Step<Vec<Value>> {
    let mut documents = yaml::manifests_as(text, yaml::Dialect::Kustomize);
    if documents
        .as_ref()
        .is_ok_and(|documents| documents.iter().any(Value::is_array))
    {
        documents = yaml::manifests(text);
    }
    documents.map_err(|error| error.to_string())
}

fn canonical(path: &Path, as_written: &str) -> Step<PathBuf> {
    let is_remote = ["://", "?ref=", "git@", "github.com/"]
        .iter()
        .any(|mark| as_written.contains(mark));
    path.canonicalize().map_err(|error| {
        if is_remote {
            format!("is remote, and {NEEDS_KUSTOMIZE}")
        } else {
            format!("cannot be read: {error}")
        }
    })
}
