//! The names of backups and of their files in a repository.

use skep_api::{ObjectKey, Time};

/// Identifies a backup in a repository, which several clusters and schedules may share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Label {
    /// The time at which it began, such as `20261230-030000.123`, so that names sort by age.
    pub name: String,
    /// The cluster's id: the host of its snapshots.
    pub cluster: String,
    /// The name of its schedule.
    pub schedule: String,
}

/// A file of a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// As `skep snapshot save` writes it.
    State,
    /// The API objects, as JSON Lines.
    Objects,
    /// A tar archive of a claim's data.
    Claim(ObjectKey),
    /// In its place: a tar archive that was read while the claim's pods ran, by this backup or an earlier one.
    Base(ObjectKey),
    /// The fingerprints of the files that the base has whole, for the claim's node.
    Listing(ObjectKey),
    /// The claim's changes since the base that the backup of this name has made.
    Changes(ObjectKey, String),
}

impl Label {
    /// The name of a backup that begins at this time.
    pub fn name_at(time: Time) -> String {
        let second = time.whole_secs().to_string().replace(['-', ':', 'Z'], "");
        format!(
            "{}.{:03}",
            second.replace('T', "-"),
            time.as_millis().rem_euclid(1000)
        )
    }

    /// True for the backups of one schedule in one cluster.
    pub fn is_of_same_series(&self, other: &Self) -> bool {
        (&self.cluster, &self.schedule) == (&other.cluster, &other.schedule)
    }

    /// restic's options for a snapshot of this backup, with further tags.
    pub(crate) fn options(&self, path: &str, tags: &str) -> [String; 3] {
        [
            format!("--stdin-filename={path}"),
            format!("--host={}", self.cluster),
            format!("--tag={tags},schedule={},backup={}", self.schedule, self.name),
        ]
    }
}

impl Part {
    /// A namespace's name has no dot.
    pub(crate) fn path(&self) -> String {
        let (key, ending) = match self {
            Self::State => return "/state.snapshot".to_owned(),
            Self::Objects => return "/objects.jsonl".to_owned(),
            Self::Claim(key) => (key, "tar"),
            Self::Base(key) => (key, "base"),
            Self::Listing(key) => (key, "listing"),
            Self::Changes(key, _) => (key, "changes"),
        };
        format!("/{}.{}.{ending}", key.namespace, key.name)
    }

    /// The claim of a file with this ending.
    pub(crate) fn claim_of(path: &str, ending: &str) -> Option<ObjectKey> {
        let (namespace, name) = path.strip_prefix('/')?.strip_suffix(ending)?.split_once('.')?;
        Some(ObjectKey::new(namespace, name))
    }
}
