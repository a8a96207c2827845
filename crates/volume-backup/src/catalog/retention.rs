//! Which backups stay: those that restic's rules keep, and those whose data no later one has.

use std::{collections::BTreeSet, time::Duration};

use serde::Deserialize;
use skep_api::BackupRetention;

use super::{Backup, COMPLETE, OWN, SCOPED, Snapshot, backups};
use crate::{Error, Label, Repository, Source};

/// The last good backup with some data that the next one lacks stays until its series has seen this much time pass.
pub const DROPPED_KEPT_DAYS: u64 = 30;

/// Where data goes before each backup, nothing would ever expire. After so many such backups in a row, the rules apply again.
const SHRINKING_MAX: usize = 7;

/// The most snapshots on one command line.
const IDS_MAX: usize = 1000;

/// An entry of `restic forget --json`.
#[derive(Debug, Deserialize)]
struct ForgetGroup {
    keep: Option<Vec<Snapshot>>,
}

impl Repository {
    /// Removes the backups of the schedule and cluster of `latest` that are no longer wanted, and the remains of interrupted ones.
    ///
    /// # Errors
    /// restic's.
    pub async fn expire(&self, latest: &Label, retention: &BackupRetention) -> Result<(), Error> {
        let (by_rules, snapshots) = tokio::try_join!(
            self.kept_by_rules(latest, retention, &[COMPLETE]),
            self.snapshots()
        )?;
        let mut series = backups(&snapshots);
        series.retain(|backup| backup.label.is_of_same_series(latest));
        let Some(own) = series.iter().find(|backup| backup.label == *latest) else {
            return Ok(());
        };
        // A clone has made a backup at the same time. One of the two stops at its next one.
        if series
            .iter()
            .any(|other| other.label != *latest && other.number >= own.number)
        {
            return Ok(());
        }
        let age = own.series_age;
        let last = retention.last.unsigned_abs() as usize;
        let complete = Vec::from_iter(series.iter().filter(|backup| backup.is_complete).cloned());
        let mut kept = protected(&complete, last, age);
        kept.extend(by_rules);
        // These stay in addition: they never take the place of a complete one.
        if series
            .iter()
            .any(|backup| !backup.is_complete && backup.is_useful())
        {
            let by_rules = self.kept_by_rules(latest, retention, &[COMPLETE, SCOPED]).await?;
            let useful = series
                .iter()
                .filter(|backup| backup.is_useful() && by_rules.contains(&backup.label));
            kept.extend(useful.map(|backup| backup.label.clone()));
            kept.extend(protected_for_namespaces(&series, last, age));
        }
        let expired = expired(&snapshots, latest, kept);
        let mut batches = expired.chunks(IDS_MAX).peekable();
        while let Some(ids) = batches.next() {
            let prune = batches.peek().is_none().then_some("--prune");
            self.run(&[&["forget", "--quiet"], prune.as_slice(), ids].concat())
                .await?;
        }
        Ok(())
    }

    /// The backups that restic's rules keep among those whose marker has one of these tags.
    async fn kept_by_rules(
        &self,
        latest: &Label,
        retention: &BackupRetention,
        states: &[&str],
    ) -> Result<BTreeSet<Label>, Error> {
        let mut options = Vec::from_iter(
            retention
                .rules()
                .map(|(rule, count)| format!("--keep-{rule}={count}")),
        );
        options.push(format!("--host={}", latest.cluster));
        options.extend(
            states
                .iter()
                .map(|state| format!("--tag={OWN},{state},schedule={}", latest.schedule)),
        );
        let args = Vec::from_iter(
            ["forget", "--dry-run"]
                .into_iter()
                .chain(options.iter().map(String::as_str)),
        );
        let groups: Vec<ForgetGroup> = self.json(&args).await?;
        let markers = groups
            .into_iter()
            .flat_map(|group| group.keep.unwrap_or_default());
        Ok(markers.filter_map(|marker| marker.label()).collect())
    }
}

/// As [`protected`] for each namespace, among the backups of a series that are complete for it.
pub(super) fn protected_for_namespaces(series: &[Backup], last: usize, age: Duration) -> BTreeSet<Label> {
    let namespaces = BTreeSet::from_iter(series.iter().flat_map(Backup::sources).map(Source::namespace));
    let of_namespace = |namespace: &str| {
        let complete = series.iter().filter(|backup| backup.is_complete_for(namespace));
        protected(
            &Vec::from_iter(complete.map(|backup| backup.narrowed(namespace))),
            last.max(1),
            age,
        )
    };
    namespaces.into_iter().flat_map(of_namespace).collect()
}

/// The complete backups of a series that stay regardless of restic's policy, which goes by a clock that may have been set back.
/// `age` is that of the series.
pub(super) fn protected(complete: &[Backup], last: usize, age: Duration) -> BTreeSet<Label> {
    let shrinks = |pair: &&[Backup]| {
        pair[0].beyond(&pair[1]).next().is_some() || pair[0].has_images() && !pair[1].has_images()
    };
    let shrinking = complete.windows(2).rev().take_while(shrinks).count();
    let count = if (1..=SHRINKING_MAX).contains(&shrinking) {
        complete.len()
    } else {
        last
    };
    let since = age.saturating_sub(Duration::from_hours(DROPPED_KEPT_DAYS * 24));
    let dropped = complete.windows(2).filter(shrinks).map(|pair| &pair[0]);
    let dropped = dropped.filter(|backup| backup.series_age >= since);
    let kept = complete.iter().rev().take(count).chain(dropped);
    kept.map(|backup| backup.label.clone()).collect()
}

/// The ids of the snapshots to remove, markers first. Partial backups never displace complete ones: of those since the last complete one,
/// the latest few stay. A base stays as long as any backup needs it.
pub(super) fn expired<'a>(
    snapshots: &'a [Snapshot],
    latest: &Label,
    mut kept: BTreeSet<Label>,
) -> Vec<&'a str> {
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
