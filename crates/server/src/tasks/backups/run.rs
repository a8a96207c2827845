//! Makes one backup: the state, the objects, each claim, a check of the repository, the marker, and the removal of old backups.

use std::{path::Path, slice, sync::Arc, time::Duration};

use futures::{Stream, StreamExt, stream};
use skep_api::{
    BackupAttempt, BackupSchedule, Namespace, Object, ObjectKey, PersistentVolumeClaim, Pod, Resource,
    Secret, names,
};
use skep_backup::{CREDENTIALS, Label, PASSWORD, Part, Repository};
use skep_controllers::SYSTEM_NAMESPACE;
use skep_proto::{VolumeOperation, VolumeStart, exec_input::Input, exec_output::Output};
use skep_state::State;

use super::{hooks, write_status};
use crate::{clock::now, join, members::backup, streams::Streams};

const CHECK_PERCENT: i32 = 10;

/// A node first copies a volume that is in use, and sends nothing meanwhile.
const SILENCE_MAX: Duration = Duration::from_hours(2);

/// The most errors in the status; the marker has all.
const ERRORS_SHOWN: usize = 3;

pub(super) struct Run<'a> {
    streams: &'a Arc<Streams>,
    schedule: &'a BackupSchedule,
    label: Label,
    attempt: BackupAttempt,
}

impl<'a> Run<'a> {
    pub(super) fn new(streams: &'a Arc<Streams>, schedule: &'a BackupSchedule) -> Self {
        let time = now();
        let second = time
            .whole_secs()
            .to_string()
            .replace(['-', ':', 'Z'], "")
            .replace('T', "-");
        Self {
            streams,
            schedule,
            label: Label {
                name: format!("{second}.{:03}", time.as_millis().rem_euclid(1000)),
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

    /// A claim that fails does not stop the others. Returns the repository unless it is damaged, as nothing may be removed from it then.
    async fn save_all(&mut self, errors: &mut Vec<String>) -> Result<Option<Repository>, String> {
        let (replica, spec) = (&self.streams.replica, &self.schedule.spec);
        self.report("saving the cluster's state").await;
        let repository = self.open().await?;
        let state = State::clone(&replica.view());
        let claims = Vec::from_iter(
            state
                .list(None)
                .filter(|claim| has_lasting_data(&state, claim) && spec.covers(claim))
                .map(Resource::key),
        );
        let pieces = backup::stream(replica).map(|piece| {
            piece
                .map(|piece| piece.data)
                .map_err(|status| status.message().to_owned())
        });
        self.add(&repository, &Part::State, pieces).await?;
        self.add(&repository, &Part::Objects, objects(state)).await?;
        for (index, claim) in claims.iter().enumerate() {
            self.report(&format!(
                "saving claim {claim} ({} of {})",
                index + 1,
                claims.len()
            ))
            .await;
            let saved = self.save_claim(&repository, claim).await;
            errors.extend(saved.err().map(|why| format!("claim {claim}: {why}")));
        }
        self.report("checking the repository").await;
        // A restic that was killed has left its lock.
        repository.unlock().await.map_err(|error| error.to_string())?;
        let checked = repository
            .check(spec.check_percent.unwrap_or(CHECK_PERCENT))
            .await;
        errors.extend(checked.as_ref().err().map(ToString::to_string));
        repository
            .commit(&self.label, errors)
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

    /// A repository that has had a backup is not created again: its disk may only be unmounted.
    async fn open(&self) -> Result<Repository, String> {
        let (spec, name) = (&self.schedule.spec, &self.schedule.spec.secret_name);
        let secret = self
            .streams
            .replica
            .view()
            .get::<Secret>(&ObjectKey::new(SYSTEM_NAMESPACE, name))
            .cloned();
        let secret = secret.filter(|secret| {
            secret
                .text(PASSWORD)
                .is_some_and(|password| !password.trim().is_empty())
        });
        let secret = secret.ok_or_else(|| {
            format!("spec.secretName: {SYSTEM_NAMESPACE} has no Secret {name} with the key {PASSWORD}")
        })?;
        if spec.has_folder() && !Path::new(&spec.repository).is_dir() {
            return Err(format!(
                "spec.repository: the server of the backups has no folder {}: create it, or mount its disk",
                spec.repository
            ));
        }
        let repository = Repository::new(&spec.repository, |key| secret.text(key));
        let opened = match &self.schedule.status.last_success {
            Some(last) if last.repository == spec.repository => repository.open().await,
            _ => repository.open_or_create().await,
        };
        opened.map_err(|error| {
            let unused = Vec::from_iter(
                secret
                    .data
                    .keys()
                    .map(String::as_str)
                    .filter(|key| !CREDENTIALS.contains(key)),
            );
            if unused.is_empty() {
                return error.to_string();
            }
            format!(
                "{error}; restic gets only {} from the Secret, not {}",
                CREDENTIALS.join(", "),
                unused.join(", ")
            )
        })?;
        repository.unlock().await.map_err(|error| error.to_string())?;
        Ok(repository)
    }

    /// The first answer comes when the node has made its copy, so the pods' commands need not wait for the upload.
    async fn save_claim(&mut self, repository: &Repository, claim: &ObjectKey) -> Result<(), String> {
        let pods: Vec<Pod> = self
            .streams
            .replica
            .view()
            .pods_mounting(claim)
            .cloned()
            .collect();
        let copied = async {
            hooks::run(self.streams, &pods, BackupSchedule::BEFORE).await?;
            let mut archive = Box::pin(archive(self.streams, claim).await?);
            let first = archive.next().await.transpose()?;
            Ok::<_, String>(stream::iter(first.map(Ok)).chain(archive))
        }
        .await;
        let resumed = hooks::run(self.streams, &pods, BackupSchedule::AFTER).await;
        self.add(repository, &Part::Claim(claim.clone()), copied?).await?;
        self.attempt.claims += 1;
        resumed
    }

    async fn add(
        &mut self,
        repository: &Repository,
        part: &Part,
        content: impl Stream<Item = Result<Vec<u8>, String>>,
    ) -> Result<(), String> {
        let saved = repository
            .add(&self.label, part, content)
            .await
            .map_err(|error| error.to_string())?;
        self.attempt.bytes += saved.bytes;
        self.attempt.new_bytes += saved.new_bytes;
        Ok(())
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

/// Ephemeral volumes end with their pod.
fn has_lasting_data(state: &State, claim: &PersistentVolumeClaim) -> bool {
    let is_ephemeral = claim
        .metadata
        .controller()
        .is_some_and(|owner| owner.kind == Pod::KIND.as_str());
    !is_ephemeral
        && !claim.metadata.is_deleting()
        && state
            .volume_of(claim)
            .is_some_and(skep_api::PersistentVolume::is_usable)
}

/// Without the cluster's own keys and tokens, which another cluster must not take over.
fn objects(state: State) -> impl Stream<Item = Result<Vec<u8>, String>> {
    let is_own = |object: &Object| Secret::from_object(object).is_some_and(join::is_own);
    let all = Vec::from_iter(state.all_objects().filter(|object| !is_own(object)).cloned());
    drop(state);
    stream::iter(all).map(|object| Ok(format!("{}\n", object.to_value()).into_bytes()))
}

/// Ends with an error unless the node has confirmed the archive's end.
async fn archive(
    streams: &Arc<Streams>,
    claim: &ObjectKey,
) -> Result<impl Stream<Item = Result<Vec<u8>, String>> + use<>, String> {
    let start = VolumeStart {
        namespace: claim.namespace.clone(),
        claim: claim.name.clone(),
        operation: VolumeOperation::Backup.into(),
        uncompressed: true,
        ..VolumeStart::default()
    };
    let outputs = hooks::open(streams, Input::Volume(start)).await?;
    Ok(stream::try_unfold(outputs, |mut outputs| async move {
        match tokio::time::timeout(SILENCE_MAX, outputs.next())
            .await
            .ok()
            .flatten()
            .transpose()?
        {
            Some(Output::Stdout(chunk)) => Ok(Some((chunk, outputs))),
            Some(Output::ExitCode(0)) => Ok(None),
            _ => Err("its node broke off".to_owned()),
        }
    }))
}
