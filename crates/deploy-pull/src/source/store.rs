//! [`Store`]: the trees, charts and files that were fetched for one revision.
//!
//! An entry is checked against its digest before it is reused. After a power cut or a cleaning of the directory, a missing or empty
//! file would pass for dropped objects.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use skep_api::Time;
use skep_image_registry::{Digest, Hasher, digest_of};

use super::tree::{self, Gaps};

/// In the directory of the process while an entry may not have reached the disk.
const UNSYNCED: &str = "unsynced";

pub(crate) struct Store {
    home: PathBuf,
    directory: PathBuf,
    /// The request for a sync; an entry from before it is fetched again if that is possible.
    sync: String,
    checked: RefCell<BTreeMap<String, Entry>>,
}

/// A directory or a file, which nobody may change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub path: PathBuf,
    pub facts: Facts,
    digest: Digest,
    sync: String,
}

/// The findings of a download. Snapshots hold them, so fields are only added.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Facts {
    pub revision: String,
    pub signed_at: Option<Time>,
    pub gaps: Gaps,
}

impl Store {
    /// Deletes the entries of any other revision.
    pub(crate) fn open(home: &Path, revision: &str, sync: &str) -> anyhow::Result<Self> {
        let parent = home.join("fetched");
        let directory = parent.join(digest_of(revision.as_bytes()).hex());
        if !directory.exists() {
            super::renew(&parent)?;
            fs::create_dir(&directory)?;
        }
        Ok(Self {
            home: home.to_owned(),
            directory,
            sync: sync.to_owned(),
            checked: RefCell::default(),
        })
    }

    /// `download` creates the path that it is given.
    pub(super) async fn get(
        &self,
        key: &str,
        download: impl AsyncFnOnce(&Path) -> anyhow::Result<Facts>,
    ) -> anyhow::Result<Entry> {
        if let Some(entry) = self.checked.borrow().get(key) {
            return Ok(entry.clone());
        }
        let path = self.directory.join(digest_of(key.as_bytes()).hex());
        let entry = match intact(&path) {
            Some(entry) if entry.sync == self.sync => entry,
            earlier => {
                let draft = self.directory.join("draft");
                super::renew(&draft)?;
                let content = draft.join("content");
                match download(&content).await {
                    Ok(facts) => self.insert(&content, &path, facts)?,
                    Err(error) => earlier.ok_or(error)?,
                }
            }
        };
        self.checked.borrow_mut().insert(key.to_owned(), entry.clone());
        Ok(entry)
    }

    fn insert(&self, content: &Path, directory: &Path, facts: Facts) -> anyhow::Result<Entry> {
        let entry = Entry {
            path: directory.join("content"),
            facts,
            digest: digest(content)?,
            sync: self.sync.clone(),
        };
        fs::write(self.home.join(UNSYNCED), "")?;
        super::renew(directory)?;
        skep_sys::file::rename(content, &entry.path, skep_sys::file::Durability::Cached)?;
        fs::write(directory.join("entry.json"), serde_json::to_vec(&entry)?)?;
        Ok(entry)
    }
}

/// Writes new entries to the disk. Only a revision that has to wait is worth that.
pub(crate) fn persist(home: &Path) -> anyhow::Result<()> {
    if let Ok(mark) = File::open(home.join(UNSYNCED)) {
        nix::unistd::syncfs(&mark)?;
        fs::remove_file(home.join(UNSYNCED))?;
    }
    Ok(())
}

/// Writes a tree as a tar file that depends only on names, contents, and the right to execute.
pub(super) fn archive(root: &Path, output: impl Write) -> io::Result<()> {
    let mut archive = tar::Builder::new(output);
    archive.mode(tar::HeaderMode::Deterministic);
    archive.follow_symlinks(false);
    archive.sparse(false);
    for (name, _) in tree::entries(root)? {
        archive.append_path_with_name(root.join(&name), name)?;
    }
    archive.finish()
}

fn intact(directory: &Path) -> Option<Entry> {
    let entry: Entry = serde_json::from_slice(&fs::read(directory.join("entry.json")).ok()?).ok()?;
    (digest(&entry.path).ok()? == entry.digest).then_some(entry)
}

fn digest(path: &Path) -> io::Result<Digest> {
    if !path.is_dir() {
        return Ok(Hasher::of_file(File::open(path)?)?.finish());
    }
    let mut hasher = Hasher::default();
    archive(path, &mut hasher)?;
    Ok(hasher.finish())
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    /// `offered` is `None` without a link.
    fn fetch(home: &Path, revision: &str, sync: &str, offered: Option<&str>) -> Option<PathBuf> {
        let download = async |path: &Path| {
            fs::create_dir(path)?;
            fs::write(path.join("a"), offered.ok_or_else(|| anyhow::anyhow!("away"))?)?;
            Ok(Facts::default())
        };
        let store = Store::open(home, revision, sync).unwrap();
        let entry = store.get("key", download).now_or_never().unwrap();
        Some(entry.ok()?.path.join("a"))
    }

    #[test]
    fn an_entry_is_reused_while_it_is_intact_and_of_the_same_revision() {
        let home = tempfile::tempdir().unwrap();
        let home = home.path();
        let text = |path: Option<PathBuf>| fs::read_to_string(path.unwrap()).unwrap();
        assert_eq!(text(fetch(home, "1", "", Some("one"))), "one");
        assert_eq!(text(fetch(home, "1", "", Some("two"))), "one");
        assert_eq!(text(fetch(home, "1", "sync", None)), "one");
        assert_eq!(text(fetch(home, "1", "sync", Some("two"))), "two");
        assert_eq!(fetch(home, "2", "", None), None);
        fs::write(fetch(home, "2", "", Some("three")).unwrap(), "").unwrap();
        assert_eq!(fetch(home, "2", "", None), None);
    }
}
