//! Makes the backups that BackupSchedules ask for, one at a time for each repository. The data comes from the agents, and goes to `restic` on this server.

mod data;
mod due;
mod hooks;
mod plan;
pub(crate) mod probe;
mod repository;
mod run;
mod succession;
mod templates;
mod transfer;
mod watches;
mod writer;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use skep_api::{BackupSchedule, BackupScheduleStatus, Kind, ObjectKey, Resource};
use skep_observe_metrics::summary::ForeignBackup;
use skep_state::{Change, State, StateEvent};
use skep_sys::Locked;

use self::run::Run;
pub(crate) use self::watches::Watches;
use super::{
    queue::{KeyedQueue, Requeue, WakeFilter},
    runner::{Runner, Task},
};
use crate::{
    clock::now, failure::Failure, images::Images, replica::Replica, streams::Streams, write::Writer,
};

/// How often a schedule checks whether another one is done with its repository.
const BUSY_INTERVAL: Duration = Duration::from_secs(2);

/// The task for the schedules that name one server, or none.
pub(crate) struct Backups {
    pub streams: Arc<Streams>,
    pub images: Arc<Images>,
    /// Tries the pods of templates.
    pub writer: Arc<Writer>,
    /// The repositories with a backup under way, whose check needs them alone.
    pub repositories: Mutex<BTreeMap<String, Weak<()>>>,
    pub watches: Watches,
    /// Empty on the leader; `None` in a cluster of one machine, which takes all schedules.
    pub server: Option<String>,
}

pub(super) struct Wakes;

impl Backups {
    /// Runs whether this server leads or not, until it ends.
    pub(crate) async fn run(self, runner: Arc<Runner>) {
        let shutdown = self.streams.replica.shutdown.clone();
        shutdown.run_until_cancelled(runner.run(self)).await;
    }

    /// The leader takes a schedule that names no member, in order to report that.
    fn is_own(&self, schedule: &BackupSchedule) -> bool {
        let wanted = &schedule.spec.server;
        let is_unknown = || !members(&self.streams.replica).contains(wanted);
        self.server
            .as_ref()
            .is_none_or(|own| own == wanted || own.is_empty() && is_unknown())
    }

    /// `None` while another schedule has the repository.
    fn reserve(&self, repository: &str) -> Option<Arc<()>> {
        let mut busy = self.repositories.locked();
        busy.retain(|_, holder| holder.strong_count() > 0);
        let location = repository.trim_end_matches('/');
        let guard = (!busy.contains_key(location)).then(Arc::default)?;
        busy.insert(location.to_owned(), Arc::downgrade(&guard));
        Some(guard)
    }

    fn check_server(&self, schedule: &BackupSchedule) -> Result<(), String> {
        let spec = &schedule.spec;
        let members = members(&self.streams.replica);
        match &self.server {
            Some(own) if *own != spec.server => Err(format!(
                "spec.server: there is no server {}, see `skep member list`",
                spec.server
            )),
            Some(own) if own.is_empty() && spec.has_directory() && members.len() > 1 => Err(format!(
                "spec.server: name the server that has the directory, one of {}",
                members.join(", ")
            )),
            _ => Ok(()),
        }
    }
}

impl Task for Backups {
    const NAME: &'static str = "backups";
    const CONCURRENCY: usize = 8;
    const BUDGET: Option<Duration> = None;

    type Queue = KeyedQueue<Wakes>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(Wakes)
    }

    async fn reconcile(&self, (_, key): (Kind, ObjectKey)) -> Result<Requeue, Failure> {
        let replica = &self.streams.replica;
        let schedule = replica.read(false).await?.get::<BackupSchedule>(&key).cloned();
        let Some(schedule) = schedule.filter(|schedule| self.is_own(schedule)) else {
            return Ok(Requeue::OnChange);
        };
        match due::at(&schedule, now()) {
            Some(time) if time <= now() => {}
            later => {
                // An attempt may have been interrupted.
                write_status(replica, &schedule, |status| set_progress(status, "")).await?;
                return Ok(later.map_or(Requeue::OnChange, Requeue::At));
            }
        }
        let Some(_repository) = self.reserve(&schedule.spec.repository) else {
            write_status(replica, &schedule, |status| {
                set_progress(status, "waiting for another schedule's backup to this repository");
            })
            .await?;
            return Ok(Requeue::After(BUSY_INTERVAL));
        };
        // A cluster that cannot record a backup would make one after the other.
        write_status(replica, &schedule, |status| set_progress(status, "beginning")).await?;
        let run = Run::new(self, &schedule);
        let report = match self.check_server(&schedule) {
            Ok(()) => Box::pin(run.make()).await,
            Err(why) => run.refused(why),
        };
        let error = &report.attempt.error;
        if ForeignBackup::in_error(error).is_some() {
            tracing::warn!(schedule = key.name, why = error, "a schedule waits");
        } else if !error.is_empty() {
            tracing::warn!(schedule = key.name, error, "a backup has failed");
        }
        write_status(replica, &schedule, |status| {
            set_progress(status, "");
            status.damaged = report.is_damaged;
            status.last_success = report
                .is_good
                .then(|| report.attempt.clone())
                .or(status.last_success.take());
            status.last_attempt = Some(report.attempt);
        })
        .await?;
        Ok(Requeue::After(Duration::ZERO))
    }
}

impl WakeFilter for Wakes {
    type Key = (Kind, ObjectKey);

    fn all(&self, state: &State) -> Vec<Self::Key> {
        let schedules = state.list::<BackupSchedule>(None);
        schedules
            .map(|schedule| (Kind::BackupSchedule, schedule.key()))
            .collect()
    }

    fn woken_by(&self, _: &State, event: &StateEvent) -> Vec<Self::Key> {
        Vec::from_iter((event.kind == Kind::BackupSchedule).then(|| (event.kind, (*event.key).clone())))
    }
}

fn members(replica: &Replica) -> Vec<String> {
    replica
        .store
        .peers()
        .borrow()
        .iter()
        .map(|member| member.name.clone())
        .collect()
}

fn set_progress(status: &mut BackupScheduleStatus, step: &str) {
    step.clone_into(&mut status.progress);
    status.stalled_since = None;
}

/// Only this task writes the status, so the write needs no revision.
async fn write_status(
    replica: &Replica,
    schedule: &BackupSchedule,
    change: impl FnOnce(&mut BackupScheduleStatus),
) -> Result<(), Failure> {
    let live = replica.view().get::<BackupSchedule>(&schedule.key()).cloned();
    let Some(mut live) = live.filter(|live| live.metadata.uid == schedule.metadata.uid) else {
        return Ok(());
    };
    let before = live.status.clone();
    change(&mut live.status);
    if live.status != before {
        let outcomes = replica.propose("", vec![Change::update_status(live)]).await?;
        if let Some(Err(refusal)) = outcomes.first() {
            return Err(Failure::Unavailable(refusal.to_string()));
        }
    }
    Ok(())
}
