//! Which pods have a volume: a record in `pods/{uid}/persistent/{name}`, which lasts until the pod's containers are gone, whatever
//! becomes of its object. All calls block.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use skep_agent_node::volumes::{Volumes, walk::there};
use skep_sys::file::{Draft, Durability, Mode};

use super::{Result, csi::Publication, error::At};

/// A pod's use of a persistent volume.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Use {
    pub(super) volume_id: String,
    pub(super) pod_name: String,
    pub(super) pod_uid: String,
    pub(super) is_docker: bool,
    pub(super) read_only: bool,
    pub(super) copy_from_image: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) csi: Option<Publication>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) io_limits: Option<skep_api::IoLimits>,
}

impl Use {
    /// The record for the pod's volume of this name.
    pub(super) fn read(data_dir: &Path, pod_uid: &str, name: &str) -> Result<Option<Self>> {
        read(&directory(data_dir, pod_uid).join(name))
    }

    pub(super) fn write(&self, data_dir: &Path, name: &str) -> Result<()> {
        let directory = directory(data_dir, &self.pod_uid);
        fs::create_dir_all(&directory).at("create", &directory)?;
        // The draft is outside the directory, whose entries are all read as records.
        let draft = directory.with_extension("new");
        let path = directory.join(name);
        let record = serde_json::to_vec(self).expect("texts and flags");
        let mut file = Draft::at(draft.clone(), Mode::Umask).at("write", &draft)?;
        file.write_all(&record).at("write", &draft)?;
        // A driver's state may outlive a power cut.
        let durability = if self.csi.is_some() {
            Durability::Synced
        } else {
            Durability::Cached
        };
        file.commit(&path, durability).at("write", &path)
    }

    pub(super) fn remove(data_dir: &Path, pod_uid: &str, name: &str) -> Result<()> {
        let path = directory(data_dir, pod_uid).join(name);
        there(fs::remove_file(&path)).at("remove", &path).map(drop)
    }
}

/// The uses of the volume with this id.
pub(super) fn of(data_dir: &Path, id: &str) -> Result<Vec<Use>> {
    among(data_dir, id, |_| true)
}

/// As [`of`], but reads only the records of the pods whose uid is wanted.
pub(super) fn among(data_dir: &Path, id: &str, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<Use>> {
    let uses = of_pods(data_dir, is_wanted)?.into_iter().map(|(_, found)| found);
    Ok(uses.filter(|found| found.volume_id == id).collect())
}

/// All uses, each with the name of the volume in its pod.
pub(super) fn all(data_dir: &Path) -> Result<Vec<(String, Use)>> {
    of_pods(data_dir, |_| true)
}

fn of_pods(data_dir: &Path, is_wanted: impl Fn(&str) -> bool) -> Result<Vec<(String, Use)>> {
    let mut uses = Vec::new();
    for uid in Volumes::new(data_dir).known()? {
        let directory = directory(data_dir, &uid);
        if !is_wanted(&uid) || !data_dir.join("pods").join(&uid).is_dir() {
            continue;
        }
        for entry in there(fs::read_dir(&directory))
            .at("list", &directory)?
            .into_iter()
            .flatten()
        {
            let entry = entry.at("list", &directory)?;
            let name = entry.file_name().to_string_lossy().into_owned();
            uses.extend(read(&entry.path())?.map(|found| (name, found)));
        }
    }
    Ok(uses)
}

/// A record that a power cut has emptied counts as none: the mount has gone with the power.
fn read(path: &Path) -> Result<Option<Use>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        bytes => Ok(serde_json::from_slice(&bytes.at("read", path)?).ok()),
    }
}

fn directory(data_dir: &Path, pod_uid: &str) -> PathBuf {
    data_dir.join("pods").join(pod_uid).join("persistent")
}
