//! Records which images this agent has pulled. Only those are removed: an image that somebody has built or loaded here may
//! not be in any registry.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard},
};

use skep_agent_runtime::{EngineInfo, ImageInfo};
use skep_sys::{
    Locked,
    file::{Durability, Mode, replace},
};

use super::names::canonical;

/// By engine and image id: the names under which the image was pulled.
type Record = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// Identifies an engine by its id, or else by its data directory.
pub(crate) fn key_of(engine: &EngineInfo) -> String {
    if engine.id.is_empty() {
        engine.root.display().to_string()
    } else {
        engine.id.clone()
    }
}

/// The images that this agent has pulled. Its methods block on disk I/O.
#[derive(Debug)]
pub(crate) struct Pulled {
    path: PathBuf,
    /// Read on first use.
    record: Mutex<Option<Record>>,
}

impl Pulled {
    pub(crate) fn new(data_dir: &Path) -> Self {
        Self {
            path: data_dir.join("pulled-images.json"),
            record: Mutex::default(),
        }
    }

    /// Records that an image was pulled under this name. An image that the engine had before belongs to somebody else.
    pub(crate) fn record_pull(&self, engine: &str, id: &str, name: &str, had: &BTreeSet<String>) {
        self.change(|record| {
            let images = record.entry(engine.to_owned()).or_default();
            if had.contains(id) && !images.contains_key(id) {
                return false;
            }
            images.entry(id.to_owned()).or_default().insert(canonical(name))
        });
    }

    /// Forgets images that the engine no longer has: if they return, somebody else has added them.
    pub(super) fn keep_only(&self, engine: &str, images: &[ImageInfo]) {
        let ids: BTreeSet<&str> = images.iter().map(|image| image.id.as_str()).collect();
        self.change(|record| {
            let Some(known) = record.get_mut(engine) else {
                return false;
            };
            let before = known.len();
            known.retain(|id, _| ids.contains(id.as_str()));
            known.len() != before
        });
    }

    /// The images that belong to this agent alone: pulled by it, and without further names.
    pub(super) fn ours(&self, engine: &str, images: &[ImageInfo]) -> Vec<ImageInfo> {
        let record = self.record();
        let Some(known) = record.as_ref().and_then(|record| record.get(engine)) else {
            return Vec::new();
        };
        let is_ours = |image: &&ImageInfo| {
            let mut tags = image.names.iter().filter(|name| !name.contains('@'));
            known
                .get(&image.id)
                .is_some_and(|names| tags.all(|tag| names.contains(&canonical(tag))))
        };
        images.iter().filter(is_ours).cloned().collect()
    }

    /// Writes the record if `change` has modified it.
    fn change(&self, change: impl FnOnce(&mut Record) -> bool) {
        let mut record = self.record();
        let record = record.get_or_insert_default();
        if change(record)
            && let Err(error) = write(&self.path, record)
        {
            tracing::warn!(%error, path = %self.path.display(), "cannot record a pulled image: it will be kept after a restart");
        }
    }

    fn record(&self) -> MutexGuard<'_, Option<Record>> {
        let mut record = self.record.locked();
        if record.is_none() {
            *record = Some(read(&self.path));
        }
        record
    }
}

/// An unreadable record counts as empty: no image is removed then.
fn read(path: &Path) -> Record {
    let text = match fs::read(path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Record::new(),
        Err(error) => {
            tracing::warn!(%error, path = %path.display(), "cannot read which images were pulled: they are kept");
            return Record::new();
        }
    };
    serde_json::from_slice(&text).unwrap_or_else(|error| {
        tracing::warn!(%error, path = %path.display(), "cannot read which images were pulled: they are kept");
        Record::new()
    })
}

/// Writes the record atomically.
fn write(path: &Path, record: &Record) -> io::Result<()> {
    replace(path, serde_json::to_vec(record)?, Mode::Umask, Durability::Synced)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(id: &str, names: &[&str]) -> ImageInfo {
        ImageInfo {
            id: id.to_owned(),
            names: names.iter().map(|name| (*name).to_owned()).collect(),
            ..ImageInfo::default()
        }
    }

    fn ours(pulled: &Pulled, engine: &str, images: &[ImageInfo]) -> String {
        let ids = pulled.ours(engine, images).into_iter().map(|image| image.id);
        ids.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn only_what_was_pulled_here_and_has_no_other_name_is_ours_also_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let pulled = Pulled::new(dir.path());
        let had = BTreeSet::from(["old".to_owned()]);
        for (id, name) in [
            ("new", "web"),
            ("named", "web:v2"),
            ("old", "web:v3"),
            ("moved", "web"),
        ] {
            pulled.record_pull("e1", id, name, &had);
        }
        let images = [
            image("new", &["web:latest", "web@sha256:1"]),
            image("named", &["web:v2", "mine:v2"]),
            image("old", &["web:v3"]),
            image("built", &["own:v1"]),
            image("moved", &[]),
        ];
        let again = Pulled::new(dir.path());
        for pulled in [&pulled, &again] {
            assert_eq!(ours(pulled, "e1", &images), "new moved");
            assert_eq!(ours(pulled, "e2", &images), "", "another engine's are not");
        }
        again.keep_only("e1", &images[1..]);
        assert_eq!(ours(&again, "e1", &images), "moved", "it came back by itself");
    }

    #[test]
    fn where_the_record_is_damaged_everything_stays() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("pulled-images.json"), "{").unwrap();
        let pulled = Pulled::new(dir.path());
        assert_eq!(ours(&pulled, "e1", &[image("new", &["web:v1"])]), "");
        pulled.record_pull("e1", "new", "web:v1", &BTreeSet::new());
        assert_eq!(ours(&pulled, "e1", &[image("new", &["web:v1"])]), "new");
    }
}
