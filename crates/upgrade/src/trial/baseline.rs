//! [`Baseline`]: the features that worked before an upgrade.
//!
//! It has a file of its own, as the launcher of an earlier release drops the fields of the record that it does not know.

use std::{collections::BTreeSet, fs, io, path::Path};

use serde::{Deserialize, Serialize};
use skep_sys::file::{self, Durability, Mode};

use super::Feature;

const FILE: &str = "worked.json";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Baseline {
    /// The previous program has probed all features before it ended, and these worked.
    Probed(BTreeSet<Feature>),
    /// The previous program had no probes. The statuses that it has left show that these worked; others may have too.
    Inferred(BTreeSet<Feature>),
}

/// Read by later programs: fields may be added, never changed.
#[derive(Serialize, Deserialize)]
struct Stored {
    /// The uid of the upgrade.
    upgrade: String,
    worked: Vec<String>,
}

impl Baseline {
    /// `None` if the previous program has saved none for the upgrade with this uid.
    pub(crate) fn load(directory: &Path, uid: &str) -> Option<Self> {
        let stored: Stored = serde_json::from_slice(&fs::read(directory.join(FILE)).ok()?).ok()?;
        let worked = Feature::ALL
            .into_iter()
            .filter(|feature| stored.worked.iter().any(|name| name == feature.name()));
        (stored.upgrade == uid).then(|| Self::Probed(worked.collect()))
    }

    pub(crate) fn save(directory: &Path, uid: &str, worked: &[Feature]) -> io::Result<()> {
        let stored = Stored {
            upgrade: uid.to_owned(),
            worked: worked.iter().map(|feature| feature.name().to_owned()).collect(),
        };
        let bytes = serde_json::to_vec_pretty(&stored)?;
        file::replace(&directory.join(FILE), bytes, Mode::PRIVATE, Durability::Synced)
    }

    pub(crate) fn has_worked(&self, feature: Feature) -> bool {
        let (Self::Probed(worked) | Self::Inferred(worked)) = self;
        worked.contains(&feature)
    }

    pub(crate) fn may_have_worked(&self, feature: Feature) -> bool {
        self.has_worked(feature) || matches!(self, Self::Inferred(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_baseline_is_valid_for_its_own_upgrade_only() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        assert_eq!(Baseline::load(directory, "first"), None);
        Baseline::save(directory, "first", &[Feature::Dns]).unwrap();
        assert_eq!(
            Baseline::load(directory, "first"),
            Some(Baseline::Probed([Feature::Dns].into()))
        );
        assert_eq!(Baseline::load(directory, "second"), None);
    }

    #[test]
    fn stored_names_stay_and_those_of_other_releases_are_ignored() {
        let directory = tempfile::tempdir().unwrap();
        let stored = r#"{"upgrade": "u", "later": 1,
            "worked": ["pulls", "backups", "dashboard operations", "DNS", "the Ingress proxy", "exec", "later"]}"#;
        fs::write(directory.path().join(FILE), stored).unwrap();
        assert_eq!(
            Baseline::load(directory.path(), "u"),
            Some(Baseline::Probed(Feature::ALL.into()))
        );
    }
}
