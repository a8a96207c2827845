//! Copies a volume as it is at one moment, by pausing the containers that have it. A database finds in the copy what it would find
//! after a crash.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use super::{Result, error::At, folder, manage::engine, users};
use crate::{
    blocking::blocking,
    runtime::{ContainerId, RunState, RuntimeError},
    shared::Shared,
    spec::label,
};

/// Lists the paused containers, so that the next agent resumes them if this one is killed.
const RECORD: &str = "node.paused";

/// The running containers of pods that have the volume.
pub(super) async fn writers(shared: &Shared, id: &str) -> Result<Vec<ContainerId>> {
    let (data_dir, id) = (shared.storage.data_dir.clone(), id.to_owned());
    let uses = blocking(move || users::of(&data_dir, &id)).await?;
    let pods: BTreeSet<String> = uses
        .into_iter()
        .filter(|found| !found.read_only)
        .map(|found| found.pod_uid)
        .collect();
    let mut running = Vec::new();
    for uid in pods {
        let all = shared
            .runtime
            .containers(&BTreeMap::from([(label::POD_UID.to_owned(), uid)]))
            .await?;
        running.extend(
            all.into_iter()
                .filter(|one| matches!(one.state, RunState::Running { .. }))
                .map(|one| one.id),
        );
    }
    Ok(running)
}

/// Copies the files of a volume whose lock the caller holds. Not to be cancelled while the agent runs.
pub(super) async fn copy(shared: &Shared, writers: Vec<ContainerId>, from: &Path, to: &Path) -> Result<()> {
    let (source, target) = (from.to_owned(), to.to_owned());
    blocking(move || folder::check_room(&target, folder::used_bytes(&source)?)).await?;
    let (from, to) = (from.to_owned(), to.to_owned());
    // One at a time: two volumes may belong to the same pod.
    let _alone = shared.storage.lock("/pause").await;
    let record = shared.storage.data_dir.join(RECORD);
    fs::write(&record, writers.join("\n")).at("write", &record)?;
    let copied = async {
        for id in &writers {
            engine(shared)?.pause(id).await?;
        }
        blocking(move || folder::copy(&from, &to)).await
    }
    .await;
    // A container that is no longer paused has been stopped, and may have written during the copy.
    copied.and(resume_recorded(shared).await)
}

/// Resumes the containers of a copy that was interrupted.
pub(crate) async fn resume_paused(shared: &Shared) {
    if let Err(error) = resume_recorded(shared).await {
        tracing::debug!(%error, "a container was not paused any more");
    }
}

async fn resume_recorded(shared: &Shared) -> Result<()> {
    let record = shared.storage.data_dir.join(RECORD);
    let Ok(ids) = fs::read_to_string(&record) else {
        return Ok(());
    };
    let mut all = Ok(());
    for id in ids.lines() {
        loop {
            match engine(shared)?.resume(id).await {
                Err(RuntimeError::Unavailable(_)) => tokio::time::sleep(super::keeper::RETRY_MIN).await,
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
