//! Makes one backup: the state, the data, the images, a check of the repository, the marker, and the removal of old backups.

use std::{collections::BTreeSet, convert::Infallible, sync::Arc, time::Duration};

use skep_api::{BackupAttempt, BackupSchedule, Resource, Time};
use skep_state::State;
use skep_volume_backup::{Backup, Label, Outcome, Repository, Source, series_age};

use super::{
    Backups, Watches,
    data::{Saver, Tally},
    plan::{LastGood, Plan},
    repository, set_progress, succession, templates, write_status,
    writer::Writer,
};
use crate::{blocking::long, clock::now, images::Images, replica::Replica, streams::Streams};

const CHECK_PERCENT: i32 = 10;

/// The most errors in the status; the marker has all.
const ERRORS_SHOWN: usize = 3;
const NAMES_SHOWN: usize = 19;

/// A repository that moves no data for this long is reported.
const STALL_SHOWN: Duration = Duration::from_secs(45);
const SUPERVISION_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Run<'a> {
    streams: &'a Arc<Streams>,
    images: &'a Arc<Images>,
    admission: &'a Arc<crate::write::Writer>,
    watches: &'a Watches,
    schedule: &'a BackupSchedule,
    label: Label,
    report: Report,
    errors: Vec<String>,
    /// The namespaces that the errors concern; `None` if one concerns the whole backup.
    failed: Option<BTreeSet<String>>,
}

/// The result of a run, for the schedule's status.
pub(super) struct Report {
    pub attempt: BackupAttempt,
    /// True if the backup has everything, even if old ones could not be removed.
    pub is_good: bool,
    pub is_damaged: bool,
}

/// The result of a repository's check.
#[derive(Clone, Copy)]
struct Checked {
    has_passed: bool,
    is_damaged: bool,
}

impl<'a> Run<'a> {
    pub(super) fn new(task: &'a Backups, schedule: &'a BackupSchedule) -> Self {
        let Backups { streams, images, .. } = task;
        let time = now();
        let attempt = BackupAttempt {
            time: time.whole_secs(),
            repository: schedule.spec.repository.clone(),
            observed_generation: schedule.metadata.generation,
            request: schedule.request().to_owned(),
            ..BackupAttempt::default()
        };
        Self {
            streams,
            images,
            admission: &task.writer,
            watches: &task.watches,
            schedule,
            label: Label {
                name: Label::name_at(time),
                cluster: streams.replica.store.cluster_id().to_owned(),
                schedule: schedule.metadata.name.clone(),
            },
            report: Report {
                attempt,
                is_good: false,
                is_damaged: schedule.status.damaged,
            },
            errors: Vec::new(),
            failed: None,
        }
    }

    pub(super) fn refused(mut self, error: String) -> Report {
        self.report.attempt.error = error;
        self.report
    }

    pub(super) async fn make(mut self) -> Report {
        let (repository, unused_keys) = match repository::of(&self.streams.replica, self.schedule) {
            Ok(found) => found,
            Err(why) => return self.refused(why),
        };
        let supervision = supervise(&self.streams.replica, self.schedule, &repository);
        let made = tokio::select! {
            made = self.run_steps(&repository, &unused_keys) => made,
            never = supervision => match never {},
        };
        let mut errors = std::mem::take(&mut self.errors);
        if let Err(why) = made {
            // The other errors follow from it.
            errors.retain(|error| !error.contains(&why));
            errors.insert(0, why);
        }
        self.refused(shortened(errors, ERRORS_SHOWN).join("; "))
    }

    async fn run_steps(&mut self, repository: &Repository, unused_keys: &[String]) -> Result<(), String> {
        self.progress("opening the repository").await;
        let backups = repository::open(repository, self.schedule, unused_keys).await?;
        self.report.is_damaged = backups.iter().any(|backup| backup.is_damaged);
        let followed = succession::check(self.schedule, &self.label, &backups, None)?;
        let series = Vec::from_iter(
            backups
                .iter()
                .filter(|one| one.label.is_of_same_series(&self.label)),
        );
        let last_good = LastGood::new(self.last_good(&backups), &series);
        self.save(repository, series.last().copied(), &last_good).await?;
        let number = series
            .iter()
            .filter_map(|one| one.number)
            .max()
            .unwrap_or(0)
            .saturating_add(1);
        let checked = self
            .check(repository, &backups, number)
            .await
            .map_err(|error| error.to_string())?;
        // A clone's schedule is due at the same time.
        let meanwhile = repository.open().await.map_err(|error| error.to_string())?;
        succession::check(self.schedule, &self.label, &meanwhile, followed)?;
        let watched = self.watches.lap(&self.label.schedule);
        let age = series_age(series.last().copied(), self.report.attempt.time, watched);
        self.commit(repository, number, age, checked).await?;
        // Nothing is removed from a repository whose check has failed.
        if checked.has_passed && self.may_expire(&series) {
            self.progress("removing old backups").await;
            let expired = repository
                .expire(&self.label, &self.schedule.spec.retention())
                .await;
            self.errors.extend(
                expired
                    .err()
                    .map(|error| format!("old backups are not removed: {error}")),
            );
        }
        Ok(())
    }

    /// A cluster that was restored from a backup may have a new id. Its schedule is then older than the backups of the former id.
    fn last_good<'b>(&self, backups: &'b [Backup]) -> Option<&'b Backup> {
        let good = || {
            backups
                .iter()
                .filter(|one| one.is_complete && one.label.schedule == self.label.schedule)
        };
        let created = self
            .schedule
            .metadata
            .creation_timestamp
            .map_or_default(Label::name_at);
        let is_only_cluster = |found: &&Backup| good().all(|one| one.label.cluster == found.label.cluster);
        good()
            .rfind(|one| one.label.cluster == self.label.cluster)
            .or_else(|| {
                good()
                    .rfind(|one| one.label.name >= created)
                    .filter(is_only_cluster)
            })
    }

    /// Data that cannot be saved does not stop the rest.
    async fn save(
        &mut self,
        repository: &Repository,
        previous: Option<&Backup>,
        last_good: &LastGood<'_>,
    ) -> Result<(), String> {
        let replica = &self.streams.replica;
        let state = State::clone(&replica.view());
        let refused = templates::refused(self.admission, &state).await;
        let plan = long(|| Plan::of(&state, &self.schedule.spec, last_good, &refused));
        let writer = Writer::new(repository, &self.label);
        let saver = Saver {
            streams: self.streams,
            writer: &writer,
            previous,
            last_good,
            full_every_days: self.schedule.spec.full_every_days,
        };
        let mut tally = Tally {
            saved: Vec::new(),
            left_out: plan.left_out,
            dropped: plan.dropped,
            errors: plan.errors,
            failed: plan.failed,
        };
        self.progress("saving the cluster's state").await;
        let save_data = async {
            for (index, group) in plan.groups.iter().enumerate() {
                let names = shortened(
                    group.sources.iter().map(Source::to_string).collect(),
                    ERRORS_SHOWN,
                )
                .join(", ");
                self.progress(&format!(
                    "saving {names} ({} of {})",
                    index + 1,
                    plan.groups.len()
                ))
                .await;
                saver.save(group, &mut tally).await;
                writer.check_writable().await?;
            }
            Ok(())
        };
        // No more than two of restic at a time: each holds the repository's index in memory. Neither is killed, or its lock would stay.
        let (state_saved, data_saved) = tokio::join!(writer.add_state(replica, state), save_data);
        state_saved.and(data_saved)?;
        let of_namespaces = tally.errors.len();
        let mut images = 0;
        if !plan.images.is_empty() {
            self.progress(&format!("saving {} images", plan.images.len()))
                .await;
            match writer
                .add_images(self.images, &plan.images, &mut tally.errors)
                .await
            {
                Ok(count) => images = count,
                Err(why) => tally.errors.push(format!("images: {why}")),
            }
        }
        let attempt = &mut self.report.attempt;
        let paths = tally
            .saved
            .iter()
            .filter(|source| matches!(source, Source::Path(_)))
            .count();
        [attempt.claims, attempt.paths, attempt.images] =
            [tally.saved.len() - paths, paths, images].map(|count| i32::try_from(count).unwrap_or(i32::MAX));
        attempt.bytes = writer.total().bytes;
        attempt.new_bytes = writer.total().new_bytes;
        attempt.left_out = shortened(tally.left_out, NAMES_SHOWN);
        attempt.saved_apart = shortened(plan.saved_apart, NAMES_SHOWN);
        attempt.dropped = shortened(tally.dropped, NAMES_SHOWN);
        self.failed = (tally.errors.len() == of_namespaces).then_some(tally.failed);
        self.errors = tally.errors;
        Ok(())
    }

    async fn check(
        &mut self,
        repository: &Repository,
        earlier: &[Backup],
        number: u32,
    ) -> Result<Checked, skep_volume_backup::Error> {
        self.progress("checking the repository").await;
        if !self.errors.is_empty() {
            // A restic that was killed has left its lock.
            repository.unlock().await?;
        }
        let percent = self.schedule.spec.check_percent.unwrap_or(CHECK_PERCENT);
        let checked = repository.verify(earlier, number, percent.unsigned_abs()).await;
        self.errors
            .extend(checked.as_ref().err().map(ToString::to_string));
        let is_damaged = checked
            .as_ref()
            .is_err_and(skep_volume_backup::Error::may_be_damage);
        self.report.is_damaged = is_damaged || self.report.is_damaged && checked.is_err();
        Ok(Checked {
            has_passed: checked.is_ok(),
            is_damaged,
        })
    }

    /// The status is written before and after, so that the schedule knows its own backup whenever it is interrupted.
    async fn commit(
        &mut self,
        repository: &Repository,
        number: u32,
        series_age: Duration,
        checked: Checked,
    ) -> Result<(), String> {
        let replica = &self.streams.replica;
        let step = succession::committing(&self.label.name);
        let announced = write_status(replica, self.schedule, |status| set_progress(status, &step)).await;
        announced.map_err(|error| {
            format!(
                "the cluster cannot record the backup: {}",
                tonic::Status::from(error).message()
            )
        })?;
        let outcome = Outcome {
            errors: &self.errors,
            failed: self.failed.as_ref().filter(|_| checked.has_passed),
            number,
            series_age,
            author: &self.schedule.metadata.uid,
            is_damaged: checked.is_damaged,
        };
        repository
            .commit(&self.label, outcome)
            .await
            .map_err(|error| error.to_string())?;
        self.report.attempt.backup.clone_from(&self.label.name);
        self.report.is_good = self.errors.is_empty();
        if self.report.is_good {
            let attempt = self.report.attempt.clone();
            drop(
                write_status(replica, self.schedule, |status| {
                    status.last_success = Some(attempt);
                })
                .await,
            );
        }
        Ok(())
    }

    /// False if `keep.last` alone keeps all backups, and no failed attempt has left files.
    fn may_expire(&self, earlier: &[&Backup]) -> bool {
        let status = &self.schedule.status;
        !status.progress.is_empty()
            || status
                .last_attempt
                .as_ref()
                .is_none_or(|last| !last.error.is_empty())
            || earlier.len() >= self.schedule.spec.retention().last.unsigned_abs() as usize
    }

    /// The backup goes on if this cannot be written.
    async fn progress(&self, step: &str) {
        drop(
            write_status(&self.streams.replica, self.schedule, |status| {
                set_progress(status, step);
            })
            .await,
        );
    }
}

/// Reports a stalled repository, and ends the run when it is cancelled or its schedule is deleted.
async fn supervise(replica: &Replica, schedule: &BackupSchedule, repository: &Repository) -> Infallible {
    let cancellation = |one: &BackupSchedule| {
        (
            one.metadata.uid.clone(),
            one.metadata.annotations.get(BackupSchedule::CANCEL).cloned(),
        )
    };
    let mut was_stalled = false;
    loop {
        tokio::time::sleep(SUPERVISION_INTERVAL).await;
        if replica.view().get(&schedule.key()).map(cancellation) != Some(cancellation(schedule)) {
            repository.abort("it was cancelled");
        }
        let stalled_for = repository.stalled_for();
        let is_stalled = stalled_for >= STALL_SHOWN;
        if is_stalled != was_stalled {
            let since = is_stalled
                .then(|| Time::from_secs(now().as_millis() / 1000 - stalled_for.as_secs().cast_signed()));
            if write_status(replica, schedule, |status| status.stalled_since = since)
                .await
                .is_ok()
            {
                was_stalled = is_stalled;
            }
        }
    }
}

fn shortened(mut lines: Vec<String>, count: usize) -> Vec<String> {
    if lines.len() > count {
        let more = lines.drain(count..).count();
        lines.push(format!("{more} more"));
    }
    lines
}
