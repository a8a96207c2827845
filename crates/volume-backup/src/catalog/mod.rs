//! Which snapshots of a repository make up which backups.

mod namespaces;
mod retention;
mod series;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::{Stream, stream};
use serde::Deserialize;

pub use self::{
    retention::DROPPED_KEPT_DAYS,
    series::{SeriesWriter, series_age},
};
use crate::{Error, Label, Part, Repository, Saved, Source};

/// The tag of all snapshots that skep makes; others are left alone.
const OWN: &str = "skep";

/// The tags of a marker.
const COMPLETE: &str = "complete";
const PARTIAL: &str = "partial";
const DAMAGED: &str = "damaged";

/// The tag of a partial backup that is complete for all namespaces but those in its tags [`LACKS`].
const SCOPED: &str = "scoped";
const LACKS: &str = "lacks=";

/// With more failed namespaces, a backup counts as complete for none: the tags are one argument of restic.
const LACKING_MAX: usize = 1000;

/// The tags of a source's file, if its node has reported whether it has files.
const FILES: &str = "content=files";
const EMPTY: &str = "content=empty";

/// `restic repair snapshots` gives this tag to a snapshot from which it has cut the damaged pieces.
const REPAIRED: &str = "repaired";

/// A backup that was made to its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backup {
    /// Its identity.
    pub label: Label,
    /// False if a source could not be saved, the check has failed, or a base is missing.
    pub is_complete: bool,
    /// True if its check has found the repository damaged, and no check of all data has passed since.
    pub is_damaged: bool,
    /// Counts the backups of its series, regardless of the clock. Those of earlier releases have none.
    pub number: Option<u32>,
    /// The time that its series has seen pass up to this backup, regardless of the clock. Zero for those of earlier releases.
    pub series_age: Duration,
    /// The uid of its schedule; empty for those of earlier releases.
    pub author: String,
    /// Snapshot ids by the path of their file, with the bases of earlier backups that it needs.
    files: BTreeMap<String, String>,
    /// With the name of the backup that has made the base, for those that it has as changes.
    sources: BTreeMap<Source, Option<String>>,
    /// See [`Self::has_files`].
    contents: BTreeMap<Source, bool>,
    /// See [`Self::lacking`].
    lacking: Option<Vec<String>>,
    /// See [`Self::borrowed`].
    borrowed: Vec<(String, Backup)>,
}

/// The content of a backup's marker.
#[derive(Clone, Copy, Debug)]
pub struct Outcome<'a> {
    /// Any error makes it partial.
    pub errors: &'a [String],
    /// The namespaces that the errors concern; `None` if one concerns the whole backup.
    pub failed: Option<&'a BTreeSet<String>>,
    /// See [`Backup::number`].
    pub number: u32,
    /// See [`Backup::series_age`].
    pub series_age: Duration,
    /// See [`Backup::author`].
    pub author: &'a str,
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

impl Repository {
    /// The backups, oldest first.
    pub(crate) async fn backups(&self) -> Result<Vec<Backup>, Error> {
        Ok(backups(&self.snapshots().await?))
    }

    /// Adds a file to a backup. See [`Backup::has_files`].
    ///
    /// # Errors
    /// restic's, or that of `content`; nothing is added then.
    pub async fn add(
        &self,
        label: &Label,
        part: &Part,
        has_files: Option<bool>,
        content: impl Stream<Item = Result<Vec<u8>, String>>,
    ) -> Result<Saved, Error> {
        let mut tags = part.tags();
        tags.push(OWN.to_owned());
        tags.extend(has_files.map(|has| if has { FILES } else { EMPTY }.to_owned()));
        self.save(&label.options(&part.path(), &tags.join(",")), content)
            .await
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
            failed,
            number,
            series_age,
            author,
            is_damaged,
        }: Outcome<'_>,
    ) -> Result<(), Error> {
        let state = if errors.is_empty() { COMPLETE } else { PARTIAL };
        let lines = [state].into_iter().chain(errors.iter().map(String::as_str));
        let content = stream::iter([Ok(
            String::from_iter(lines.flat_map(|line| [line, "\n"])).into_bytes()
        )]);
        let number = format!("number={number}");
        let age = format!("age={}", series_age.as_secs());
        let author = format!("author={author}");
        let failed = failed.filter(|failed| !errors.is_empty() && failed.len() <= LACKING_MAX);
        let lacks = Vec::from_iter(failed.into_iter().flatten().map(|name| format!("{LACKS}{name}")));
        let tags = Vec::from_iter(
            [OWN, state, &number, &age, &author]
                .into_iter()
                .chain(failed.map(|_| SCOPED))
                .chain(lacks.iter().map(String::as_str))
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
    /// The error describes the damage.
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

    async fn snapshots(&self) -> Result<Vec<Snapshot>, Error> {
        self.json(&["snapshots", "--no-lock", "--tag", OWN]).await
    }
}

impl Backup {
    /// The claims and paths whose data it has.
    pub fn sources(&self) -> impl Iterator<Item = &Source> {
        self.sources.keys()
    }

    /// True if it has this data.
    pub fn has(&self, source: &Source) -> bool {
        self.sources.contains_key(source)
    }

    /// False if the source was empty; `None` if it lacks the source, or an earlier release has saved it.
    pub fn has_files(&self, source: &Source) -> Option<bool> {
        self.contents.get(source).copied()
    }

    /// Its sources that the other backup lacks, or has empty although they have files here.
    pub fn beyond<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a Source> {
        self.sources().filter(|source| {
            !other.has(source)
                || (self.has_files(source), other.has_files(source)) == (Some(true), Some(false))
        })
    }

    /// The files with a source's data, in the order in which its node takes them.
    pub fn parts(&self, source: &Source) -> Vec<Part> {
        match self.base(source) {
            Some(base) => vec![
                Part::Base(source.clone()),
                Part::Changes(source.clone(), base.to_owned()),
            ],
            None => vec![Part::Whole(source.clone())],
        }
    }

    /// True if it has the cluster's images.
    pub fn has_images(&self) -> bool {
        self.files.contains_key(&Part::Images.path())
    }

    /// If it has the source as changes: the name of the backup that has made their base.
    pub fn base(&self, source: &Source) -> Option<&str> {
        self.sources.get(source)?.as_deref()
    }

    /// The same, if the next backup may build on it: not after a failed check, as only data that is read again can repair a repository.
    pub fn reusable_base(&self, source: &Source) -> Option<&str> {
        let has_listing = self.files.contains_key(&Part::Listing(source.clone()).path());
        self.base(source).filter(|_| has_listing && !self.is_damaged)
    }

    /// Without its base, which somebody has removed with restic, a source is not in the backup.
    fn add_changes(&mut self, source: Source, base: &str, of_base: &[&Snapshot]) {
        let [archive, listing] = [Part::Base(source.clone()), Part::Listing(source.clone())].map(|part| {
            let path = part.path();
            let found = of_base
                .iter()
                .find(|one| one.paths.first() == Some(&path) && !one.has_tag(REPAIRED));
            found.map(|one| (path, one.id.clone()))
        });
        if archive.is_none() {
            if std::mem::take(&mut self.is_complete) {
                self.lacking = Some(Vec::new());
            }
            if let Some(lacking) = &mut self.lacking {
                lacking.push(source.namespace().to_owned());
            }
            return;
        }
        self.files.extend(archive.into_iter().chain(listing));
        self.sources.insert(source, Some(base.to_owned()));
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

    /// Its source, and whether that had files.
    fn content(&self) -> Option<(Source, bool)> {
        let file = self
            .paths
            .first()
            .filter(|_| self.has_tag(FILES) || self.has_tag(EMPTY))?;
        let source = [".tar", ".changes"]
            .iter()
            .find_map(|ending| Source::of_file(file, ending, &self.tags))?;
        Some((source, self.has_tag(FILES)))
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
        let is_whole = whole.clone().count() == group.len();
        let lacks = marker.tags.iter().filter_map(|tag| tag.strip_prefix(LACKS));
        let mut backup = Backup {
            lacking: (is_whole && marker.has_tag(SCOPED)).then(|| lacks.map(str::to_owned).collect()),
            borrowed: Vec::new(),
            label: label.clone(),
            is_complete: marker.has_tag(COMPLETE) && is_whole,
            number: marker.value("number=").and_then(|number| number.parse().ok()),
            series_age: Duration::from_secs(
                marker.value("age=").and_then(|age| age.parse().ok()).unwrap_or(0),
            ),
            author: marker.value("author=").unwrap_or_default().to_owned(),
            is_damaged: marker.has_tag(DAMAGED),
            files: files
                .clone()
                .map(|(path, one)| (path.clone(), one.id.clone()))
                .collect(),
            contents: whole.clone().filter_map(|one| one.content()).collect(),
            sources: files
                .clone()
                .filter_map(|(path, one)| Some((Source::of_file(path, ".tar", &one.tags)?, None)))
                .collect(),
        };
        for (source, base) in files
            .filter_map(|(path, one)| Source::of_file(path, ".changes", &one.tags).zip(one.value("base=")))
        {
            let maker = Label {
                name: base.to_owned(),
                ..label.clone()
            };
            backup.add_changes(source, base, groups.get(&maker).map_or(&[], Vec::as_slice));
        }
        Some(backup)
    });
    in_order_of_numbers(ended.collect())
}

/// Reorders the numbered backups of each series among themselves; the others keep their places.
fn in_order_of_numbers(mut backups: Vec<Backup>) -> Vec<Backup> {
    let series = |backup: &Backup| (backup.label.cluster.clone(), backup.label.schedule.clone());
    let mut positions =
        Vec::from_iter((0..backups.len()).filter(|position| backups[*position].number.is_some()));
    positions.sort_by_cached_key(|position| series(&backups[*position]));
    let mut numbered = Vec::from_iter(positions.iter().map(|position| backups[*position].clone()));
    numbered.sort_by_cached_key(|backup| (series(backup), backup.number));
    for (position, backup) in positions.into_iter().zip(numbered) {
        backups[position] = backup;
    }
    backups
}

/// The share of the data that a backup reads, as `N` of `M`: at least this percentage.
fn share(number: u32, percent: u32) -> Option<(u32, u32)> {
    let count = 100_u32.checked_div(percent)?.max(1);
    Some((number % count + 1, count))
}

#[cfg(test)]
mod tests;
