//! Reads a volume as it is at one moment, by pausing the containers that have it. A database finds in the copy what it would find
//! after a crash.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    pin::pin,
    time::Duration,
};

use skep_agent_node::{PodEvent, spec::label};
use skep_agent_runtime::{Container, RunState, RuntimeError, blocking::blocking};
use skep_sys::Backoff;

use super::{Result, Storage, StorageError, backend::engine, directory, error::At, space, users};

/// The delay before a call is repeated while the engine is unavailable.
const ENGINE_RETRY: Duration = Duration::from_secs(1);

/// runc gives up freezing a cgroup whose processes are busy forking or waiting for a disk. These delays add up to 23 s.
const PAUSE_TRIES: u32 = 6;
const PAUSE_RETRY_MIN: Duration = Duration::from_secs(1);
const PAUSE_RETRY_MAX: Duration = Duration::from_secs(8);

/// Lists the paused containers, so that the next agent resumes them if this one is killed.
const RECORD: &str = "node.paused";

/// The running containers of pods that have the volume.
pub(super) async fn writers(storage: &Storage, id: &str) -> Result<Vec<Container>> {
    let data_dir = storage.data_dir.clone();
    let id = id.to_owned();
    let mut uses = blocking(move || users::of(&data_dir, &id)).await?;
    uses.retain(|found| !found.read_only);
    containers(storage, uses).await
}

/// The running containers of the pods with these uses.
pub(super) async fn containers(storage: &Storage, uses: Vec<users::Use>) -> Result<Vec<Container>> {
    running(storage, uses.into_iter().map(|found| found.pod_uid).collect()).await
}

/// The running containers of the pods with these uids.
pub(super) async fn running(storage: &Storage, pods: BTreeSet<String>) -> Result<Vec<Container>> {
    let mut running = Vec::new();
    for uid in pods {
        let all = storage
            .runtime
            .containers(&BTreeMap::from([(label::POD_UID.to_owned(), uid)]))
            .await?;
        running.extend(
            all.into_iter()
                .filter(|one| matches!(one.state, RunState::Running { .. })),
        );
    }
    Ok(running)
}

/// Copies the files of a volume whose lock the caller holds. Not to be cancelled while the agent runs.
pub(super) async fn copy(storage: &Storage, writers: Vec<Container>, from: &Path, to: &Path) -> Result<()> {
    let source = from.to_owned();
    let target = to.to_owned();
    blocking(move || space::check_space(&target, space::used_bytes(&source)?)).await?;
    during(
        storage,
        writers,
        std::future::pending(),
        directory::copy(from, to),
    )
    .await
}

/// As [`copy`], for any reading of volumes, unless `abandoned` ends first.
pub(super) async fn during<T>(
    storage: &Storage,
    writers: Vec<Container>,
    abandoned: impl Future<Output = ()>,
    read: impl Future<Output = Result<T>>,
) -> Result<T> {
    if writers.is_empty() {
        return read.await;
    }
    let mut abandoned = pin!(abandoned);
    // One at a time: two volumes may belong to the same pod.
    let _alone = storage.lock("/pause").await;
    let writers = pause_with_retries(storage, writers, &mut abandoned).await?;
    record_event(
        storage,
        &writers,
        "Paused",
        "the pod is paused while its volume is copied",
    );
    let copied = tokio::select! {
        biased;
        () = abandoned => Err(StorageError::BrokenOff),
        copied = read => copied,
    };
    // A container that is no longer paused has been stopped, and may have written during the copy.
    let resumed = resume_recorded(storage).await;
    record_event(storage, &writers, "Resumed", "the copy of its volume has ended");
    copied.and_then(|read| resumed.map(|()| read)).map_err(|error| match error {
        StorageError::Engine(error) => StorageError::NotNow(format!(
            "a pod of the volume did not stay paused during the copy, as when it is deleted: try again ({error})"
        )),
        other => other,
    })
}

/// Pauses all writers or none, and returns those that still run. Between two tries, all run.
async fn pause_with_retries(
    storage: &Storage,
    mut writers: Vec<Container>,
    abandoned: &mut (impl Future<Output = ()> + Unpin),
) -> Result<Vec<Container>> {
    let mut backoff = Backoff::new(PAUSE_RETRY_MIN, PAUSE_RETRY_MAX);
    let mut tries = 1;
    loop {
        let error = match pause_all(storage, &writers).await {
            Ok(()) => return Ok(writers),
            Err(StorageError::Engine(error)) => error,
            Err(other) => return Err(other),
        };
        resume_paused(storage).await;
        if tries == PAUSE_TRIES {
            return Err(StorageError::NotNow(format!(
                "the engine has failed {tries} times to pause a pod of the volume for the copy: {error}"
            )));
        }
        tracing::warn!(%error, "cannot pause a pod for a copy of its volume; trying again");
        tries += 1;
        tokio::select! {
            biased;
            () = &mut *abandoned => return Err(StorageError::BrokenOff),
            () = tokio::time::sleep(backoff.next_delay()) => {}
        }
        writers = still_running(storage, writers).await;
    }
}

async fn pause_all(storage: &Storage, writers: &[Container]) -> Result<()> {
    let engine = engine(storage)?;
    let record = storage.data_dir.join(RECORD);
    let ids: Vec<&str> = writers.iter().map(|writer| writer.id.as_str()).collect();
    fs::write(&record, ids.join("\n")).at("write", &record)?;
    for id in ids {
        engine.pause(id).await?;
    }
    Ok(())
}

/// A writer that has ended needs no pause, and the volume's lock keeps its next run from starting. In doubt, it runs.
async fn still_running(storage: &Storage, writers: Vec<Container>) -> Vec<Container> {
    let mut running = Vec::new();
    for writer in writers {
        match storage.runtime.container(&writer.id).await {
            Ok(
                None
                | Some(Container {
                    state: RunState::Exited { .. },
                    ..
                }),
            ) => {}
            Ok(Some(_)) | Err(_) => running.push(writer),
        }
    }
    running
}

/// Records an event for each pod of these containers.
fn record_event(storage: &Storage, writers: &[Container], reason: &'static str, message: &str) {
    for pod in storage.roster.all() {
        if writers
            .iter()
            .any(|writer| writer.labels.get(label::POD_UID) == Some(&pod.metadata.uid))
        {
            let message = message.to_owned();
            storage.events.pod(
                &pod,
                PodEvent {
                    reason,
                    message,
                    ..PodEvent::default()
                },
            );
        }
    }
}

/// Resumes the containers of a copy that was interrupted.
pub async fn resume_paused(storage: &Storage) {
    if let Err(error) = resume_recorded(storage).await {
        tracing::debug!(%error, "cannot resume a paused container");
    }
}

async fn resume_recorded(storage: &Storage) -> Result<()> {
    let record = storage.data_dir.join(RECORD);
    let Ok(ids) = fs::read_to_string(&record) else {
        return Ok(());
    };
    let mut all = Ok(());
    for id in ids.lines() {
        loop {
            match engine(storage)?.resume(id).await {
                Err(RuntimeError::Unavailable(_)) => tokio::time::sleep(ENGINE_RETRY).await,
                resumed => {
                    all = all.and(resumed);
                    break;
                }
            }
        }
    }
    fs::remove_file(&record).at("remove", &record)?;
    Ok(all?)
}
