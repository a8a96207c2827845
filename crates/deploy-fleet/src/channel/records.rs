//! [`Records`]: a channel's files in memory. Each report needs the records of all sites, and few of them have changed.

use std::{collections::BTreeMap, fs, io::ErrorKind, os::unix::fs::MetadataExt, path::Path};

use super::{PLAN, read};
use crate::gate::{Plan, Sites};

/// A file is only ever replaced, so its inode, time and length tell whether it has changed.
type Stamp = (u64, i64, i64, u64);

#[derive(Debug, Default)]
pub(super) struct Records {
    pub plan: Plan,
    pub sites: Sites,
    stamps: BTreeMap<String, Stamp>,
}

impl Records {
    pub(super) fn refresh(&mut self, directory: &Path) -> anyhow::Result<()> {
        self.plan = read(&directory.join(PLAN))?;
        let mut stamps = BTreeMap::new();
        for entry in fs::read_dir(directory.join("sites"))? {
            let entry = entry?;
            let file = entry.file_name();
            let Some(name) = file.to_str().and_then(|name| name.strip_suffix(".json")) else {
                continue;
            };
            let stamp = match entry.metadata() {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                found => found.map(|found| (found.ino(), found.ctime(), found.ctime_nsec(), found.len()))?,
            };
            if self.stamps.get(name) != Some(&stamp) {
                self.sites.insert(name.to_owned(), read(&entry.path())?);
            }
            stamps.insert(name.to_owned(), stamp);
        }
        self.sites.retain(|name, _| stamps.contains_key(name));
        self.stamps = stamps;
        Ok(())
    }
}
