//! Which backups stay: those that restic's rules keep, and those whose data no later one has.

use std::collections::BTreeSet;

use serde::Deserialize;
use skep_api::{BackupRetention, Time};

use super::{Backup, COMPLETE, OWN, Snapshot, backups};
use crate::{Error, Label, Repository};

/// The last good backup with some data that the next one lacks stays until it is this old.
pub const DROPPED_KEPT_DAYS: i64 = 30;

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
    pub async fn expire(&self, latest: &Label, retention: &BackupRetention, now: Time) -> Result<(), Error> {
        let rules = retention
            .rules()
            .map(|(rule, count)| format!("--keep-{rule}={count}"));
        let host = format!("--host={}", latest.cluster);
        let tags = format!("--tag={OWN},{COMPLETE},schedule={}", latest.schedule);
        let args = ["forget", "--dry-run", &host, &tags]
            .into_iter()
            .chain(rules.iter().map(String::as_str));
        let args = Vec::from_iter(args);
        let (groups, snapshots) = tokio::try_join!(self.json::<Vec<ForgetGroup>>(&args), self.snapshots())?;
        let mut complete = backups(&snapshots);
        complete.retain(|backup| backup.is_complete && backup.label.is_of_same_series(latest));
        let mut kept = protected(&complete, retention.last.unsigned_abs() as usize, now);
        let by_rules = groups
            .into_iter()
            .flat_map(|group| group.keep.unwrap_or_default());
        kept.extend(by_rules.filter_map(|marker| marker.label()));
        let expired = expired(&snapshots, latest, kept);
        let mut batches = expired.chunks(IDS_MAX).peekable();
        while let Some(ids) = batches.next() {
            let prune = batches.peek().is_none().then_some("--prune");
            self.run(&[&["forget", "--quiet"], prune.as_slice(), ids].concat())
                .await?;
        }
        Ok(())
    }
}

/// The complete backups of a series that stay regardless of restic's policy, which goes by a clock that may have been set back.
pub(super) fn protected(complete: &[Backup], last: usize, now: Time) -> BTreeSet<Label> {
    let shrinks = |pair: &&[Backup]| {
        pair[0].beyond(&pair[1]).next().is_some() || pair[0].has_images() && !pair[1].has_images()
    };
    let shrinking = complete.windows(2).rev().take_while(shrinks).count();
    let count = if (1..=SHRINKING_MAX).contains(&shrinking) {
        complete.len()
    } else {
        last
    };
    let since = Label::name_at(Time::from_millis(
        now.as_millis() - DROPPED_KEPT_DAYS * 86_400_000,
    ));
    let dropped = complete.windows(2).filter(shrinks).map(|pair| &pair[0]);
    let dropped = dropped.filter(|backup| backup.label.name >= since);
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
