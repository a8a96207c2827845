//! The limits of a fetched tree of files, and its gaps.

use std::{
    fs, io,
    path::{Component, Path, PathBuf},
};

use anyhow::{bail, ensure};
use serde::{Deserialize, Serialize};
use skep_sys::file::{Durability, rename};

/// The most bytes of a download, and of the files in it.
pub(crate) const BYTES_MAX: u64 = 1 << 30;
const FILES_MAX: u64 = 200_000;

/// Counts the files that are about to be written.
#[derive(Default)]
pub(crate) struct Budget {
    files: u64,
    bytes: u64,
}

impl Budget {
    pub(crate) fn add(&mut self, bytes: u64) -> anyhow::Result<()> {
        (self.files, self.bytes) = (self.files + 1, self.bytes.saturating_add(bytes));
        ensure!(
            self.files <= FILES_MAX && self.bytes <= BYTES_MAX,
            super::Unacceptable(format!(
                "the revision has more than {FILES_MAX} files or 1 GiB: keep the manifests in a repository of their own"
            ))
        );
        Ok(())
    }
}

/// The paths that a tree lacks although its source has them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Gaps {
    pub(super) submodules: Vec<String>,
    pub(super) links: Vec<String>,
}

impl Gaps {
    /// A gap in the `used` path is an error, since its objects would count as dropped.
    pub(crate) fn check(&self, root: &Path, used: &str) -> anyhow::Result<()> {
        let root = root.canonicalize()?;
        let stated = PathBuf::from_iter(
            Path::new(used)
                .components()
                .filter(|part| *part != Component::CurDir),
        );
        let real = root.join(used).canonicalize().unwrap_or_default();
        let used = real.strip_prefix(&root).unwrap_or(&stated);
        let is_used = |gap: &&String| Path::new(gap).starts_with(used) || used.starts_with(gap);
        if let Some(path) = self.submodules.iter().find(is_used) {
            bail!("{path} is a submodule, and those are not fetched: give it an application of its own");
        }
        if let Some(path) = self.links.iter().find(is_used) {
            bail!("the link {path} does not lead to a file of the source: put the file in its place");
        }
        Ok(())
    }
}

/// Deletes the symbolic links that do not lead to something in the tree, and returns them: Helm would follow them.
pub(super) fn confine(root: &Path) -> anyhow::Result<Vec<String>> {
    let root = root.canonicalize()?;
    let mut foreign = entries(&root)?;
    // A link that leaves the tree and comes back would lead elsewhere once the tree is moved. Nobody can guess this name.
    let parent = tempfile::tempdir_in(root.with_file_name(""))?;
    let moved = parent.path().join(parent.path().file_name().unwrap_or_default());
    rename(&root, &moved, Durability::Cached)?;
    foreign.retain(|(name, kind)| {
        kind.is_symlink()
            && !moved
                .join(name)
                .canonicalize()
                .is_ok_and(|target| target.starts_with(&moved))
    });
    rename(&moved, &root, Durability::Cached)?;
    let delete = |(name, _): (PathBuf, _)| {
        fs::remove_file(root.join(&name))?;
        Ok(name.display().to_string())
    };
    foreign.into_iter().map(delete).collect()
}

/// All below a directory, by relative paths in their order. Links are not followed.
pub(super) fn entries(root: &Path) -> io::Result<Vec<(PathBuf, fs::FileType)>> {
    let mut directories = vec![PathBuf::new()];
    let mut found = Vec::new();
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(root.join(&directory))? {
            let entry = entry?;
            let kind = entry.file_type()?;
            let name = directory.join(entry.file_name());
            directories.extend(kind.is_dir().then(|| name.clone()));
            found.push((name, kind));
        }
    }
    found.sort_by(|(a, _), (b, _)| a.cmp(b));
    Ok(found)
}
