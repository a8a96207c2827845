//! Makes one backup: the state, the objects, each claim, a check of the repository, the marker, and the removal of old backups.

use std::{
    slice,
    sync::{Arc, Mutex},
};

use futures::{Stream, StreamExt, stream};
use skep_api::{
    BackupAttempt, BackupSchedule, ClaimPhase, Namespace, Object, PersistentVolume, PersistentVolumeClaim,
    Pod, Resource, Secret, names, well_known::FROM_BACKUP,
};
use skep_backup::{Backup, Label, Outcome, Part, Repository, Saved};
use skep_state::State;
use skep_sys::Locked;

use super::{
    claim::{self, Claims},
    repository, write_status,
};
use crate::{clock::now, join, members::backup, streams::Streams};

const CHECK_PERCENT: i32 = 10;

/// The most errors in the status; the marker has all.
const ERRORS_SHOWN: usize = 3;

pub(super) struct Run<'a> {
    streams: &'a Arc<Streams>,
    schedule: &'a BackupSchedule,
    label: Label,
    attempt: BackupAttempt,
}

/// Adds files to the backup, and counts their bytes.
pub(super) struct Writer<'a> {
    pub repository: &'a Repository,
    pub label: &'a Label,
    total: Mutex<Saved>,
}

impl<'a> Run<'a> {
    pub(super) fn new(streams: &'a Arc<Streams>, schedule: &'a BackupSchedule) -> Self {
        let time = now();
        Self {
            streams,
            schedule,
            label: Label {
                name: Label::name_at(time),
                cluster: streams.replica.store.cluster_id().to_owned(),
                schedule: schedule.metadata.name.clone(),
            },
            attempt: BackupAttempt {
                time: time.whole_secs(),
                repository: schedule.spec.repository.clone(),
                observed_generation: schedule.metadata.generation,
                request: schedule.request().to_owned(),
                ..BackupAttempt::default()
            },
        }
    }

    pub(super) fn refused(self, error: String) -> BackupAttempt {
        BackupAttempt {
            error,
            ..self.attempt
        }
    }

    /// True with the attempt if the backup has everything, even if old ones could not be removed.
    pub(super) async fn make(mut self) -> (BackupAttempt, bool) {
        let mut errors = self.unknown_namespaces();
        let made = self.save_all(&mut errors).await;
        let is_good = made.is_ok() && errors.is_empty();
        match made {
            Ok(Some(repository)) => {
                self.report("removing old backups").await;
                let expired = repository
                    .expire(&self.label, &self.schedule.spec.retention())
                    .await;
                errors.extend(
                    expired
                        .err()
                        .map(|error| format!("old backups are not removed: {error}")),
                );
            }
            Ok(None) => {}
            Err(error) => errors.insert(0, error),
        }
        if errors.len() > ERRORS_SHOWN {
            let more = errors.drain(ERRORS_SHOWN..).count();
            errors.push(format!("{more} more"));
        }
        (self.refused(errors.join("; ")), is_good)
    }

    /// A claim that fails does not stop the others. Returns the repository unless its check has failed, as nothing may be removed from it then.
    async fn save_all(&mut self, errors: &mut Vec<String>) -> Result<Option<Repository>, String> {
        let (replica, spec) = (&self.streams.replica, &self.schedule.spec);
        self.report("saving the cluster's state").await;
        let (repository, backups) = repository::open(replica, self.schedule).await?;
        let writer = Writer {
            repository: &repository,
            label: &self.label,
            total: Mutex::default(),
        };
        let state = State::clone(&replica.view());
        let previous = backups
            .iter()
            .rfind(|one| one.label.is_of_same_series(&self.label));
        // First, so that no pod is paused for a repository that takes nothing.
        self.save_state(&writer, state.clone()).await?;
        let claims = self.save_claims(&writer, state, previous, errors).await;
        let total = *writer.total.locked();
        (self.attempt.claims, self.attempt.bytes, self.attempt.new_bytes) =
            (claims, total.bytes, total.new_bytes);
        self.report("checking the repository").await;
        if !errors.is_empty() {
            // A restic that was killed has left its lock.
            repository.unlock().await.map_err(|error| error.to_string())?;
        }
        let series = backups
            .iter()
            .filter(|one| one.label.is_of_same_series(&self.label));
        let number = series
            .filter_map(|one| one.number)
            .max()
            .unwrap_or(0)
            .saturating_add(1);
        let checked = repository
            .verify(
                &backups,
                number,
                spec.check_percent.unwrap_or(CHECK_PERCENT).unsigned_abs(),
            )
            .await;
        errors.extend(checked.as_ref().err().map(ToString::to_string));
        let is_damaged = checked.as_ref().is_err_and(|error| !error.is_locked());
        repository
            .commit(
                &self.label,
                Outcome {
                    errors,
                    number,
                    is_damaged,
                },
            )
            .await
            .map_err(|error| error.to_string())?;
        self.attempt.backup.clone_from(&self.label.name);
        Ok(checked.is_ok().then_some(repository))
    }

    /// A misspelt name must not give good backups without data, which would displace those that have it.
    fn unknown_namespaces(&self) -> Vec<String> {
        let state = self.streams.replica.view();
        let is_known = |pattern: &String| {
            let mut all = state.list::<Namespace>(None);
            all.any(|one| names::is_selected(slice::from_ref(pattern), &one.metadata.name))
        };
        let unknown = self
            .schedule
            .spec
            .namespaces
            .iter()
            .filter(|pattern| !is_known(pattern));
        unknown
            .map(|pattern| format!("spec.namespaces: there is no namespace {pattern}: correct or remove it"))
            .collect()
    }

    async fn save_state(&self, writer: &Writer<'_>, state: State) -> Result<(), String> {
        let objects = objects(state);
        let pieces = backup::stream(&self.streams.replica).map(|piece| {
            piece
                .map(|piece| piece.data)
                .map_err(|status| status.message().to_owned())
        });
        // No more than two of restic at a time: each holds the repository's index in memory. Neither is killed, or its lock would stay.
        let (state, objects) = tokio::join!(
            writer.add(&Part::State, pieces),
            writer.add(&Part::Objects, objects)
        );
        state.and(objects)
    }

    /// Returns the number of saved claims.
    async fn save_claims(
        &self,
        writer: &Writer<'_>,
        state: State,
        previous: Option<&Backup>,
        errors: &mut Vec<String>,
    ) -> i32 {
        let covered = state
            .list(None)
            .filter(|claim| is_lasting(&state, claim) && self.schedule.spec.covers(claim));
        let (usable, others): (Vec<_>, Vec<_>) =
            covered.partition(|claim| state.volume_of(claim).is_some_and(PersistentVolume::is_usable));
        // Backups without them must not displace those that have their data.
        for claim in others {
            let why = match claim.status.phase {
                _ if claim.metadata.annotations.contains_key(FROM_BACKUP) => {
                    "its move or restore has not ended: repeat that command"
                }
                ClaimPhase::Lost => "its volume is gone: restore the claim, or delete it",
                _ => continue,
            };
            errors.push(format!("claim {}: {why}", claim.key()));
        }
        let keys = Vec::from_iter(usable.into_iter().map(Resource::key));
        drop(state);
        let claims = Claims {
            streams: self.streams,
            writer,
            previous,
            bases_since: claim::bases_since(self.schedule, self.attempt.time),
        };
        let mut count = 0;
        for (key, number) in keys.iter().zip(1..) {
            self.report(&format!("saving claim {key} ({number} of {})", keys.len()))
                .await;
            let saved = claims.save(key).await;
            count += i32::from(saved.is_ok());
            errors.extend(saved.flatten().err().map(|why| format!("claim {key}: {why}")));
        }
        count
    }

    /// The backup goes on if this cannot be written.
    async fn report(&self, step: &str) {
        drop(
            write_status(&self.streams.replica, self.schedule, |status| {
                step.clone_into(&mut status.progress);
            })
            .await,
        );
    }
}

impl Writer<'_> {
    pub(super) async fn add(
        &self,
        part: &Part,
        content: impl Stream<Item = Result<Vec<u8>, String>>,
    ) -> Result<(), String> {
        let saved = self.repository.add(self.label, part, content).await;
        let (saved, mut total) = (saved.map_err(|error| error.to_string())?, self.total.locked());
        total.bytes += saved.bytes;
        total.new_bytes += saved.new_bytes;
        Ok(())
    }
}

/// Ephemeral volumes end with their pod. A deleted claim lasts as long as a pod goes on with it, which may be weeks.
fn is_lasting(state: &State, claim: &PersistentVolumeClaim) -> bool {
    let is_ephemeral = claim
        .metadata
        .controller()
        .is_some_and(|owner| owner.kind == Pod::KIND.as_str());
    let is_used = || {
        state
            .pods_mounting(&claim.key())
            .any(|pod| !pod.metadata.is_deleting())
    };
    !is_ephemeral && (!claim.metadata.is_deleting() || is_used())
}

/// Without the cluster's own keys and tokens, which another cluster must not take over.
fn objects(state: State) -> impl Stream<Item = Result<Vec<u8>, String>> {
    let is_own = |object: &Object| Secret::from_object(object).is_some_and(join::is_own);
    let all = Vec::from_iter(state.all_objects().filter(|object| !is_own(object)).cloned());
    drop(state);
    stream::iter(all).map(|object| Ok(format!("{}\n", object.to_value()).into_bytes()))
}
