//! Builds a kustomization into documents, as `kubectl kustomize` does.
//!
//! Only local files are read, and no program is run. Fields that are not implemented are refused by name, and
//! `skep-deploy-render` then runs kustomize.

mod build;
mod directory;
mod fields;
mod generate;
mod kustomization;
mod labels;
mod merge;
mod patch;
mod references;
mod replace;
mod resource;
mod select;
mod transform;

use std::path::PathBuf;

pub use build::{build, build_within};

const NEEDS_KUSTOMIZE: &str = "needs the program kustomize";
const LIMIT: &str = "a build may include";

/// Why a kustomization cannot be built.
#[derive(Debug, thiserror::Error)]
#[error("{}: {problem}", file.display())]
pub struct BuildError {
    /// The kustomization file, or the directory that lacks one.
    pub file: PathBuf,
    /// The field and what is wrong with it.
    pub problem: String,
}

impl BuildError {
    /// True if the kustomization may be right, and uses something that only kustomize has.
    pub fn needs_kustomize(&self) -> bool {
        self.problem.ends_with(NEEDS_KUSTOMIZE)
    }

    /// True if the build is too large for any reader.
    pub fn exceeds_limit(&self) -> bool {
        self.problem.starts_with(LIMIT)
    }
}

/// The result of one step; the error becomes [`BuildError::problem`].
type Step<T = ()> = Result<T, String>;

/// Runs a step for each entry of a list field, and names the entry that fails.
fn each<T>(field: &str, entries: &[T], mut step: impl FnMut(&T) -> Step) -> Step {
    let mut entries = entries.iter().enumerate();
    entries
        .try_for_each(|(index, entry)| step(entry).map_err(|problem| format!("{field}[{index}]: {problem}")))
}
