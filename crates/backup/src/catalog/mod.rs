//! Which snapshots of a repository make up which backups, and which of them stay.

use std::collections::{BTreeMap, BTreeSet};

use futures::{Stream, stream};
use serde::Deserialize;
use skep_api::{BackupRetention, ObjectKey};

use crate::{Error, Label, Part, Repository, Saved};

/// The tag of all snapshots that skep makes; others are left alone.
const OWN: &str = "skep";

/// The tags of a marker.
const COMPLETE: &str = "complete";
const PARTIAL: &str = "partial";
const DAMAGED: &str = "damaged";

/// `restic repair snapshots` gives this tag to a snapshot from which it has cut the damaged pieces.
const REPAIRED: &str = "repaired";

/// The most snapshots on one command line.
const IDS_MAX: usize = 1000;

/// A backup that was made to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// Its identity.
    pub label: Label,
    /// False if a claim could not be saved, the check has failed, or a base is missing.
    pub is_complete: bool,
    /// True if its check has found the repository damaged, and no check of all data has passed since.
    pub is_damaged: bool,
    /// Counts the backups of its series, whatever the clock says. Those of earlier releases have none.
    pub number: Option<u32>,
    /// Snapshot ids by the path of their file, with the bases of earlier backups that it needs.
    files: BTreeMap<String, String>,
    /// For the claims that it has as changes, the name of the backup that has made the base.
    bases: BTreeMap<ObjectKey, String>,
}

/// What goes into the marker of a backup.
#[derive(Clone, Copy, Debug)]
pub struct Outcome<'a> {
    /// Any error makes it partial.
    pub errors: &'a [String],
    /// See [`Backup::number`].
    pub number: u32,
    /// True if the check has found the repository damaged.
    pub is_damaged: bool,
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
    pub(crate) async fn backups(&self) -> Result<Vec<Backup>, Error> {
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
        let tags = match part {
            Part::Changes(_, base) => format!("{OWN},base={base}"),
            _ => OWN.to_owned(),
        };
        self.save(&label.options(&part.path(), &tags), content).await
    }

    /// Makes a backup count. A file that a killed server has cut short would look whole to restic; such a backup never gets here.
    ///
    /// # Errors
    /// restic's.
    pub async fn commit(
        &self,
        label: &Label,
        Outcome {
            errors,
            number,
            is_damaged,
        }: Outcome<'_>,
    ) -> Result<(), Error> {
        let state = if errors.is_empty() { COMPLETE } else { PARTIAL };
        let lines = [state].into_iter().chain(errors.iter().map(String::as_str));
        let content = stream::iter([Ok(
            String::from_iter(lines.flat_map(|line| [line, "\n"])).into_bytes()
        )]);
        let number = format!("number={number}");
        let tags = Vec::from_iter(
            [OWN, state, &number]
                .into_iter()
                .chain(is_damaged.then_some(DAMAGED)),
        );
        self.save(&label.options("/result.txt", &tags.join(",")), content)
            .await
            .map(drop)
    }

    /// Checks the repository after the backup with this number. Backups read this share of the data in turns, so that all is read. If one
    /// of the `earlier` has found damage, all data is read: a new backup refers to the same damaged pieces.
    ///
    /// # Errors
    /// What is damaged.
    pub async fn verify(&self, earlier: &[Backup], number: u32, percent: u32) -> Result<(), Error> {
        if !earlier.iter().any(|backup| backup.is_damaged) {
            return self.check(share(number, percent)).await;
        }
        self.check(Some((1, 1))).await?;
        self.run(&[
            "tag",
            "--quiet",
            "--remove",
            DAMAGED,
            "--tag",
            &format!("{OWN},{DAMAGED}"),
        ])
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
        let args = Vec::from_iter(args);
        let (verdicts, snapshots) = tokio::try_join!(self.json::<Vec<Verdict>>(&args), self.snapshots())?;
        let kept = verdicts
            .into_iter()
            .flat_map(|verdict| verdict.keep.unwrap_or_default());
        // restic goes by the machine's clock, which may have been set back.
        let mut complete = backups(&snapshots);
        complete.retain(|backup| backup.is_complete && backup.label.is_of_same_series(latest));
        let last = complete
            .into_iter()
            .rev()
            .take(retention.last.unsigned_abs() as usize);
        let expired = expired(
            &snapshots,
            latest,
            kept.filter_map(|marker| marker.label())
                .chain(last.map(|backup| backup.label))
                .collect(),
        );
        let mut batches = expired.chunks(IDS_MAX).peekable();
        while let Some(ids) = batches.next() {
            let prune = batches.peek().is_none().then_some("--prune");
            self.run(&[&["forget", "--quiet"], prune.as_slice(), ids].concat())
                .await?;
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
        let whole = self.files.keys().filter_map(|path| Part::claim_of(path, ".tar"));
        whole.chain(self.bases.keys().cloned())
    }

    /// If it has the claim as changes: the name of the backup that has made their base.
    pub fn base(&self, claim: &ObjectKey) -> Option<&str> {
        self.bases.get(claim).map(String::as_str)
    }

    /// The same, if the next backup may build on it: not after a failed check, as only data that is read again can mend a repository.
    pub fn reusable_base(&self, claim: &ObjectKey) -> Option<&str> {
        let has_listing = self.files.contains_key(&Part::Listing(claim.clone()).path());
        self.base(claim).filter(|_| has_listing && !self.is_damaged)
    }

    /// Without its base, which somebody has removed with restic, a claim is not in the backup.
    fn add_changes(&mut self, claim: ObjectKey, base: &str, of_base: &[&Snapshot]) {
        let [archive, listing] = [Part::Base(claim.clone()), Part::Listing(claim.clone())].map(|part| {
            let path = part.path();
            let found = of_base
                .iter()
                .find(|one| one.paths.first() == Some(&path) && !one.has_tag(REPAIRED));
            found.map(|one| (path, one.id.clone()))
        });
        if archive.is_none() {
            self.is_complete = false;
            return;
        }
        self.files.extend(archive.into_iter().chain(listing));
        self.bases.insert(claim, base.to_owned());
    }
}

impl Snapshot {
    fn label(&self) -> Option<Label> {
        Some(Label {
            name: self.value("backup=")?.to_owned(),
            cluster: self.hostname.clone(),
            schedule: self.value("schedule=")?.to_owned(),
        })
    }

    fn value(&self, prefix: &str) -> Option<&str> {
        self.tags.iter().find_map(|tag| tag.strip_prefix(prefix))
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
    let ended = groups.iter().filter_map(|(label, group)| {
        let marker = group.iter().find(|one| one.is_marker())?;
        let whole = group.iter().filter(|one| !one.has_tag(REPAIRED));
        let files = whole.clone().filter_map(|one| Some((one.paths.first()?, *one)));
        let mut backup = Backup {
            label: label.clone(),
            is_complete: marker.has_tag(COMPLETE) && whole.count() == group.len(),
            number: marker.value("number=").and_then(|number| number.parse().ok()),
            is_damaged: marker.has_tag(DAMAGED),
            files: files
                .clone()
                .map(|(path, one)| (path.clone(), one.id.clone()))
                .collect(),
            bases: BTreeMap::new(),
        };
        for (claim, base) in
            files.filter_map(|(path, one)| Part::claim_of(path, ".changes").zip(one.value("base=")))
        {
            let maker = Label {
                name: base.to_owned(),
                ..label.clone()
            };
            backup.add_changes(claim, base, groups.get(&maker).map_or(&[], Vec::as_slice));
        }
        Some(backup)
    });
    in_order_of_numbers(ended.collect())
}

/// Reorders the numbered backups of each series among themselves; the others keep their places.
fn in_order_of_numbers(mut backups: Vec<Backup>) -> Vec<Backup> {
    let series = |backup: &Backup| (backup.label.cluster.clone(), backup.label.schedule.clone());
    let mut places = Vec::from_iter((0..backups.len()).filter(|place| backups[*place].number.is_some()));
    places.sort_by_cached_key(|place| series(&backups[*place]));
    let mut numbered = Vec::from_iter(places.iter().map(|place| backups[*place].clone()));
    numbered.sort_by_cached_key(|backup| (series(backup), backup.number));
    for (place, backup) in places.into_iter().zip(numbered) {
        backups[place] = backup;
    }
    backups
}

/// The share of the data that a backup reads, as `N` of `M`: at least this percentage.
fn share(number: u32, percent: u32) -> Option<(u32, u32)> {
    let count = 100_u32.checked_div(percent)?.max(1);
    Some((number % count + 1, count))
}

/// The ids of the snapshots to remove, markers first. Partial backups never displace complete ones: of those since the last complete one,
/// the latest few stay. A base stays as long as any backup needs it.
fn expired<'a>(snapshots: &'a [Snapshot], latest: &Label, mut kept: BTreeSet<Label>) -> Vec<&'a str> {
    const PARTIAL_KEPT: usize = 3;
    let mut own = backups(snapshots);
    own.retain(|backup| backup.label.is_of_same_series(latest));
    let partial = own.iter().rev().take_while(|backup| !backup.is_complete);
    kept.extend(partial.take(PARTIAL_KEPT).map(|backup| backup.label.clone()));
    kept.insert(latest.clone());
    own.retain(|backup| kept.contains(&backup.label));
    let needed = BTreeSet::from_iter(own.iter().flat_map(|backup| backup.files.values()));
    let is_expired = |one: &&Snapshot| {
        let is_unwanted = |label: Label| label.is_of_same_series(latest) && !kept.contains(&label);
        one.label().is_some_and(is_unwanted) && !needed.contains(&one.id)
    };
    let mut expired = Vec::from_iter(snapshots.iter().filter(is_expired));
    expired.sort_by_key(|snapshot| !snapshot.is_marker());
    expired.into_iter().map(|snapshot| snapshot.id.as_str()).collect()
}

#[cfg(test)]
mod tests;
