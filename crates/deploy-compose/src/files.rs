//! Access to the files that a Compose file names, and arithmetic on their paths.

use std::collections::{BTreeMap, BTreeSet};

/// The size of the largest file.
pub const FILE_BYTES_MAX: usize = 1 << 20;

/// The files of a project.
pub trait Files {
    /// Reads a path, absolute or relative to the project's directory; `None` if it does not exist. Content beyond
    /// [`FILE_BYTES_MAX`] and one more byte may be left out.
    ///
    /// # Errors
    /// Why it cannot be read, for people.
    fn read(&self, path: &str) -> Result<Option<Entry>, String>;
}

/// A file or a directory.
#[derive(Clone, Debug)]
pub enum Entry {
    /// A file.
    File {
        /// Its bytes.
        content: Vec<u8>,
        /// Its permission bits.
        mode: u32,
        /// The number of its owner.
        owner: u32,
    },
    /// A directory, with the names in it.
    Directory(BTreeSet<String>),
}

/// Files in memory, by paths such as `./.env`.
impl Files for BTreeMap<String, Vec<u8>> {
    fn read(&self, path: &str) -> Result<Option<Entry>, String> {
        if let Some(content) = self.get(path).cloned() {
            let mode = if content.starts_with(b"#!") { 0o755 } else { 0o644 };
            return Ok(Some(Entry::File {
                content,
                mode,
                owner: 0,
            }));
        }
        let below = self
            .keys()
            .filter_map(|key| key.strip_prefix(path)?.strip_prefix('/')?.split('/').next());
        let names: BTreeSet<String> = below.map(str::to_owned).collect();
        Ok((!names.is_empty()).then_some(Entry::Directory(names)))
    }
}

/// The content of a file that has to exist.
pub(crate) fn content(files: &dyn Files, path: &str) -> Result<Vec<u8>, String> {
    match files.read(path) {
        Ok(Some(Entry::File { content, .. })) if content.len() <= FILE_BYTES_MAX => Ok(content),
        Ok(Some(Entry::File { .. })) => Err(format!("{path} is larger than the limit of 1 MiB")),
        Ok(Some(Entry::Directory(_))) => Err(format!("{path} is a directory: name a file")),
        Ok(None) => Err(format!("{path} does not exist: create it, or correct the path")),
        Err(why) => Err(format!("cannot read {path}: {why}")),
    }
}

/// A path as seen from `directory`, in normal form: it begins with `/` or `.`. Backslashes of relative paths are separators.
pub(crate) fn join(directory: &str, path: &str) -> String {
    let whole = if path.starts_with('/') {
        path.to_owned()
    } else {
        format!("{directory}/{}", path.replace('\\', "/"))
    };
    let mut parts = Vec::new();
    for part in whole.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    match parts.first() {
        _ if whole.starts_with('/') => format!("/{}", parts.join("/")),
        None => ".".to_owned(),
        Some(&"..") => parts.join("/"),
        Some(_) => format!("./{}", parts.join("/")),
    }
}

/// The directory of a file.
pub(crate) fn parent(path: &str) -> String {
    join(path, "..")
}

/// A path in normal form and the directories above it, as far as it names them: `./a/b`, `./a` and `.`.
pub(crate) fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| {
        let (above, last) = path.rsplit_once('/')?;
        (last != ".." && !above.is_empty()).then_some(above)
    })
}
