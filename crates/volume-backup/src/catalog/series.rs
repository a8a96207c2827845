//! Whether a schedule is still the latest writer of its series of backups, and how much time the series has seen pass. Pure.

use std::time::Duration;

use skep_api::Time;

use super::Backup;

/// The time between two backups that is believed without having been watched, as when the machine was off.
const UNWATCHED_MAX: Duration = Duration::from_hours(24);

/// What a schedule knows of its own series.
#[derive(Clone, Copy, Debug)]
pub struct SeriesWriter<'a> {
    /// The cluster's id.
    pub cluster: &'a str,
    /// The schedule's name.
    pub schedule: &'a str,
    /// The schedule's uid.
    pub uid: &'a str,
    /// The schedule's creation, as the name of a backup.
    pub created: &'a str,
    /// The name of the last good backup that it has made; empty for none.
    pub last_good: &'a str,
}

impl SeriesWriter<'_> {
    /// The latest good backup, if another copy of this schedule has made it: this one is from an old image, is a clone, or was
    /// restored. `backups` are all of the repository, oldest first.
    pub fn foreign<'b>(&self, backups: &'b [Backup]) -> Option<&'b Backup> {
        let good = || {
            backups
                .iter()
                .filter(|one| one.is_complete && one.label.schedule == self.schedule)
        };
        let known = good().find(|one| one.label.name == self.last_good);
        // A restore may have given the cluster a new id.
        let is_ancestor = |one: &&Backup| {
            one.author == self.uid || known.is_some_and(|known| known.label.cluster == one.label.cluster)
        };
        let own = good().rfind(|one| one.label.cluster == self.cluster);
        let latest = own.or_else(|| good().rfind(is_ancestor))?;
        let name = latest.label.name.as_str();
        let is_foreign = match (known, self.last_good, latest.author.as_str()) {
            (Some(_), ..) => name != self.last_good,
            (None, "", "") => name >= self.created,
            (None, "", author) => author == self.uid,
            (None, ..) => name > self.last_good,
        };
        is_foreign.then_some(latest)
    }
}

/// The [`Backup::series_age`] of the backup after `previous`. `watched` is the time by the monotonic clock since this server has made
/// that one, or since its start. So one wrong reading of the clock counts for a day at most.
pub fn series_age(previous: Option<&Backup>, now: Time, watched: Duration) -> Duration {
    previous.map_or(Duration::ZERO, |previous| {
        let claimed = previous
            .label
            .time()
            .map_or(Duration::ZERO, |then| now.since(then));
        previous
            .series_age
            .saturating_add(claimed.min(watched.max(UNWATCHED_MAX)))
    })
}
