//! Load for fault tests: clients write through every server and watch the changes.

mod record;
mod watcher;
mod writer;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Duration,
};

use tokio::{runtime::Runtime, task::JoinHandle};

pub use record::Record;
use record::Refusals;
use watcher::{Observations, Watcher};
use writer::{AcknowledgedWrites, Writer};

use crate::{Client, ControlPlane, as_soon_as};

const SOON: Duration = Duration::from_secs(90);

/// Running writers and watchers. Each begins with another server, and moves on to the next one after a failure.
pub struct Load {
    runtime: Runtime,
    client: Client,
    shared: Arc<Shared>,
    writers: Vec<JoinHandle<AcknowledgedWrites>>,
    watchers: Vec<JoinHandle<Observations>>,
}

/// State shared by the tasks.
#[derive(Default)]
struct Shared {
    acknowledged: AtomicUsize,
    writers_stop: AtomicBool,
    /// The revision at which watchers end; 0 while it is unknown.
    end: AtomicU64,
    refusals: Refusals,
}

impl Load {
    /// Starts this many writers for each server.
    pub fn start(cluster: &ControlPlane, writers: usize) -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .expect("a runtime");
        let (client, shared) = {
            let _within = runtime.enter();
            let client = Client::new(&cluster.config(), &cluster.addresses);
            (client, Arc::<Shared>::default())
        };
        let servers = client.servers();
        let watcher = |server| Watcher::new(client.clone(), shared.clone(), server).run();
        let watchers = (0..servers)
            .map(|server| runtime.spawn(watcher(server)))
            .collect();
        let writer = |number| Writer::new(client.clone(), shared.clone(), number).run();
        let writers = (0..servers * writers)
            .map(|number| runtime.spawn(writer(number)))
            .collect();
        Self {
            runtime,
            client,
            shared,
            writers,
            watchers,
        }
    }

    /// The number of acknowledged writes so far.
    pub fn acknowledged(&self) -> usize {
        self.shared.acknowledged.load(Ordering::Relaxed)
    }

    /// Waits until this many more writes have been acknowledged.
    pub fn wait_for(&self, more: u64) {
        let goal = self.acknowledged() + usize::try_from(more).expect("a count");
        as_soon_as(&format!("{more} more writes are acknowledged"), SOON, || {
            self.assert_tasks_run();
            (self.acknowledged() >= goal).then_some(())
        });
    }

    /// The errors of refused writes.
    pub fn refusals(&self) -> Vec<String> {
        self.shared.refusals.all()
    }

    /// Stops the writers, then the watchers once they have seen every change; returns the record.
    pub fn finish(mut self) -> Record {
        self.shared.writers_stop.store(true, Ordering::Relaxed);
        let writers = std::mem::take(&mut self.writers);
        let written: Vec<AcknowledgedWrites> = writers.into_iter().map(|writer| self.wait(writer)).collect();
        let revisions = written.iter().flat_map(|written| &written.acknowledged);
        let last = revisions.map(|(_, revision)| *revision).max();
        self.shared
            .end
            .store(last.expect("something was written"), Ordering::Relaxed);
        let watchers = std::mem::take(&mut self.watchers);
        let seen = watchers.into_iter().map(|watcher| self.wait(watcher)).collect();
        Record::new(self.runtime, self.client, written, seen)
    }

    fn wait<T>(&self, task: JoinHandle<T>) -> T {
        let ended = self
            .runtime
            .block_on(async { tokio::time::timeout(SOON, task).await });
        ended
            .expect("the task ends when it is stopped")
            .expect("it saw nothing wrong")
    }

    /// Panics if a task has ended by itself, as it has found an error.
    fn assert_tasks_run(&self) {
        let writers = self.writers.iter().any(JoinHandle::is_finished);
        let watchers = self.watchers.iter().any(JoinHandle::is_finished);
        assert!(!writers && !watchers, "a client found something wrong, see above");
    }
}
