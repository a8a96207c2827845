//! Which snapshots of a repository make up which backups, and which of them stay.

use std::collections::{BTreeMap, BTreeSet};

use futures::{Stream, stream};
use serde::Deserialize;
use skep_api::{BackupRetention, ObjectKey};

use crate::{Error, Repository, Saved};

/// The tag of all snapshots that skep makes; others are left alone.
const OWN: &str = "skep";

/// The tags of a marker.
const COMPLETE: &str = "complete";
const PARTIAL: &str = "partial";

/// The most snapshots on one command line.
const IDS_MAX: usize = 1000;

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
}

/// A backup that was made to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// Its identity.
    pub label: Label,
    /// False if a claim could not be saved, or the check has failed.
    pub is_complete: bool,
    /// Snapshot ids by the path of their file.
    files: BTreeMap<String, String>,
}

/// An entry of `restic snapshots --json`.
#[derive(Debug, Deserialize)]
struct Snapshot {
    id: String,
    #[serde(default)]
    hostname: String,
    paths: Vec<String>,
    #[serde(default)]
    tags: Vec<String>,
}

/// An entry of `restic forget --json`.
#[derive(Debug, Deserialize)]
struct Verdict {
    keep: Option<Vec<Snapshot>>,
}

impl Repository {
    /// The backups, oldest first.
    ///
    /// # Errors
    /// restic's.
    pub async fn backups(&self) -> Result<Vec<Backup>, Error> {
        Ok(backups(&self.snapshots().await?))
    }

    /// Adds a file to a backup.
    ///
    /// # Errors
    /// restic's, or that of `content`; nothing is added then.
    pub async fn add(
        &self,
        label: &Label,
        part: &Part,
        content: impl Stream<Item = Result<Vec<u8>, String>>,
    ) -> Result<Saved, Error> {
        self.save(&label.options(&part.path(), OWN), content).await
    }

    /// Makes a backup count. A file that a killed server has cut short would look whole to restic; such a backup never gets here.
    ///
    /// # Errors
    /// restic's.
    pub async fn commit(&self, label: &Label, errors: &[String]) -> Result<(), Error> {
        let state = if errors.is_empty() { COMPLETE } else { PARTIAL };
        let lines = [state].into_iter().chain(errors.iter().map(String::as_str));
        let content = stream::iter([Ok(
            String::from_iter(lines.flat_map(|line| [line, "\n"])).into_bytes()
        )]);
        self.save(&label.options("/result.txt", &format!("{OWN},{state}")), content)
            .await
            .map(drop)
    }

    /// The content of a file of a backup; `None` if it has no such file.
    ///
    /// # Errors
    /// restic's, here or in the stream.
    pub fn read(
        &self,
        backup: &Backup,
        part: &Part,
    ) -> Result<Option<impl Stream<Item = Result<Vec<u8>, Error>> + use<>>, Error> {
        let path = part.path();
        backup
            .files
            .get(&path)
            .map(|snapshot| self.load(snapshot, &path))
            .transpose()
    }

    /// Removes the backups of the schedule and cluster of `latest` that are no longer wanted, and the remains of interrupted ones.
    ///
    /// # Errors
    /// restic's.
    pub async fn expire(&self, latest: &Label, retention: &BackupRetention) -> Result<(), Error> {
        let rules = retention
            .rules()
            .map(|(rule, count)| format!("--keep-{rule}={count}"));
        let (host, tags) = (
            format!("--host={}", latest.cluster),
            format!("--tag={OWN},{COMPLETE},schedule={}", latest.schedule),
        );
        let args = ["forget", "--dry-run", &host, &tags]
            .into_iter()
            .chain(rules.iter().map(String::as_str));
        let verdicts: Vec<Verdict> = self.json(&Vec::from_iter(args)).await?;
        let kept = verdicts
            .into_iter()
            .flat_map(|verdict| verdict.keep.unwrap_or_default());
        let snapshots = self.snapshots().await?;
        let expired = expired(
            &snapshots,
            latest,
            kept.filter_map(|marker| marker.label()).collect(),
        );
        for ids in expired.chunks(IDS_MAX) {
            self.run(&[&["forget", "--quiet"], ids].concat()).await?;
        }
        if !expired.is_empty() {
            self.run(&["prune", "--quiet"]).await?;
        }
        Ok(())
    }

    async fn snapshots(&self) -> Result<Vec<Snapshot>, Error> {
        self.json(&["snapshots", "--no-lock", "--tag", OWN]).await
    }
}

impl Backup {
    /// The claims whose data it has.
    pub fn claims(&self) -> impl Iterator<Item = ObjectKey> {
        let names = self
            .files
            .keys()
            .filter_map(|path| path.strip_prefix('/')?.strip_suffix(".tar")?.split_once('.'));
        names.map(|(namespace, name)| ObjectKey::new(namespace, name))
    }
}

impl Label {
    fn options(&self, path: &str, tags: &str) -> [String; 3] {
        [
            format!("--stdin-filename={path}"),
            format!("--host={}", self.cluster),
            format!("--tag={tags},schedule={},backup={}", self.schedule, self.name),
        ]
    }
}

impl Part {
    /// A namespace's name has no dot.
    fn path(&self) -> String {
        match self {
            Self::State => "/state.snapshot".to_owned(),
            Self::Objects => "/objects.jsonl".to_owned(),
            Self::Claim(key) => format!("/{}.{}.tar", key.namespace, key.name),
        }
    }
}

impl Snapshot {
    fn label(&self) -> Option<Label> {
        let value = |prefix: &str| {
            self.tags
                .iter()
                .find_map(|tag| tag.strip_prefix(prefix))
                .map(str::to_owned)
        };
        Some(Label {
            name: value("backup=")?,
            cluster: self.hostname.clone(),
            schedule: value("schedule=")?,
        })
    }

    fn has_tag(&self, tag: &str) -> bool {
        self.tags.iter().any(|own| own == tag)
    }

    fn is_marker(&self) -> bool {
        self.has_tag(COMPLETE) || self.has_tag(PARTIAL)
    }
}

fn backups(snapshots: &[Snapshot]) -> Vec<Backup> {
    let mut groups: BTreeMap<Label, Vec<&Snapshot>> = BTreeMap::new();
    for (label, snapshot) in snapshots
        .iter()
        .filter_map(|snapshot| Some((snapshot.label()?, snapshot)))
    {
        groups.entry(label).or_default().push(snapshot);
    }
    let ended = groups.into_iter().filter_map(|(label, group)| {
        let files = group
            .iter()
            .filter_map(|one| Some((one.paths.first()?.clone(), one.id.clone())));
        Some(Backup {
            label,
            is_complete: group.iter().find(|one| one.is_marker())?.has_tag(COMPLETE),
            files: files.collect(),
        })
    });
    ended.collect()
}

/// The ids of the snapshots to remove, markers first. Partial backups never displace complete ones: of those since the last complete one,
/// the latest few stay.
fn expired<'a>(snapshots: &'a [Snapshot], latest: &Label, mut kept: BTreeSet<Label>) -> Vec<&'a str> {
    const PARTIAL_KEPT: usize = 3;
    let is_own = |label: &Label| (&label.cluster, &label.schedule) == (&latest.cluster, &latest.schedule);
    let own = backups(snapshots)
        .into_iter()
        .rev()
        .filter(|backup| is_own(&backup.label));
    kept.extend(
        own.take_while(|backup| !backup.is_complete)
            .take(PARTIAL_KEPT)
            .map(|backup| backup.label),
    );
    kept.insert(latest.clone());
    let is_expired = |one: &&Snapshot| {
        one.label()
            .is_some_and(|label| is_own(&label) && !kept.contains(&label))
    };
    let mut expired = Vec::from_iter(snapshots.iter().filter(is_expired));
    expired.sort_by_key(|snapshot| !snapshot.is_marker());
    expired.into_iter().map(|snapshot| snapshot.id.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file and, unless `state` is empty, a marker.
    fn backup(host: &str, name: &str, state: &str) -> Vec<Snapshot> {
        let snapshot = |id: String, state: &str| Snapshot {
            id,
            hostname: host.to_owned(),
            paths: vec!["/shop.db.v1.tar".to_owned()],
            tags: vec![
                "schedule=nightly".to_owned(),
                format!("backup={name}"),
                state.to_owned(),
            ],
        };
        let marker = (!state.is_empty()).then(|| snapshot(format!("{name}!"), state));
        [snapshot(name.to_owned(), "")]
            .into_iter()
            .chain(marker)
            .collect()
    }

    #[test]
    fn only_the_unwanted_backups_of_this_cluster_expire() {
        let states = [
            COMPLETE, PARTIAL, COMPLETE, "", PARTIAL, PARTIAL, PARTIAL, PARTIAL,
        ];
        let own = states
            .iter()
            .zip(1..)
            .flat_map(|(state, name)| backup("here", &name.to_string(), state));
        let all = Vec::from_iter(own.chain(backup("there", "0", "")));
        let found = backups(&all);
        assert_eq!(
            Vec::from_iter(found.iter().map(|one| one.label.name.as_str())),
            ["1", "2", "3", "5", "6", "7", "8"]
        );
        assert_eq!(
            Vec::from_iter(found[0].claims()),
            [ObjectKey::new("shop", "db.v1")]
        );
        let expired = expired(&all, &found[6].label, [found[2].label.clone()].into());
        assert_eq!(expired, ["1!", "2!", "5!", "1", "2", "4", "5"]);
    }
}
