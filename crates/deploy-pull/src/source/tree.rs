//! The limits of a fetched tree of files.

use std::{fs, path::Path};

use anyhow::ensure;

/// The most bytes of a download, and of the files in it.
pub(crate) const BYTES_MAX: u64 = 1 << 30;
const FILES_MAX: u64 = 200_000;

/// Counts the files that are about to be written.
#[derive(Default)]
pub(super) struct Budget {
    files: u64,
    bytes: u64,
}

impl Budget {
    pub(super) fn add(&mut self, bytes: u64) -> anyhow::Result<()> {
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

/// Deletes the symbolic links that do not lead to something in the tree: Helm would follow them. One below `used` is an error, since
/// its objects would count as dropped.
pub(super) fn confine(root: &Path, used: &str) -> anyhow::Result<()> {
    let root = root.canonicalize()?;
    let used = root.join(used).canonicalize().unwrap_or_else(|_| root.join(used));
    let mut directories = vec![root.clone()];
    let mut foreign = Vec::new();
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let kind = entry.file_type()?;
            let path = entry.path();
            if kind.is_dir() {
                directories.push(path);
            } else if kind.is_symlink() && !path.canonicalize().is_ok_and(|target| target.starts_with(&root))
            {
                let name = path.strip_prefix(&root)?.display();
                ensure!(
                    !path.starts_with(&used),
                    "the link {name} does not lead to a file of the source: put the file in its place"
                );
                foreign.push(path);
            }
        }
    }
    Ok(foreign.iter().try_for_each(fs::remove_file)?)
}
