//! A bounded queue in front of the thread that writes the audit log.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
        mpsc,
    },
    thread,
};

use serde_json::json;

use crate::clock::now;

const QUEUED_BYTES_MAX: usize = 16 << 20;

pub(super) struct Queue {
    lines: mpsc::Sender<String>,
    counts: Arc<Counts>,
}

#[derive(Default)]
struct Counts {
    queued_bytes: AtomicUsize,
    dropped: AtomicU64,
}

impl Queue {
    /// Starts the thread, which ends with the queue.
    pub(super) fn start(write: impl FnMut(&str) -> io::Result<()> + Send + 'static) -> io::Result<Self> {
        let (lines, queued) = mpsc::channel();
        let counts = Arc::<Counts>::default();
        let shared = counts.clone();
        thread::Builder::new()
            .name("audit".to_owned())
            .spawn(move || drain(&queued, &shared, write))?;
        Ok(Self { lines, counts })
    }

    /// Queues a line, or counts it as dropped.
    pub(super) fn push(&self, line: String) {
        let bytes = line.len();
        let queued = self.counts.queued_bytes.fetch_add(bytes, Relaxed);
        if queued >= QUEUED_BYTES_MAX || self.lines.send(line).is_err() {
            self.counts.queued_bytes.fetch_sub(bytes, Relaxed);
            self.counts.note_dropped("the disk is too slow");
        }
    }

    pub(super) fn dropped(&self) -> u64 {
        self.counts.dropped.load(Relaxed)
    }
}

impl Counts {
    fn note_dropped(&self, why: &str) {
        let dropped = self.dropped.fetch_add(1, Relaxed) + 1;
        if dropped.is_power_of_two() {
            tracing::warn!(dropped, why, "the audit log loses events");
        }
    }
}

/// Writes the lines, and after a loss one that says how many are missing.
fn drain(queued: &mpsc::Receiver<String>, counts: &Counts, mut write: impl FnMut(&str) -> io::Result<()>) {
    let mut reported = 0;
    for line in queued {
        if let Err(error) = write(&line) {
            counts.note_dropped(&error.to_string());
        }
        counts.queued_bytes.fetch_sub(line.len(), Relaxed);
        let dropped = counts.dropped.load(Relaxed);
        if dropped > reported && write(&gap(dropped - reported)).is_ok() {
            reported = dropped;
        }
    }
}

pub(super) fn gap(dropped: u64) -> String {
    format!(
        "{}\n",
        json!({ "apiVersion": "skep.io/v1", "kind": "AuditGap", "dropped": dropped, "stageTimestamp": now() })
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stalled_disk_costs_events_and_the_log_reports_how_many() {
        let (disk, written) = mpsc::sync_channel(0);
        let queue = Queue::start(move |line| disk.send(line.to_owned()).map_err(io::Error::other)).unwrap();
        (0..5).for_each(|_| queue.push("x".repeat(QUEUED_BYTES_MAX / 2)));
        assert_eq!(queue.dropped(), 3);
        drop(queue);
        let written = Vec::from_iter(written);
        assert_eq!(written.len(), 3);
        assert!(written[1].contains(r#""dropped":3"#));
    }
}
