//! Batches the reports of all agents into as few log entries as the log's pace requires.

use std::{collections::BTreeMap, mem::take, time::Duration};

use skep_controllers::{EventNote, events};
use skep_state::{Change, Refusal};
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

use super::merges::{Merge, Round};
use crate::{clock::now, failure::Failure, replica::Replica, stamp::stamp_new};

/// How long a report may wait for others to share its entry.
const LINGER: Duration = Duration::from_millis(2);

/// Changes and events in one entry.
const BATCH_MAX: usize = 1024;

/// The bytes of reports in one entry, as agents sent them: far less than the log takes, as they grow when events are made of them.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// Reports that may wait; beyond that, sessions stop reading.
const WAITING_MAX: usize = 2048;

/// Takes reports for the log.
#[derive(Clone)]
pub(crate) struct Reports(mpsc::Sender<Report>);

/// The writes that one message of an agent causes.
#[derive(Default)]
pub(crate) struct Writes {
    /// Proposed once.
    pub changes: Vec<Change>,
    /// Proposed again after a conflict.
    pub merges: Vec<Merge>,
    pub notes: Vec<EventNote>,
}

struct Report {
    /// The node of the agent.
    host: String,
    writes: Writes,
    /// Of the agent's message.
    bytes: usize,
    done: oneshot::Sender<Result<(), Failure>>,
}

/// The other end of [`Reports`].
pub(crate) struct ReportQueue(mpsc::Receiver<Report>);

impl Reports {
    /// A queue of reports and its end.
    pub(crate) fn new() -> (Self, ReportQueue) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        (Self(sender), ReportQueue(receiver))
    }

    /// Hands in events of the server itself.
    pub(crate) async fn note(&self, notes: Vec<EventNote>) {
        drop(
            self.submit_report(
                "",
                Writes {
                    notes,
                    ..Writes::default()
                },
                0,
            )
            .await,
        );
    }

    /// Hands in a report. What it returns resolves once everything in it is on the log; changes that were refused
    /// are not an error: the state has moved on. Nor are merges that were abandoned.
    pub(crate) async fn submit_report(
        &self,
        host: &str,
        writes: Writes,
        bytes: usize,
    ) -> oneshot::Receiver<Result<(), Failure>> {
        let (done, written) = oneshot::channel();
        if writes.count() == 0 {
            // Nobody waits where the receiver was dropped meanwhile.
            drop(done.send(Ok(())));
            return written;
        }
        // A closed queue drops `done`, which signals the shutdown to the caller.
        drop(
            self.0
                .send(Report {
                    host: host.to_owned(),
                    writes,
                    bytes,
                    done,
                })
                .await,
        );
        written
    }
}

/// Writes reports until the server ends.
pub(crate) async fn batch_reports(replica: &Replica, mut queue: ReportQueue) {
    let mut batch = Vec::new();
    loop {
        if batch.is_empty() {
            let first = replica.shutdown.run_until_cancelled(queue.0.recv()).await;
            let Some(first) = first.flatten() else { return };
            batch.push(first);
        }
        collect(&mut queue.0, &mut batch).await;
        write(replica, &mut batch).await;
    }
}

async fn collect(queue: &mut mpsc::Receiver<Report>, batch: &mut Vec<Report>) {
    let deadline = Instant::now() + LINGER;
    let mut size: usize = batch.iter().map(|report| report.writes.count()).sum();
    let mut bytes: usize = batch.iter().map(|report| report.bytes).sum();
    while size < BATCH_MAX && bytes < BATCH_BYTES_MAX {
        // Reports that are already queued join the batch, even after its deadline.
        let next = match queue.try_recv() {
            Ok(report) => Some(report),
            Err(_) => tokio::time::timeout_at(deadline, queue.recv())
                .await
                .unwrap_or(None),
        };
        let Some(report) = next else { break };
        size += report.writes.count();
        bytes += report.bytes;
        batch.push(report);
    }
}

/// Proposes one entry. The reports with merges that have to wait for the next one stay in the batch.
async fn write(replica: &Replica, batch: &mut Vec<Report>) {
    let mut changes = Vec::new();
    let mut notes: BTreeMap<String, Vec<EventNote>> = BTreeMap::new();
    let mut round = Round::default();
    let state = replica.view();
    for Report { host, writes, .. } in batch.iter_mut() {
        changes.append(&mut writes.changes);
        round.propose(&state, &mut writes.merges, &mut changes);
        notes
            .entry(host.clone())
            .or_default()
            .extend(take(&mut writes.notes));
    }
    for (host, notes) in &notes {
        changes.extend(events::record(&state, notes, host, now()));
    }
    drop(state);
    stamp_new(&mut changes, now());
    let written = if changes.is_empty() {
        Ok(Vec::new())
    } else {
        replica.propose("", changes).await
    };
    for Report { writes, bytes, .. } in batch.iter_mut() {
        writes
            .merges
            .retain_mut(|merge| written.as_ref().is_ok_and(|outcomes| merge.remains(outcomes)));
        // The written part of a large report must not keep other reports out of the next entry.
        *bytes = writes.merges.iter().map(|merge| merge.bytes).sum();
    }
    let written = written.map(|outcomes| {
        for refusal in outcomes.iter().filter_map(|outcome| outcome.as_ref().err()) {
            match refusal {
                Refusal::Invalid(_) => tracing::warn!(%refusal, "an agent report was refused"),
                _ => tracing::debug!(%refusal, "an agent report was stale"),
            }
        }
    });
    let written = match written {
        // Trying again would not help, and none of those that share the entry is to lose its connection.
        Err(Failure::TooLarge(why)) => {
            let nodes: Vec<&String> = notes.keys().collect();
            tracing::warn!(?nodes, why, "reports are too large for the log: they are dropped");
            Ok(())
        }
        written => written,
    };
    for Report { done, .. } in batch.extract_if(.., |report| report.writes.merges.is_empty()) {
        // A session that ended meanwhile needs no answer.
        drop(done.send(written.clone()));
    }
}

impl Writes {
    fn count(&self) -> usize {
        self.changes.len() + self.merges.len() + self.notes.len()
    }
}
