//! Records beside each volume's data whose it is, and finds directories that no object accounts for.

use std::{fs, path::Path, sync::Arc};

use serde::{Deserialize, Serialize};
use skep_agent_node::volumes::walk;
use skep_agent_runtime::blocking::blocking;
use skep_api::PersistentVolume;
use skep_sys::file::{Durability, Mode, replace};

use super::{DIRECTORY, Result, Storage, backup::backup_lock, directory, error::At, id};

const LABEL: &str = "volume.json";

/// The most directories that get an event.
const EVENTS_MAX: usize = 20;

/// The content of a volume's `volume.json`, for the time when the cluster's state is gone.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Label {
    volume: String,
    /// Kind, namespace and name of its claim or snapshot.
    kind: String,
    namespace: String,
    name: String,
    size: String,
}

impl Label {
    /// `None` for a volume without a claim, whose directory keeps the label of the last one.
    pub(super) fn of(volume: &PersistentVolume) -> Option<Self> {
        let (kind, key) = volume.holder()?;
        Some(Self {
            volume: volume.metadata.name.clone(),
            kind: kind.as_str().to_owned(),
            namespace: key.namespace,
            name: key.name,
            size: volume.size().to_string(),
        })
    }

    /// Writes it into a volume's directory, unless it is there; blocks.
    pub(super) fn write(&self, location: &Path) -> Result<()> {
        let text = serde_json::to_string_pretty(self).expect("texts") + "\n";
        let path = location.join(LABEL);
        if fs::read_to_string(&path).is_ok_and(|found| found == text) {
            return Ok(());
        }
        replace(&path, text, Mode::Umask, Durability::Cached).at("write", &path)
    }

    fn read(location: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(location.join(LABEL)).ok()?).ok()
    }
}

/// Records an event for each local directory whose volume the server has not sent. Nothing is erased.
pub async fn report_strays(storage: &Storage) {
    let root = storage.data_dir.join(DIRECTORY);
    let known = storage.objects.volumes();
    let messages = blocking(move || {
        let is_stray =
            |name: &String| !name.starts_with('.') && known.iter().all(|volume| id(volume) != name);
        let strays = names(&root).into_iter().filter(is_stray).take(EVENTS_MAX);
        strays.map(|name| describe(&root.join(name))).collect::<Vec<_>>()
    });
    for message in messages.await {
        storage.events.node(true, "UnknownVolume", message);
    }
}

fn describe(location: &Path) -> String {
    let owner =
        Label::read(location).map(|label| format!(" of {} {}/{}", label.kind, label.namespace, label.name));
    format!(
        "{} has data{}, but no volume of this node refers to it: attach it to a new claim, or remove it",
        location.display(),
        owner.unwrap_or_default()
    )
}

/// Removes the copies of backups that the end of an agent has interrupted, in the directory of local volumes.
pub(super) async fn remove_backups(storage: &Arc<Storage>) {
    let root = storage.data_dir.join(DIRECTORY);
    let listed = root.clone();
    for name in blocking(move || names(&listed)).await {
        if let Some(id) = name
            .strip_prefix('.')
            .and_then(|name| name.strip_suffix(".backup"))
        {
            remove_backup(storage, id, &root.join(id)).await;
        }
    }
}

/// The same for the volume at this place, unless a backup of it is under way.
pub(super) async fn remove_backup(storage: &Storage, id: &str, location: &Path) {
    let copy = directory::sibling(location, "backup");
    let lock = storage.lock_of(&backup_lock(id));
    blocking(move || {
        if copy.exists()
            && let Ok(_alone) = lock.try_write()
            && let Err(error) = walk::remove(&copy)
        {
            tracing::warn!(path = %copy.display(), %error, "cannot remove the copy of an interrupted backup");
        }
    })
    .await;
}

/// The names of the directories in a directory, sorted.
fn names(root: &Path) -> Vec<String> {
    let entries = fs::read_dir(root).into_iter().flatten().flatten();
    let directories = entries.filter(|entry| entry.path().is_dir() && entry.file_name() != "lost+found");
    let mut names: Vec<String> = directories
        .filter_map(|entry| entry.file_name().into_string().ok())
        .collect();
    names.sort();
    names
}
