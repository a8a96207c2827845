//! Remembers which image of the engine this node has run for each pin of a stack: one small file for each.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::SystemTime,
};

use skep_agent_runtime::{ImageInfo, blocking::blocking};
use skep_api::stack::ImagePin;
use skep_image_registry::digest_of;
use skep_sys::file::{Durability, Mode, replace};

const DIRECTORY: &str = "pinned-images";

/// The most records that outlast their image. Such a record keeps a pod from running another image of its tag.
const ORPHANS_MAX: usize = 256;

/// The record for one pin in one namespace.
pub(crate) struct PinRecord(PathBuf);

impl PinRecord {
    pub(crate) fn new(data_dir: &Path, namespace: &str, pin: &ImagePin) -> Self {
        let key = [namespace, &pin.image, &pin.id, &pin.digest].join("\n");
        Self(data_dir.join(DIRECTORY).join(digest_of(key.as_bytes()).hex()))
    }

    /// The image's id; `None` if the node has not run the pin. Marks the record as used.
    pub(crate) async fn read(&self) -> Option<String> {
        let path = self.0.clone();
        let id = blocking(move || {
            let file = File::open(path)?;
            // A read-only disk still has the answer.
            file.set_modified(SystemTime::now()).ok();
            io::read_to_string(file)
        });
        id.await.ok()
    }

    /// A full disk keeps no container from starting.
    pub(crate) async fn write(self, id: String) {
        let written = blocking(move || {
            self.0.parent().map(fs::create_dir_all).transpose()?;
            replace(&self.0, id.into_bytes(), Mode::Umask, Durability::Synced)
        });
        if let Err(error) = written.await {
            tracing::warn!(%error, "cannot record the image of a pin");
        }
    }
}

/// Removes the least recently used records whose image the engine no longer has. Blocks.
pub(crate) fn prune(data_dir: &Path, images: &[ImageInfo]) {
    let entries = fs::read_dir(data_dir.join(DIRECTORY))
        .into_iter()
        .flatten()
        .flatten();
    let mut orphans = Vec::from_iter(entries.filter_map(|entry| {
        let id = fs::read_to_string(entry.path()).ok()?;
        let used = entry.metadata().ok()?.modified().ok()?;
        images
            .iter()
            .all(|image| image.id != id)
            .then(|| (used, entry.path()))
    }));
    orphans.sort();
    for (_, path) in orphans.iter().rev().skip(ORPHANS_MAX) {
        if let Err(error) = fs::remove_file(path) {
            tracing::warn!(%error, "cannot remove the record of a pin");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn the_oldest_records_go_unless_they_are_read_or_have_their_image() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join(DIRECTORY)).unwrap();
        let record = |number: u64| PinRecord::new(dir.path(), &number.to_string(), &ImagePin::default());
        let numbers = (0..).take(ORPHANS_MAX + 3);
        for number in numbers.clone() {
            let path = record(number).0;
            fs::write(&path, number.to_string()).unwrap();
            let written = SystemTime::UNIX_EPOCH + Duration::from_secs(number);
            File::open(path).unwrap().set_modified(written).unwrap();
        }
        assert_eq!(record(1).read().await.as_deref(), Some("1"));
        let image = ImageInfo {
            id: "0".to_owned(),
            ..ImageInfo::default()
        };
        prune(dir.path(), &[image]);
        assert_eq!(
            Vec::from_iter(numbers.filter(|number| !record(*number).0.exists())),
            [2, 3]
        );
    }
}
