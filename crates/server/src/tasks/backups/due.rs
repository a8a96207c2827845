//! When the next backup of a schedule is due.

use std::time::Duration;

use skep_api::{BackupSchedule, Time};

/// The pause after an attempt that has made no backup. One that lacks only some claims is not repeated: it would pause the pods of the others.
const RETRY_AFTER: Duration = Duration::from_secs(600);

/// The clocks of two leaders may differ by this much.
const CLOCK_ERROR: Duration = Duration::from_secs(60);

/// `None` for never. Times that were missed come down to one backup.
pub(super) fn at(schedule: &BackupSchedule, now: Time) -> Option<Time> {
    let last = schedule.status.last_attempt.as_ref();
    if schedule.request() != last.map_or("", |last| &last.request) && !schedule.request().is_empty() {
        return Some(now);
    }
    if schedule.spec.suspend {
        return None;
    }
    let Some(last) = last else {
        return Some(now);
    };
    let is_changed = last.observed_generation != schedule.metadata.generation;
    if is_changed && (!last.error.is_empty() || last.repository != schedule.spec.repository) {
        return Some(now);
    }
    // A clock that was ahead must not put off the backups.
    if last.time > now.plus(CLOCK_ERROR) {
        return Some(now);
    }
    let since = last.time;
    let next = schedule.spec.parsed().ok()?.next(since, since);
    next.into_iter()
        .chain(last.backup.is_empty().then(|| since.plus(RETRY_AFTER)))
        .min()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Seconds after midnight, at noon, for a daily schedule whose last attempt was at 1:00.
    fn due(change: impl FnOnce(&mut Value)) -> Option<i64> {
        let last = json!({"time": Time::from_secs(3600), "backup": "b"});
        let mut document = json!({"spec": {"schedule": "0 20 * * *"}, "status": {"lastAttempt": last}});
        change(&mut document);
        at(
            &serde_json::from_value(document).unwrap(),
            Time::from_secs(43_200),
        )
        .map(|time| time.as_millis() / 1000)
    }

    #[test]
    fn a_backup_is_due_by_its_schedule_on_request_and_after_a_failure() {
        assert_eq!(due(|_| {}), Some(72_000));
        assert_eq!(due(|one| one["status"] = json!({})), Some(43_200));
        assert_eq!(
            due(|one| one["status"]["lastAttempt"]["backup"] = "".into()),
            Some(4200)
        );
        for (last, expected) in [(43_230, 72_000), (45_000, 43_200), (9_000_000, 43_200)] {
            assert_eq!(
                due(|one| one["status"]["lastAttempt"]["time"] = json!(Time::from_secs(last))),
                Some(expected)
            );
        }
        assert_eq!(due(|one| one["spec"]["suspend"] = true.into()), None);
        let requested = |one: &mut Value| {
            (one["spec"]["suspend"], one["metadata"]) = (
                true.into(),
                json!({"annotations": {BackupSchedule::REQUEST: "1"}}),
            );
        };
        assert_eq!(due(requested), Some(43_200));
    }
}
