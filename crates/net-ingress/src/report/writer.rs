//! Writes the reports of all threads on a thread of its own, so that a slow reader does not block requests.

use std::{
    io::{BufWriter, Write},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread,
    time::Duration,
};

use serde::Serialize;

use super::Report;

/// The capacity of the queue: 4 MiB with lines of 1 KiB.
const WAITING_MAX: usize = 4096;

/// Queues reports; clones write to the same output.
#[derive(Clone, Debug)]
pub(crate) struct Reporter {
    items: SyncSender<Item>,
    lost: Arc<AtomicU64>,
}

#[derive(Debug)]
enum Item {
    Line(Vec<u8>),
    /// Answered once all lines before it are written.
    Flush(SyncSender<()>),
}

impl Reporter {
    /// Writes to this output from now on.
    ///
    /// # Errors
    /// Where no thread can be started.
    pub(crate) fn start(output: impl Write + Send + 'static) -> std::io::Result<Self> {
        let (items, waiting) = sync_channel(WAITING_MAX);
        let lost = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&lost);
        thread::Builder::new()
            .name("ingress-reports".to_owned())
            .spawn(move || write(&waiting, &counter, output))?;
        Ok(Self { items, lost })
    }

    /// A reporter without an output or a thread.
    pub(crate) fn discarding() -> Self {
        Self {
            items: sync_channel(0).0,
            lost: Arc::default(),
        }
    }

    /// Queues a line, or drops it if the queue is full.
    pub(crate) fn emit(&self, report: &impl Serialize) {
        if self.items.try_send(Item::Line(line(report))).is_err() {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Waits until all lines are written, or the time limit is reached. Blocks: only for use at shutdown.
    pub(crate) fn flush(&self, limit: Duration) {
        let (done, written) = sync_channel(1);
        let items = self.items.clone();
        thread::spawn(move || items.send(Item::Flush(done)));
        // An error means that nobody reads: then nothing can be done.
        let _ = written.recv_timeout(limit);
    }
}

fn line(report: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(report).expect("reports are plain data");
    line.push(b'\n');
    line
}

/// Writes until all senders are dropped. Errors of the output are ignored.
fn write(items: &Receiver<Item>, lost: &AtomicU64, output: impl Write) {
    let mut output = BufWriter::new(output);
    while let Ok(first) = items.recv() {
        let mut done = Vec::new();
        for item in std::iter::once(first).chain(items.try_iter().take(WAITING_MAX)) {
            match item {
                Item::Line(line) => {
                    let _ = output.write_all(&line);
                }
                Item::Flush(sender) => done.push(sender),
            }
        }
        let dropped = lost.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            let _ = output.write_all(&line(&Report::Lost(dropped)));
        }
        let _ = output.flush();
        for sender in done {
            let _ = sender.send(());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Mutex, MutexGuard};

    use super::*;

    /// An output that blocks while it is held.
    #[derive(Clone, Default)]
    struct Output(Arc<Mutex<Vec<u8>>>);

    impl Output {
        fn hold(&self) -> MutexGuard<'_, Vec<u8>> {
            self.0.lock().unwrap()
        }
    }

    impl Write for Output {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.hold().write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn lines_that_are_not_read_are_counted_and_dropped() {
        let output = Output::default();
        let reporter = Reporter::start(output.clone()).unwrap();
        let emitted = 3 * WAITING_MAX as u64;
        {
            let _held = output.hold();
            for _ in 0..emitted {
                reporter.emit(&Report::Lost(0));
            }
        }
        reporter.flush(Duration::from_secs(60));
        let text = String::from_utf8(output.hold().clone()).unwrap();
        let written = text.matches("{\"lost\":0}\n").count() as u64;
        let lost: u64 = text
            .lines()
            .map(|line| match serde_json::from_str(line).unwrap() {
                Report::Lost(lines) => lines,
                other => panic!("{other:?}"),
            })
            .sum();
        assert!(written >= WAITING_MAX as u64 && lost > 0, "{written} {lost}");
        assert_eq!(written + lost, emitted);
    }
}
