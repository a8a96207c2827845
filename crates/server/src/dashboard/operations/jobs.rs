//! The running and the recent actions, with their output. Only the user who has started one sees it.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use http::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};
use skep_access::User;
use skep_api::Time;
use skep_server_rest::ApiError;
use skep_sys::Locked;
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

use super::process::Process;
use crate::{
    client_process::Connections,
    clock::now,
    shares::{Tenant, displaced},
};

/// Beyond this many, the tenant with the most ended jobs loses its oldest.
const JOBS_MAX: usize = 64;

/// The end of a longer output is kept.
const OUTPUT_BYTES_MAX: usize = 256 << 10;
const TITLE_CHARS_MAX: usize = 200;
const LONG_POLL: Duration = Duration::from_secs(10);

/// Oldest first.
#[derive(Default)]
pub(super) struct Jobs(Mutex<Vec<Arc<Job>>>);

/// One run of an action.
pub(super) struct Job {
    id: String,
    owner: Arc<User>,
    title: String,
    started: Time,
    progress: watch::Sender<Progress>,
    pub cancellation: CancellationToken,
}

#[derive(Default)]
struct Progress {
    phase: Phase,
    output: Vec<u8>,
    /// The length of all output so far.
    bytes: usize,
    result: String,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize)]
enum Phase {
    #[default]
    Running,
    Succeeded,
    Failed,
    Cancelled,
}

impl Jobs {
    /// `None` if the user has a job with this id.
    pub(super) fn insert(
        &self,
        user: &Arc<User>,
        id: &str,
        title: &str,
        cancellation: CancellationToken,
    ) -> Option<Arc<Job>> {
        let mut jobs = self.0.locked();
        if jobs.iter().any(|job| job.id == id && job.belongs_to(user)) {
            return None;
        }
        if jobs.len() >= JOBS_MAX {
            let ended =
                Vec::from_iter((0..jobs.len()).filter(|index| jobs[*index].phase() != Phase::Running));
            if let Some(oldest) = displaced(ended.iter().map(|index| Tenant::of(&jobs[*index].owner))) {
                jobs.remove(ended[oldest]);
            }
        }
        let job = Arc::new(Job {
            id: id.to_owned(),
            owner: user.clone(),
            title: title.chars().take(TITLE_CHARS_MAX).collect(),
            started: now(),
            progress: watch::Sender::default(),
            cancellation,
        });
        jobs.push(job.clone());
        Some(job)
    }

    pub(super) fn get(&self, user: &User, id: &str) -> Result<Arc<Job>, ApiError> {
        let jobs = self.0.locked();
        let found = jobs.iter().find(|job| job.id == id && job.belongs_to(user));
        found.cloned().ok_or_else(|| {
            let message = "this server does not know the operation: it has restarted, or another server runs the operation; check the outcome before you repeat it";
            ApiError::new(StatusCode::NOT_FOUND, message.to_owned())
        })
    }

    /// Newest first.
    pub(super) fn list(&self, user: &User) -> Value {
        let jobs = self.0.locked();
        let own = jobs.iter().rev().filter(|job| job.belongs_to(user));
        own.map(
            |job| json!({ "id": job.id, "title": job.title, "started": job.started, "phase": job.phase() }),
        )
        .collect()
    }
}

impl Job {
    pub(super) async fn run(self: Arc<Self>, process: Process, connections: Connections) {
        let append = |bytes: &[u8]| self.progress.send_modify(|progress| progress.append(bytes));
        let ended = self
            .cancellation
            .run_until_cancelled(process.run(&connections, &append))
            .await;
        self.progress.send_modify(|progress| {
            progress.phase = match ended {
                None => Phase::Cancelled,
                Some(Ok(output)) if output.status.success() => {
                    progress.result = String::from_utf8_lossy(&output.stdout).into_owned();
                    Phase::Succeeded
                }
                Some(Ok(_)) => Phase::Failed,
                Some(Err(why)) => {
                    progress.append(format!("error: {why}\n").as_bytes());
                    Phase::Failed
                }
            };
        });
    }

    /// Waits a while for the end, or for more output than the page has seen.
    pub(super) async fn changed(&self, seen_bytes: Option<usize>) {
        let mut receiver = self.progress.subscribe();
        let has_news =
            |progress: &Progress| progress.phase != Phase::Running || Some(progress.bytes) != seen_bytes;
        timeout(LONG_POLL, async { receiver.wait_for(has_news).await.is_ok() })
            .await
            .ok();
    }

    pub(super) fn details(&self) -> Value {
        let progress = self.progress.borrow();
        json!({
            "id": self.id,
            "phase": progress.phase,
            "output": String::from_utf8_lossy(&progress.output),
            "bytes": progress.bytes,
            "isCut": progress.bytes > progress.output.len(),
            "result": progress.result,
        })
    }

    fn phase(&self) -> Phase {
        self.progress.borrow().phase
    }

    /// Groups are compared too, since they decide on the rights that the job ran with.
    fn belongs_to(&self, user: &User) -> bool {
        self.owner.name == user.name && self.owner.uid == user.uid && self.owner.groups == user.groups
    }
}

impl Progress {
    fn append(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len();
        self.output.extend_from_slice(bytes);
        self.output
            .drain(..self.output.len().saturating_sub(OUTPUT_BYTES_MAX));
    }
}
