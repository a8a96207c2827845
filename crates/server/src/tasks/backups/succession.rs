//! Stops a schedule that is not the latest writer of its series, before it saves old data as the newest or removes another's backups.

use skep_api::BackupSchedule;
use skep_observe_metrics::summary::ForeignBackup;
use skep_volume_backup::{Backup, Label, SeriesWriter};

/// The step in which a backup comes to count.
pub(super) fn committing(backup: &str) -> String {
    format!("completing backup {backup}")
}

/// Returns the name of the foreign backup that the schedule goes on after, if there is one. With `followed`, no other will do.
///
/// # Errors
/// If it has to stop; with the ways to go on.
pub(super) fn check<'b>(
    schedule: &BackupSchedule,
    label: &Label,
    backups: &'b [Backup],
    followed: Option<&str>,
) -> Result<Option<&'b str>, String> {
    let BackupSchedule { metadata, status, .. } = schedule;
    let writer = SeriesWriter {
        cluster: &label.cluster,
        schedule: &label.schedule,
        uid: &metadata.uid,
        created: &metadata.creation_timestamp.map_or_default(Label::name_at),
        last_good: status.last_success.as_ref().map_or("", |last| &last.backup),
    };
    let Some(foreign) = writer.foreign(backups).map(|backup| &backup.label) else {
        return Ok(None);
    };
    let follows = metadata
        .annotations
        .get(BackupSchedule::FOLLOWS)
        .map_or("", String::as_str);
    let last_request = status.last_attempt.as_ref().map_or("", |last| &last.request);
    let is_requested = !follows.is_empty() && follows == schedule.request() && follows != last_request;
    // The series of a former cluster id is never changed, so its restored data is all that the schedule waits for.
    let is_restored = follows == foreign.name
        || foreign.cluster != label.cluster && backups.iter().any(|backup| backup.label.name == follows);
    let may_follow = followed.map_or(
        is_requested || is_restored || status.progress == committing(&foreign.name),
        |name| name == foreign.name || foreign.cluster != label.cluster,
    );
    if may_follow {
        return Ok(Some(&foreign.name));
    }
    Err(ForeignBackup(&foreign.name).error(&label.schedule))
}
